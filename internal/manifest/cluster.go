package manifest

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
)

var updateCluster = Change{Action: Update, Kind: "cluster", Name: "configs"}

// compareCluster plans the defaults of all topics. The topics themselves are planned before it.
func (p *Plan) compareCluster(ctx context.Context) error {
	topicsChange := len(p.steps) > 0
	described, err := readConfigs(ctx, p.options, kmsg.ConfigResourceTypeBroker, "")
	if err != nil {
		return err
	}
	if _, err := p.readTopics(ctx); err != nil {
		return err
	}
	cluster := described[""]
	edits := p.configEdits(cluster, p.effectiveClusterConfigs(cluster))
	if len(edits) == 0 {
		return nil
	}
	before, err := p.defaults()
	if err != nil && (len(before) == 0 || p.options.Unattended) {
		return fmt.Errorf("the defaults of the brokers: %w", err)
	}
	after := before.With("", changeOf(edits))
	for i := range edits {
		e := &edits[i]
		e.before, e.after = before.Values(e.key), after.Values(e.key)
	}
	edits = p.permitted(updateCluster, edits)
	p.proposal.Defaults = changeOf(edits)
	first, last := splitDefaults(edits)
	switch {
	case !p.hasTopics: // nothing can be lost, and new topics begin with the right defaults
		first, last = edits, nil
	case !topicsChange && len(last) > 0:
		first, last = nil, edits
	}
	p.alterConfigs(raisingDefaults, updateCluster, cluster, first)
	p.alterConfigs(loweringDefaults, updateCluster, cluster, last)
	return nil
}

// validOnlyWith has the configs that brokers check against another one.
var validOnlyWith = map[string]string{
	"local.retention.ms": "retention.ms", "local.retention.bytes": "retention.bytes", "max.compaction.lag.ms": "min.compaction.lag.ms",
}

// splitDefaults returns the edits that come before and after those of the topics.
//
// Between the two, each default keeps what its old or its new value keeps. Each topic changes in one
// request. So until that request it keeps all that it did, and from then on all that it will.
//
// Rejected: the topics first, or key by key. A topic could then have its new cleanup policy with its
// old retention, and lose what neither deletes.
func splitDefaults(edits []configEdit) (first, last []configEdit) {
	lowered := func(key string) bool {
		return slices.ContainsFunc(edits, func(e configEdit) bool { return e.key == key && e.does(keepsLess) })
	}
	for _, e := range edits {
		if !e.does(keepsLess) && !lowered(validOnlyWith[e.key]) {
			first = append(first, e)
			continue
		}
		last = append(last, e)
		if e.does(keepsMore) { // as from compact to delete, or where brokers differ
			both := keepingMost(e.key, slices.Concat(e.before, e.after))
			first = append(first, configEdit{name: e.name, key: e.key, value: &both, interim: true})
		}
	}
	return first, last
}

func (m *Manifest) exportCluster(ctx context.Context, o Options) error {
	described, err := readConfigs(ctx, o, kmsg.ConfigResourceTypeBroker, "")
	m.Cluster.Configs = described[""].declared()
	// The controller stores this config by itself, from its own settings or the built-in default.
	if m.Cluster.Configs[minISR] == "1" && isOneByDefault(ctx, o, minISR) {
		delete(m.Cluster.Configs, minISR)
	}
	return err
}

// isOneByDefault tells whether no broker is known to have another value than 1 in its own settings.
func isOneByDefault(ctx context.Context, o Options, name string) bool {
	defaults, _ := readDefaults(ctx, o) // the owner of a topic may lack the right
	static := defaults.With("", client.ConfigChange{Delete: []string{name}})
	return highest(static.Values(name)) <= 1
}
