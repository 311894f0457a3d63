package mirror

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/facts"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// withTargets returns the delay topics that match, and their targets.
func withTargets(v view, matches func(delayTopic string) bool) (topics []string) {
	for _, name := range v.names {
		if target, delays := v.img.Config(metadata.ResourceTopic, name, config.DelayTarget); delays && matches(name) {
			topics = append(topics, name, target)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(topics)))
}

// withoutDeliveries removes the topics from left in which only deliveries have added offsets. The source delivers
// delayed records without any client, so the growth of a delay topic or its target does not show a producer.
// hasProducer tells of each such topic whether it has a producer now.
func (w *watcher) withoutDeliveries(ctx context.Context, v view, src *source, logs *sourceLogs, left map[string]int64) (hasProducer map[string]bool, _ error) {
	topics := withTargets(v, func(name string) bool { return w.last.late[name] > 0 })
	writes, complete, err := src.lastWrites(ctx, logs, topics)
	if !complete {
		return nil, err
	}
	hasProducer = map[string]bool{}
	for _, name := range topics {
		last, written := writes[name]
		hasProducer[name] = written && last.age < producerQuiet
		n := v.notes[name]
		beforePromotion := n.promoted() && n.Promotion != nil && last.ms <= n.Promotion.Ms
		if !hasProducer[name] && (!written || beforePromotion) {
			delete(left, name)
		}
	}
	return hasProducer, nil
}

// lastWrite is a client's, by the clock of the source.
type lastWrite struct {
	ms  int64
	age time.Duration
}

// lastWrites asks the leaders of some topics. complete is false after an error, and if one of them runs Apache Kafka, which delivers nothing.
func (s *source) lastWrites(ctx context.Context, logs *sourceLogs, topics []string) (_ map[string]lastWrite, complete bool, _ error) {
	leaders, writes := map[int32]bool{}, map[string]lastWrite{}
	for _, name := range topics {
		if t := logs.topics[name]; t != nil {
			for _, p := range t.Partitions {
				leaders[p.Leader] = true
			}
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(leaders)) {
		report, err := s.facts(ctx, leader, facts.Query{Topics: topics})
		if err != nil || report.Now.IsZero() {
			return nil, false, err
		}
		for name, t := range report.Topics {
			for _, w := range t.Writers {
				if ms := w.LastSeen.UnixMilli(); w.Bytes > 0 && ms > writes[name].ms {
					writes[name] = lastWrite{ms, report.Now.Sub(w.LastSeen)}
				}
			}
		}
	}
	return writes, true, nil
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
