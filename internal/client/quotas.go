package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DefaultEntity is how Kafka's tools show the default of an entity type.
const DefaultEntity = "<default>"

// Quota is one quota of an entity.
type Quota struct {
	User     string  `json:"user,omitempty"`
	ClientID string  `json:"client_id,omitempty"`
	IP       string  `json:"ip,omitempty"`
	Quota    string  `json:"quota"`
	Value    float64 `json:"value"`
}

// NewQuota names the parts of an entity as Kafka's tools do.
func NewQuota(entity kadm.ClientQuotaEntity, key string, value float64) Quota {
	names := map[string]string{}
	for _, part := range entity {
		names[part.Type] = *cmp.Or(part.Name, new(DefaultEntity))
	}
	return Quota{names["user"], names["client-id"], names["ip"], key, value}
}

// EntityQuota has the entity beside its names, which do not tell an empty name from none.
type EntityQuota struct {
	Quota
	Entity kadm.ClientQuotaEntity
}

// ListQuotas lists the quotas whose entity has the given parts, sorted.
func ListQuotas(ctx context.Context, cl *kgo.Client, entity kadm.ClientQuotaEntity) ([]Quota, error) {
	found, err := ListEntityQuotas(ctx, cl, entity)
	quotas := make([]Quota, len(found))
	for i, q := range found {
		quotas[i] = q.Quota
	}
	return quotas, err
}

// ListEntityQuotas is ListQuotas with the entities.
func ListEntityQuotas(ctx context.Context, cl *kgo.Client, entity kadm.ClientQuotaEntity) ([]EntityQuota, error) {
	filter := make([]kadm.DescribeClientQuotaComponent, len(entity))
	for i, part := range entity {
		if filter[i].Type, filter[i].MatchName = part.Type, part.Name; part.Name == nil {
			filter[i].MatchType = kmsg.QuotasMatchTypeDefault
		}
	}
	described, err := kadm.NewClient(cl).DescribeClientQuotas(ctx, false, filter)
	if err != nil {
		return nil, FirstError(err)
	}
	var quotas []EntityQuota
	for _, d := range described {
		for _, v := range d.Values {
			quotas = append(quotas, EntityQuota{NewQuota(d.Entity, v.Key, v.Value), d.Entity})
		}
	}
	slices.SortFunc(quotas, func(x, y EntityQuota) int { return compareQuotas(x.Quota, y.Quota) })
	return quotas, nil
}

// SortQuotas sorts by entity and name.
func SortQuotas(quotas []Quota) { slices.SortFunc(quotas, compareQuotas) }

func compareQuotas(x, y Quota) int {
	return slices.Compare([]string{x.IP, x.User, x.ClientID, x.Quota}, []string{y.IP, y.User, y.ClientID, y.Quota})
}

// AlterQuotas sets or removes quotas of one entity.
func AlterQuotas(ctx context.Context, cl *kgo.Client, entity kadm.ClientQuotaEntity, ops ...kadm.AlterClientQuotaOp) error {
	results, err := kadm.NewClient(cl).AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: ops}})
	for _, r := range results {
		if r.Err != nil {
			return errors.New(NewProblem(r.Err, r.ErrMessage).String())
		}
	}
	return err
}

// ParseQuota reads the value of a quota. Bytes may have a unit.
func ParseQuota(name, text string) (float64, error) {
	number, badUnit := ParseConfigValue(asConfig(name), strings.TrimSpace(text))
	value, err := strconv.ParseFloat(number, 64)
	if badUnit != nil || err != nil || math.IsNaN(value) || math.IsInf(value, 0) || value <= 0 {
		return 0, fmt.Errorf(`%s: %q is not a number above 0. Bytes may have a unit, as in "10 MiB". For no limit, delete the quota`, name, text)
	}
	return value, nil
}

// FormatQuota is the reverse of ParseQuota.
func FormatQuota(name string, value float64) string {
	return FormatConfigValue(asConfig(name), strconv.FormatFloat(value, 'f', -1, 64))
}

// asConfig gives a rate of bytes the name of a size, so that it has the same words.
func asConfig(quota string) string { return strings.Replace(quota, "_byte_rate", ".bytes", 1) }
