package share

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/runas"
	"ottla/internal/service"
	"ottla/internal/share/inflight"
	"ottla/internal/words"
	"ottla/internal/xsync"
)

const (
	// maxLetterRanges and maxLetterBytes bound one batch of dead letters. A single
	// letter may be larger.
	maxLetterRanges = 500
	maxLetterBytes  = 256 << 10
	// maxForwarders is the number of such batches that a node has under way.
	maxForwarders = 8
	// maxNamedGroups limits the causes in a finding.
	maxNamedGroups = 20
	// letterPause is the pause after a batch of dead letters failed.
	letterPause = time.Second
)

// forwardDeadLetters writes a dead letter for each record that is Archiving
// (KIP-1191). One runs at a time.
//
//  1. It reads the records from the log, and builds one batch of letters.
//  2. It writes the batch with acks=all.
//  3. The records become Archived. After a crash before that is stored, their
//     letters are written again.
//
// Rejected: to archive a record whose letter cannot be written. Nobody would see
// that it failed. Here it waits, and the start offset waits with it.
func (p *partition) forwardDeadLetters() {
	for {
		var window *inflight.Window
		var ranges []inflight.Failure
		p.change(func() {
			window, ranges = p.window, p.window.NextDeadLetters(maxLetterRanges)
			p.forwarding = len(ranges) > 0
		})
		if len(ranges) == 0 {
			p.lettersFailure.Store(nil)
			return
		}
		end, throttle, err := p.forward(ranges)
		if err == nil {
			p.lettersFailure.Store(nil)
			p.change(func() {
				for _, r := range ranges {
					if r.First < end {
						window.DeadLettersWritten(r.First, min(r.Last, end-1))
					}
				}
			})
			if throttle > 0 {
				xsync.Sleep(p.ctx, throttle)
			}
		} else if xsync.Sleep(p.ctx, letterPause) {
			p.lettersFailure.Store(&err)
			p.m.options.Log.Warn("dead letters wait", "group", p.key.Group, "topic", p.replica.TopicPartition().Topic, "partition", p.key.Partition, "error", err)
			p.change(func() { p.readsWanted++ }) // the group may be deleted meanwhile
		}
	}
}

// Warnings returns the findings about failed records. It does no I/O.
func (m *Manager) Warnings() []health.Finding { return append(m.letterWarnings(), m.dropWarnings()...) }

