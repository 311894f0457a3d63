package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/client"
)

// Quota has the limits of a user, a client id, both, or an IP address.
type Quota struct {
	User     *string           `yaml:"user,omitempty"`
	ClientID *string           `yaml:"clientId,omitempty"`
	IP       *string           `yaml:"ip,omitempty"`
	Limits   map[string]string `yaml:"limits"`

	values map[string]float64
}

// parts returns the field of each type of entity.
func (q *Quota) parts() map[string]**string {
	return map[string]**string{"user": &q.User, "client-id": &q.ClientID, "ip": &q.IP}
}

func (q *Quota) entity() (entity kadm.ClientQuotaEntity, name string) {
	var words []string
	for _, t := range []string{"user", "client-id", "ip"} {
		part := kadm.ClientQuotaEntityComponent{Type: t, Name: *q.parts()[t]}
		if part.Name == nil {
			continue
		}
		if words = append(words, t, strconv.Quote(*part.Name)); *part.Name == client.DefaultEntity {
			part.Name = nil
		}
		entity = append(entity, part)
	}
	return entity, strings.Join(words, " ")
}

// owner returns the name by which a prefix selects a quota.
func (q *Quota) owner() string { return *cmp.Or(q.User, q.ClientID, new("")) }

func (q *Quota) resolve(Sources) (string, error) {
	_, name := q.entity()
	switch {
	case name == "":
		return "", errors.New("give user, clientId or ip. " + client.DefaultEntity + " stands for all that have no quota of their own")
	case q.Limits == nil:
		return name, errors.New("limits is missing")
	}
	q.values = map[string]float64{}
	for _, key := range slices.Sorted(maps.Keys(q.Limits)) {
		value, err := client.ParseQuota(key, q.Limits[key])
		if err != nil {
			return name, err
		}
		q.values[key] = value
	}
	return name, nil
}

// byPrecedence sorts quotas in the order in which a broker looks for the one that applies.
func byPrecedence(a, b Quota) int {
	rank := func(name *string) int {
		switch {
		case name == nil:
			return 2
		case *name == client.DefaultEntity:
			return 1
		}
		return 0
	}
	return cmp.Or(rank(a.User)-rank(b.User), rank(a.ClientID)-rank(b.ClientID), rank(a.IP)-rank(b.IP))
}

func limitText(key string, value float64) string {
	if value == 0 {
		return "not set"
	}
	return client.FormatQuota(key, value)
}

func readQuotas(ctx context.Context, o Options) (map[string]Quota, error) {
	described, err := kadm.NewClient(o.Client).DescribeClientQuotas(ctx, false, nil)
	all := map[string]Quota{}
	for _, d := range described {
		q := Quota{Limits: map[string]string{}, values: map[string]float64{}}
		for _, part := range d.Entity {
			field := q.parts()[part.Type]
			if field == nil {
				return nil, fmt.Errorf("the cluster has quotas for the unknown entity type %q", part.Type)
			}
			if *field = part.Name; part.Name == nil {
				*field = new(client.DefaultEntity)
			}
		}
		for _, v := range d.Values {
			q.Limits[v.Key], q.values[v.Key] = limitText(v.Key, v.Value), v.Value
		}
		_, name := q.entity()
		all[name] = q
	}
	return all, err
}

func (p *Plan) compareQuotas(ctx context.Context) error {
	current, err := readQuotas(ctx, p.options)
	if err != nil {
		return err
	}
	// An exemption comes before the default that it overrides, and goes after it.
	for _, q := range slices.SortedStableFunc(slices.Values(p.manifest.Quotas), byPrecedence) {
		p.checkQuotaEffect(q)
		_, name := q.entity()
		now, action := current[name].values, Update
		if now == nil {
			action = Create
		}
		changed := maps.Clone(q.values)
		maps.DeleteFunc(changed, func(key string, value float64) bool { return now[key] == value })
		p.changeQuota(action, q, now, changed)
		maps.DeleteFunc(now, func(key string, _ float64) bool { return q.values[key] != 0 })
	}
	if len(current) == 0 || p.leavesQuotas() {
		return nil
	}
	names := slices.Sorted(maps.Keys(current))
	slices.SortStableFunc(names, func(a, b string) int { return byPrecedence(current[b], current[a]) })
	for _, name := range names {
		q, removed := current[name], map[string]float64{}
		if !p.owns(q.owner()) {
			continue
		}
		for key := range q.values {
			removed[key] = 0
		}
		p.changeQuota(Delete, q, q.values, removed)
	}
	return nil
}

// changeQuota plans to set some limits of the entity of q. 0 removes one.
func (p *Plan) changeQuota(action string, q Quota, from, to map[string]float64) {
	if len(to) == 0 {
		return
	}
	c, entry := Change{Action: action, Kind: "quota"}, kadm.AlterClientQuotaEntry{}
	entry.Entity, c.Name = q.entity()
	for _, key := range slices.Sorted(maps.Keys(to)) {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Value: to[key], Remove: to[key] == 0})
		c.Details = append(c.Details, fmt.Sprintf("%s: %s -> %s", key, limitText(key, from[key]), limitText(key, to[key])))
	}
	p.add(c, func(ctx context.Context, dryRun bool) error {
		admin := kadm.NewClient(p.options.Client)
		alter := admin.AlterClientQuotas
		if dryRun {
			alter = admin.ValidateAlterClientQuotas
		}
		altered, err := alter(ctx, []kadm.AlterClientQuotaEntry{entry})
		for _, a := range altered {
			err = errorOf(client.NewProblem(a.Err, a.ErrMessage))
		}
		return err
	})
}

func (m *Manifest) exportQuotas(ctx context.Context, o Options) error {
	all, err := readQuotas(ctx, o)
	if len(all) > 0 && m.omitsQuotas(ctx, o) {
		return err
	}
	m.Quotas = section[Quota]{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m.Quotas = append(m.Quotas, all[name])
	}
	return err
}
