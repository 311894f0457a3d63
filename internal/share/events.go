package share

import (
	"fmt"

	"ottla/internal/activity"
	"ottla/internal/facts"
	"ottla/internal/share/inflight"
)

// noteExpired counts records whose lock has expired, and tells the group. mu is held.
func (p *partition) noteExpired(records int64) {
	if records == 0 {
		return
	}
	p.m.counters.Expired.Add(records)
	p.note(facts.Event{
		Kind: facts.LocksExpired, Records: records, Offsets: facts.Offsets{From: p.window.Start()},
		Detail: fmt.Sprintf("share.record.lock.duration.ms is %d", p.config.LockDuration.Milliseconds()),
	})
}

// noteDropped tells the group of records that have had their last delivery, and get no dead letter.
func (p *partition) noteDropped(d inflight.Dropped) {
	if d.Records > 0 {
		p.m.drops.add(p.key.Group, p.replica.TopicPartition().Topic, d.Records, p.m.options.Elapsed())
		p.note(facts.Event{
			Kind: facts.RecordsDropped, Records: d.Records, Offsets: facts.Offsets{From: d.Last},
			Detail: "they have reached share.delivery.count.limit, and there is no dead-letter topic for them",
		})
	}
}

func (p *partition) note(e facts.Event) {
	e.Offsets.Topic, e.Offsets.Partition, e.Offsets.To = p.replica.TopicPartition().Topic, p.key.Partition, facts.Unknown
	p.m.options.Activity.Record(activity.Group(p.key.Group), e)
}