// letterWarnings names the topics whose dead letters cannot be written.
func (m *Manager) letterWarnings() []health.Finding {
	w := health.Finding{
		Code:    health.DeadLettersFailing,
		Node:    new(m.options.NodeID),
		Message: fmt.Sprintf("broker %d cannot write dead letters, so their share groups will stop", m.options.NodeID),
		Remedy:  "correct the dead-letter topic or its ACLs, or correct the group's errors.deadletterqueue.topic.name",
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	causes := map[string]string{} // by group
	for _, p := range m.partitions {
		if err := p.lettersFailure.Load(); err != nil {
			w.Topics = append(w.Topics, p.replica.TopicPartition().Topic)
			causes[p.key.Group] = max(causes[p.key.Group], fmt.Sprintf("group %q: %v", p.key.Group, *err))
		}
	}
	if w.Topics = slices.Compact(slices.Sorted(slices.Values(w.Topics))); len(w.Topics) == 0 {
		return nil
	}
	texts := words.Lines(slices.Sorted(maps.Values(causes)), maxNamedGroups, "further groups, which the log names: %d")
	w.Detail = strings.Join(texts, "; ")
	return []health.Finding{w}
}

// writesLetters is false also for the dead-letter topic itself. A letter there would
// fail again, without end.
func (p *partition) writesLetters(c *config.ShareGroup) bool {
	return c.DeadLetterTopic != "" && c.DeadLetterTopic != p.replica.TopicPartition().Topic
}

// forward writes the letters of the offsets in ranges that are below end. throttle is that of their user.
func (p *partition) forward(ranges []inflight.Failure) (end int64, throttle time.Duration, err error) {
	o := p.m.options
	img := o.Image() // one for the config and its user
	l := letters{p: p, config: o.Config().ShareGroup(img.Configs(metadata.ResourceGroup, p.key.Group)), now: o.Now().UnixMilli()}
	if !p.writesLetters(&l.config) {
		for _, f := range ranges {
			if f.Cause == inflight.Exhausted {
				p.noteDropped(inflight.Dropped{Records: f.Len(), Last: f.Last})
			}
		}
		return ranges[len(ranges)-1].Last + 1, 0, nil
	}
	writer, err := p.letterWriter(img, &l.config)
	if err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithTimeout(p.ctx, o.Config().Network.RequestTimeout)
	defer cancel()
	select {
	case p.m.forwarders <- struct{}{}:
		defer func() { <-p.m.forwarders }()
	case <-ctx.Done():
		return 0, 0, ctx.Err()
	}
	topic, rules, err := o.deadLetterTopic(ctx, &writer, l.config.DeadLetterTopic)
	if err != nil {
		return 0, 0, err
	}
	l.maxBytes, l.stored = int(min(rules.MaxMessageBytes, rules.SegmentBytes)), rules.Compression
	if end, err = l.collect(ctx, ranges); err != nil || len(l.records) == 0 {
		return end, 0, err
	}
	batch, err := l.build(l.records, l.codec)
	if err != nil {
		return 0, 0, err
	}
	if err := o.Write(ctx, writer, topic, p.key.Partition%int32(topic.NumPartitions()), batch, o.Config().ShareGroups.WriteTimeout); err != nil {
		return 0, 0, fmt.Errorf("write to %s: %w", topic.Name, err)
	}
	p.m.counters.DeadLetters.Add(int64(batch.Count()))
	return end, o.Writes.Charge(&writer, len(batch)), nil
}

// letterWriter returns the group's user, who must have the right to see what a letter shows of its record.
func (p *partition) letterWriter(img *metadata.Image, c *config.ShareGroup) (service.Writer, error) {
	writes, shows := p.m.options.Writes, acl.Describe
	if c.DeadLetterCopy {
		shows = acl.Read
	}
	w := writes.WriterFor(service.DeadLetters, runas.Find(img, metadata.ResourceGroup, p.key.Group).Caller())
	return w, cmp.Or(writes.Require(&w, acl.Write, c.DeadLetterTopic), writes.Require(&w, shows, p.replica.TopicPartition().Topic))
}

// deadLetterTopic returns a topic that takes dead letters, and its configs.
// The topic must consent by a config, as in Kafka. The leader
// checks that again, unless it runs Apache Kafka.
func (o *Options) deadLetterTopic(ctx context.Context, w *service.Writer, name string) (*metadata.Topic, *config.Topic, error) {
	const consent = config.DeadLettersEnable
	cfg := o.Config()
	if prefix := cfg.ShareGroups.DeadLetterPrefix; !strings.HasPrefix(name, prefix) {
		return nil, nil, fmt.Errorf("the name of topic %s does not begin with %q", name, prefix)
	}
	if cfg.ShareGroups.DeadLetterAutoCreate && o.Image().TopicByName(name) == nil {
		if err := o.Writes.Require(w, acl.Create, name); err != nil {
			return nil, nil, err
		}
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Version = 7
		req.Topics = []kmsg.CreateTopicsRequestTopic{{
			Topic: name, NumPartitions: -1, ReplicationFactor: -1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: consent, Value: new("true")}},
		}}
		for _, t := range o.CreateTopics(ctx, w.User, req).Topics {
			if protocol.Code(t.ErrorCode) == protocol.PolicyViolation && t.ErrorMessage != nil {
				return nil, nil, fmt.Errorf("topic %s is not created: %s", name, *t.ErrorMessage)
			}
		}
	}
	img := o.Image()
	topic := img.TopicByName(name)
	if topic == nil {
		return nil, nil, fmt.Errorf("topic %s does not exist", name)
	}
	own, err := cfg.Topic(img.Configs(metadata.ResourceTopic, name))
	if err == nil && !own.DeadLetters {
		err = fmt.Errorf("topic %s does not have %s=true", name, consent)
	}
	return topic, &own, err
}
