package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/quota"
)

// The subject of a quota is such as "client-id=<default>,user=ann". Names are escaped, so none is defaultEntity.
const defaultEntity = "<default>"

func subjectOf(entity map[string]*string) string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(entity)) {
		name := defaultEntity
		if entity[kind] != nil {
			name = url.QueryEscape(*entity[kind])
		}
		parts = append(parts, kind+"="+name)
	}
	return strings.Join(parts, ",")
}

func entityOf(subject string) map[string]*string {
	entity := map[string]*string{}
	for part := range strings.SplitSeq(subject, ",") {
		kind, escaped, _ := strings.Cut(part, "=")
		if entity[kind] = nil; escaped != defaultEntity {
			name, _ := url.QueryUnescape(escaped) // subjectOf has written it
			entity[kind] = &name
		}
	}
	return entity
}

// quotaKind returns the kind of client quotas. It indexes each Image once.
func quotaKind() *valueKind {
	var indexed *metadata.Image
	var all values
	here := func(img *metadata.Image, subject string) map[string]string {
		if img != indexed {
			indexed, all = img, quotasIn(img)
		}
		return all[subject]
	}
	return &valueKind{label: "quota", notes: quotaNotes, here: here, check: checkQuotas, entity: entityOf}
}

func quotasIn(img *metadata.Image) values {
	all := values{}
	for q := range img.ClientQuotas() {
		entity, limits := map[string]*string{}, map[string]string{}
		for _, part := range q.Entity {
			entity[part.EntityType] = part.EntityName
		}
		for key, value := range q.Values {
			limits[key] = formatQuota(value)
		}
		all[subjectOf(entity)] = limits
	}
	return all
}

func formatQuota(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }

func checkQuotas(_ *mirror, subject string, all map[string]string) error {
	var entity []metadata.QuotaEntity
	parts := entityOf(subject)
	for _, kind := range slices.Sorted(maps.Keys(parts)) {
		entity = append(entity, metadata.QuotaEntity{EntityType: kind, EntityName: parts[kind]})
	}
	err := quota.CheckEntity(entity)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if value, _ := strconv.ParseFloat(all[key], 64); err == nil { // 0 is refused
			err = quota.CheckValue(entity, key, value)
		}
	}
	return err
}

// readQuotas returns those of the source, with the users of this cluster. It has an entry for each subject that is known here, too.
func readQuotas(ctx context.Context, v view, src *source) (values, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, src)
	if err != nil {
		return nil, src.unreachable(err)
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, fmt.Errorf("the mirror's login needs DescribeConfigs on the source's cluster: %w", err)
	}
	there := values{}
	for _, subject := range slices.AppendSeq(quotaKind().noted(v), maps.Keys(quotasIn(v.img))) {
		there[subject] = nil
	}
	renamed := values{}
	for _, entry := range resp.Entries {
		entity, limits, into := map[string]*string{}, map[string]string{}, there
		for _, part := range entry.Entity {
			if entity[part.Type] = part.Name; part.Type == "user" && part.Name != nil && v.user(*part.Name) != *part.Name {
				entity[part.Type], into = new(v.user(*part.Name)), renamed
			}
		}
		for _, value := range entry.Values {
			limits[value.Key] = formatQuota(value.Value)
		}
		// Of several users that get one name the same must win each time.
		if subject := subjectOf(entity); into[subject] == nil || encode(limits) < encode(into[subject]) {
			into[subject] = limits
		}
	}
	maps.Copy(there, renamed)
	return there, nil
}

// user returns the name that a user of the source has here.
func (v view) user(name string) string {
	return strings.TrimPrefix(cmp.Or(v.Principals["User:"+name], name), "User:")
}

// checkQuotaRight adds an obstacle if quotas are to follow, and cannot be read.
func checkQuotaRight(ctx context.Context, v view, src *source, r *link.Result) {
	if !v.Quotas {
		return
	}
	if _, err := readQuotas(ctx, v, src); err != nil {
		r.Obstacles = append(r.Obstacles, "quotas are not copied: "+err.Error())
	}
}
