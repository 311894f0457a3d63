package mirror

import (
	"slices"
	"time"

	"ottla/internal/mirror/link"
	"ottla/internal/record"
)

// maxGaps is the number of gaps that a partition tells apart.
const maxGaps = 16

// gap is a place where the source had removed records when they were to be copied.
type gap struct {
	from int64
	at   time.Duration
}

// gaps are the last ones of a partition, the oldest first. That one stands for all before it.
type gaps []gap

// with adds the first gap of batches that continue a log.
func (all gaps) with(batches []byte, end int64, now time.Duration) gaps {
	for b, rest, err := record.Next(batches); err == nil; b, rest, err = record.Next(rest) {
		if b.BaseOffset() > end || b.Count() <= b.LastOffsetDelta() {
			if all = append(all, gap{end, now}); len(all) > maxGaps {
				all[1].from = min(all[0].from, all[1].from)
				all = slices.Delete(all, 0, 1)
			}
			break
		}
		end = b.NextOffset()
	}
	return all
}

func (all gaps) describe(now time.Duration) (described []link.Gap) {
	for _, g := range all {
		described = append(described, link.Gap{From: g.from, AgeMs: (now - g.at).Milliseconds()})
	}
	return described
}
