package share

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/config"
	"ottla/internal/health"
)

// dropsShown is how long health names a group after it has last dropped a record.
const dropsShown = time.Hour

// drops remembers the groups that have lately given up records without a dead letter, at most maxNamedGroups.
type drops struct {
	mu      sync.Mutex
	byGroup map[string]drop
}

type drop struct {
	topic   string
	records int64
	last    time.Duration
}

func (d *drops) add(group, topic string, records int64, now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.byGroup, func(_ string, x drop) bool { return now-x.last > dropsShown })
	if d.byGroup == nil {
		d.byGroup = map[string]drop{}
	}
	if old, known := d.byGroup[group]; known || len(d.byGroup) < maxNamedGroups {
		d.byGroup[group] = drop{topic, old.records + records, now}
	}
}

// dropWarnings names the groups that have dropped records, until they get a dead-letter topic.
func (m *Manager) dropWarnings() []health.Finding {
	d, now := &m.drops, m.options.Elapsed()
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.byGroup, func(group string, x drop) bool {
		target := m.GroupConfig(group).DeadLetterTopic
		return now-x.last > dropsShown || target != "" && target != x.topic
	})
	w := health.Finding{
		Code:    health.QueueDropsRecords,
		Node:    new(m.options.NodeID),
		Message: fmt.Sprintf("share groups on broker %d have dropped records at their delivery limit within the last hour", m.options.NodeID),
		Remedy:  "to keep such records, set the group's " + config.DeadLetterTopic + ". 'ottla group lag GROUP' names the last one",
	}
	var texts []string
	for _, group := range slices.Sorted(maps.Keys(d.byGroup)) {
		x := d.byGroup[group]
		w.Topics, texts = append(w.Topics, x.topic), append(texts, fmt.Sprintf("group %q: %d", group, x.records))
	}
	w.Detail = strings.Join(texts, "; ")
	return w.IfAnyTopic()
}
