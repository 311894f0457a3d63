package mirror

// Until a takeover, retention here waits for the source. This file finds what may expire when that ends.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
)

const pauseCommand = "'ottla config broker --set " + config.RetentionPaused + "=true'"

// retention returns the limits of a mirrored topic here.
func (v view) retention(topic string) (ms, bytes int64) {
	return (&note{Configs: v.img.Configs(metadata.ResourceTopic, topic)}).retention()
}

// expiring returns those of some topics whose retention waits for nothing but the source.
func (m *mirror) expiring(v view, topics []string) []string {
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool {
		ms, bytes := v.retention(name)
		return m.host.Config().RetentionPaused || ms < 0 && bytes < 0 || v.notes[name].delays() || v.keepsLess(name)
	})
}

// planRetention is a part of each takeover, because no source tells all its reasons to keep records.
// A failover cannot wait for the operator, so it takes over the pause that the source had.
func (m *mirror) planRetention(v view, topics []string, phase config.MirrorPhase) (notices []string, pause bool) {
	switch topics = m.expiring(v, topics); {
	case len(topics) == 0:
		return nil, false
	case phase == config.FailingOver && v.differences.RetentionPaused:
		return []string{"retention was paused in the source, so it is paused in this whole cluster too. " +
			"End that with 'ottla config broker --delete " + config.RetentionPaused + "'"}, true
	}
	text := fmt.Sprintf("retention applies here as soon as the topics (such as %s) are writable, even to expired records that the source had kept. "+
		"If you need such records, pause retention here as early as you can: %s", topics[0], pauseCommand)
	return []string{text}, false
}

// checkPause names the topics with records that only a pause of retention in the source may be keeping.
func (m *mirror) checkPause(ctx context.Context, v view, src *source, sv *survey, status *link.Status, topics []string) map[string]string {
	if topics = m.expiring(v, topics); len(topics) == 0 {
		return nil
	}
	text := "retention is paused in the source, and would delete its old records here after the promotion. Run " + pauseCommand + " here, or end the pause there"
	switch src.retentionPause(ctx, topics...) {
	case notPaused:
		return nil
	case maybePaused:
		ofKafka := func(name string) bool { return sv.effective[name][config.TopicDurability] == "" } // which has no pause
		topics = m.overdue(ctx, v, src, status, slices.DeleteFunc(topics, ofKafka))
		text = "retention may be paused in the source, and may delete its old records here after the promotion. Run " + pauseCommand + " here. " +
			"Or give the mirror's login DescribeConfigs on the source's cluster, and correct what 'ottla cluster health' names there"
	case paused:
	}
	obstacles := map[string]string{}
	for _, name := range topics {
		obstacles[name] = text
	}
	return obstacles
}

// overdue leaves out the topics whose records are known to be within their retention. The source tells times, but no sizes.
func (m *mirror) overdue(ctx context.Context, v view, src *source, status *link.Status, topics []string) (overdue []string) {
	byRetention := map[int64][]string{}
	for _, name := range topics {
		if ms, bytes := v.retention(name); bytes >= 0 || status.Topic(name) == nil {
			overdue = append(overdue, name)
		} else {
			byRetention[ms] = append(byRetention[ms], name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, ms := range slices.Sorted(maps.Keys(byRetention)) {
		kept, err := kadm.NewClient(src.Client).ListOffsetsAfterMilli(ctx, max(0, m.host.Now().UnixMilli()-ms), byRetention[ms]...)
		for _, name := range byRetention[ms] {
			if err != nil || slices.ContainsFunc(status.Topic(name).Partitions, func(p link.Partition) bool {
				first, listed := kept.Lookup(name, p.Partition)
				return !listed || first.Err != nil || first.Offset > max(p.Start, p.SourceStart)
			}) {
				overdue = append(overdue, name)
			}
		}
	}
	return overdue
}

// pauseState is what is known of a pause of retention. Among brokers the highest counts.
type pauseState int

const (
	notPaused pauseState = iota
	// maybePaused means that a broker does not tell, or that an invalid setting pauses some of its topics.
	maybePaused
	paused
)

// retentionPause asks the brokers, or else the first of some topics. Those of Apache Kafka do not tell.
func (s *source) retentionPause(ctx context.Context, topics ...string) pauseState {
	state, sv := s.pauseOfBrokers(ctx), &survey{problems: map[string]string{}}
	if state != maybePaused || len(topics) == 0 || sv.describe(ctx, s, topics[:1]) != nil {
		return state
	}
	switch sv.effective[topics[0]][config.PausedAll] {
	case "true":
		return paused
	case "false":
		return notPaused
	}
	return maybePaused
}

// pauseOfBrokers needs DescribeConfigs on the source's cluster.
func (s *source) pauseOfBrokers(ctx context.Context) (state pauseState) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, s)
	if err != nil || len(meta.Brokers) == 0 {
		return maybePaused
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	keys := []string{config.RetentionPaused, config.PausedPrefix + "retention.ms", config.PausedPrefix + "retention.bytes", config.PausedPrefix + "cleanup.policy"}
	for _, b := range meta.Brokers {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(b.NodeID)), ConfigNames: keys,
		})
	}
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return maybePaused
	}
	for _, broker := range resp.Resources {
		state = max(state, pauseOf(broker))
	}
	return state
}

func pauseOf(broker kmsg.DescribeConfigsResponseResource) (state pauseState) {
	if broker.ErrorCode != 0 {
		return maybePaused
	}
	for _, c := range broker.Configs {
		if c.Name == config.RetentionPaused && c.Value != nil && strings.EqualFold(*c.Value, "true") {
			return paused
		} else if strings.HasPrefix(c.Name, config.PausedPrefix) {
			state = maybePaused
		}
	}
	return state
}
