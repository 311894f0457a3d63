package share

import "ottla/internal/record"

// timeLimit is a timestamp in ms. Records before it are outdated, and none if it is 0.
type timeLimit int64

// outdates goes by the newest record of a batch: reading the others would mean to
// decompress it. A batch without a timestamp has no age.
func (l timeLimit) outdates(header record.Batch) bool {
	return header.MaxTimestamp() > 0 && header.MaxTimestamp() < int64(l)
}

// timeLimit applies ottla.share.record.ttl.ms, unless the clock or the configs are in doubt (D1, D2).
func (p *partition) timeLimit() timeLimit {
	if p.config.RecordTTLMs == 0 {
		return 0
	}
	now, configsKnown := p.m.options.Expiry()
	p.configure() // configsKnown holds only for configs that are read after it
	if !configsKnown || p.config.RecordTTLMs == 0 {
		return 0
	}
	return timeLimit(max(0, now-p.config.RecordTTLMs))
}

// reportOutdated counts records from an offset on. It logs those that get no dead letter.
func (p *partition) reportOutdated(from, records int64) {
	p.m.counters.Outdated.Add(records)
	if !p.writesLetters(&p.config) {
		p.m.options.Log.Warn("a share group skips expired records, and has no dead-letter topic for them", "group", p.key.Group,
			"topic", p.replica.TopicPartition().Topic, "partition", p.key.Partition, "from", from, "records", records)
	}
}
