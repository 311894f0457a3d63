package mirror

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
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

// delayWriters is what the source says about the topics with deliveries.
type delayWriters struct {
	// hasProducer tells whether a topic has a producer now.
	hasProducer map[string]bool
	// unknown are the topics to which a release before 0.7.0 may deliver. All their growth may be a producer's.
	unknown []string
}

// withoutDeliveries removes the topics from left in which only deliveries have added offsets. The source delivers
// delayed records without any client, so the growth of a delay topic or its target does not show a producer.
func (w *watcher) withoutDeliveries(ctx context.Context, v view, src *source, logs *sourceLogs, left map[string]int64) (delayWriters, error) {
	topics := withTargets(v, func(name string) bool { return w.last.late[name] > 0 })
	writes, complete, err := src.lastWrites(ctx, logs, topics)
	if err != nil {
		return delayWriters{}, err
	}
	if !complete {
		unknown, err := src.stillDelivering(ctx, v, topics)
		return delayWriters{unknown: unknown}, err
	}
	hasProducer := map[string]bool{}
	for _, name := range topics {
		last, written := writes[name]
		hasProducer[name] = written && last.age < producerQuiet
		n := v.notes[name]
		beforePromotion := n.promoted() && n.Promotion != nil && last.ms <= n.Promotion.Ms
		if !hasProducer[name] && (!written || beforePromotion) {
			delete(left, name)
		}
	}
	return delayWriters{hasProducer: hasProducer}, nil
}

// stillDelivering leaves out the delay topics that are paused in the source, and their targets. Only clients write to those.
func (s *source) stillDelivering(ctx context.Context, v view, topics []string) ([]string, error) {
	sv := &survey{problems: map[string]string{}}
	if err := sv.describe(ctx, s, topics); err != nil {
		return nil, err
	}
	return withTargets(v, func(name string) bool {
		return slices.Contains(topics, name) && !strings.EqualFold(sv.effective[name][config.DelayPaused], "true")
	}), nil
}

// doubt explains why some of the producers may be deliveries, or is empty.
func (d delayWriters) doubt(producers []string) string {
	i := slices.IndexFunc(producers, func(name string) bool { return slices.Contains(d.unknown, name) })
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("the source runs a release before 0.7.0, which does not tell whether clients or delayed deliveries write to %s. "+
		"Set %s=true on its delay topics, so that only clients write", producers[i], config.DelayPaused)
}

// lastWrite is a client's, by the clock of the source.
type lastWrite struct {
	ms  int64
	age time.Duration
}

// lastWrites asks the leaders of some topics. complete is false if one of them runs a release before 0.7.0.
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
