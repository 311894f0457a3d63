package monitoring

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/facts"
	"ottla/internal/metadata"
)

// AddPolicies tells the lags that Describe has found what may remove their unread records.
func (h Logs) AddPolicies(groups []Group) {
	img, configs, unsized := h.Image(), map[string]*config.Topic{}, leaderLags{}
	for _, g := range groups {
		for i := range g.Partitions {
			l := &g.Partitions[i]
			if l.lag() == 0 {
				continue
			}
			if configs[l.Topic] == nil {
				c, err := h.Config().TopicInForce(img.Configs(metadata.ResourceTopic, l.Topic))
				c.Compact = c.Compact || err != nil
				configs[l.Topic] = &c
			}
			c := configs[l.Topic]
			l.Compacted = c.Compact
			if c.Delete {
				l.Retention = &facts.Retention{Ms: c.RetentionMs, Bytes: c.RetentionBytes}
			}
			if !c.Delete || c.RetentionBytes < 0 {
				continue
			}
			if p := h.replicaInSync(l.Topic, l.Partition); p != nil {
				l.Bytes = p.Log().Size()
			} else if _, p := h.ledElsewhere(img, l.Topic, l.Partition); p != nil {
				unsized.add(p.Leader, l)
			}
		}
	}
	unsized.ask(h.askSizes)
}

func (h Logs) askSizes(ctx context.Context, leader int32, lags remoteLags) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	for _, topic := range slices.Sorted(maps.Keys(lags)) {
		req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: topic, Partitions: slices.Sorted(maps.Keys(lags[topic]))})
	}
	resp, err := h.Request(ctx, leader, req)
	if err != nil {
		return
	}
	for _, dir := range resp.(*kmsg.DescribeLogDirsResponse).Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				for _, l := range lags[t.Topic][p.Partition] {
					l.Bytes = max(l.Bytes, p.Size) // a future replica is smaller
				}
			}
		}
	}
}
