package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// storedAside is a history that an unclean election has set aside.
type storedAside struct {
	Name string `json:"name"`
	// Problem says why the rest is unknown.
	Problem   string `json:"problem"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	Last      int64  `json:"last_offset"`
	Bytes     int64  `json:"bytes"`
}

func (a storedAside) String() string {
	if a.Problem != "" {
		return fmt.Sprintf("set aside %s: %s", a.Name, a.Problem)
	}
	return fmt.Sprintf("set aside %s: offsets %d to %d of %s-%d", a.Name, a.First, a.Last, a.Topic, a.Partition)
}

func listAsides(ctx context.Context, root objstore.Store) ([]storedAside, error) {
	asides := []storedAside{}
	for o, err := range root.List(ctx, extent.Asides) {
		if err != nil {
			return nil, err
		}
		a := storedAside{Name: strings.TrimPrefix(o.Key, extent.Asides)}
		switch head, err := extent.ReadAside(ctx, root, a.Name); {
		case extent.IsDamage(err):
			a.Problem = err.Error()
		case err != nil:
			return nil, err
		default:
			a.Topic, a.Partition, a.First, a.Last = head.Topic, head.Partition, head.Start, head.End-1
			a.Bytes, _ = head.Size()
		}
		asides = append(asides, a)
	}
	return asides, nil
}

// findAside prepares a topic with one partition that keeps all records.
func (t *topicRestore) findAside(ctx context.Context, c storedCluster) error {
	asides, err := listAsides(ctx, c.root)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(asides, func(a storedAside) bool { return a.Name == t.aside }) {
		return fmt.Errorf("the cluster has set nothing aside as %q: 'ottla bucket points' lists the names", t.aside)
	}
	p, k, err := point.ReadAside(ctx, c.root, t.aside)
	if err != nil {
		return err
	}
	t.point, t.keys, t.from = p, []extent.Key{k}, extent.Asides+t.aside
	t.oldConfigs = map[string]string{"retention.ms": "-1", "retention.bytes": "-1", "cleanup.policy": "delete"}
	if p.Heads[k].Tiered { // it may be larger than the disks
		t.oldConfigs[config.RemoteEnable] = "true"
	}
	part := p.Partitions[k]
	part.Replicas = 3 // create lowers it
	p.Partitions[k] = part
	if !t.live.Topics.Has(t.name) {
		return nil
	}
	configs, err := t.describe(ctx)
	if err == nil && configs[config.RestoreFrom] != t.source() {
		err = t.errExists()
	}
	return err
}
