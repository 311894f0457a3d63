package replica

import (
	"fmt"

	"ottla/internal/metadata"
	"ottla/internal/storage"
)

// Truncation returns the latest truncation that a mirror has ordered for the partition.
func (p *Partition) Truncation() metadata.Truncation {
	return p.options.image().Truncation(p.tp.TopicID, p.tp.Partition)
}

// truncate carries out a mirror's Truncation before a leader epoch begins. Each replica does so itself,
// because any of them may lead next. It is called without mu, while nothing writes the log.
func (p *Partition) truncate() {
	t, log := p.Truncation(), p.Log()
	if !t.Covers(log.LatestEpoch(), log.EndOffset()) {
		return
	}
	p.options.Log.Info("a mirror truncates a log", "topic", p.tp.Topic, "partition", p.tp.Partition, "from", log.EndOffset(), "to", t.End)
	var err error
	// Compaction may have removed older values of keys that occur again beyond the new end. Then the
	// log must be copied anew. The same holds for a log with evicted records, because only the bucket
	// knows how far it has compacted them.
	if cleaned, _ := log.Cleaning(); t.End == 0 || t.Recopy && (cleaned > t.End || log.HasEvicted()) {
		err = log.TruncateFullyAndStartAt(0)
	} else {
		err = log.TruncateTo(t.End)
	}
	if err != nil {
		p.fail(fmt.Errorf("%w: truncating %s-%d: %w", storage.ErrStorage, p.tp.Topic, p.tp.Partition, err))
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hw.Store(log.HighWatermark())
}

// emptiedByTruncation tells whether only the bucket may have the records that a Truncation keeps.
func (p *Partition) emptiedByTruncation() bool {
	start, end := p.Bounds()
	return start == end && end < p.Truncation().End
}
