package mirror

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/facts"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// withDeliveries returns the delay topics that have offsets beyond their promotion in the source, and their
// targets. The source delivers delayed records without any client, so their growth does not show a producer.
func withDeliveries(v view, late map[string]int64) (topics []string) {
	for _, name := range v.names {
		if target, delays := v.img.Config(metadata.ResourceTopic, name, config.DelayTarget); delays && late[name] > 0 {
			topics = append(topics, name, target)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(topics)))
}

// writtenByClients asks the leaders of some topics which of those topics have producers. A release before 0.7.0 names none.
func (s *source) writtenByClients(ctx context.Context, logs *sourceLogs, topics []string) ([]string, error) {
	leaders, written := map[int32]bool{}, map[string]bool{}
	for _, name := range topics {
		if t := logs.topics[name]; t != nil {
			for _, p := range t.Partitions {
				leaders[p.Leader] = true
			}
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(leaders)) {
		report, err := s.facts(ctx, leader, facts.Query{Topics: topics})
		if err != nil {
			return nil, err
		}
		for name, t := range report.Topics {
			if slices.ContainsFunc(t.Writers, func(w facts.TopicClient) bool { return w.Bytes > 0 && report.Now.Sub(w.LastSeen) < producerQuiet }) {
				written[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(written)), nil
}

func (s *source) facts(ctx context.Context, broker int32, q facts.Query) (report facts.Report, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	req.UnknownTags.Set(protocol.FactsTag, []byte(encode(q)))
	resp, err := req.RequestWith(ctx, s.Broker(int(broker)))
	if err != nil {
		return report, s.unreachable(err)
	}
	if text, found := protocol.Tag(&resp.UnknownTags, protocol.FactsTag); found {
		err = json.Unmarshal(text, &report)
	}
	return report, err
}
