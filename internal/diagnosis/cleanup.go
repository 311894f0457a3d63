package diagnosis

import (
	"fmt"
	"time"

	"ottla/internal/facts"
)

// oldTimestamps finds records that have expired by the time they are written.
func (t *Topic) oldTimestamps(r *Result) {
	if len(t.Partitions) == 0 || t.Partitions[0].Retention == nil || t.Partitions[0].Retention.Ms < 0 {
		return
	}
	retention := millis(t.Partitions[0].Retention.Ms)
	for _, c := range t.Writers {
		if c.Timestamp.UnixMilli() < 0 || c.LastSeen.Sub(c.Timestamp) < retention+settled {
			continue
		}
		d := Diagnosis{
			Code: OldTimestamps,
			Message: fmt.Sprintf("Retention deletes records early, because %s gives them timestamps of %s, and retention.ms is %s.",
				who(c.Client), c.Timestamp.UTC().Format(time.DateOnly), span(retention)),
			Remedy: "Raise retention.ms, or set the topic's message.timestamp.type to LogAppendTime.",
		}
		if c.Timestamp.UTC().Year() == 1970 {
			d.Remedy = "The producer probably sends seconds. Make it send milliseconds."
		}
		r.add(d)
	}
}

// futureTimestamps finds a segment that outlives its retention by half or more, or by an hour once it is due.
// Retention deletes in order, so all later segments stay too.
func (t *Topic) futureTimestamps(r *Result) (found bool) {
	for _, p := range t.Partitions {
		if p.Retention == nil || p.Retention.Ms < 0 {
			continue
		}
		retention := millis(p.Retention.Ms)
		limit := max(settled, retention/2)
		if !p.Oldest.IsZero() && t.Now.Sub(p.Oldest) > retention {
			limit = min(limit, time.Hour)
		}
		for _, d := range p.Retention.Deletions {
			if ahead := millis(d.At.UnixMilli() - t.Now.UnixMilli() - p.Retention.Ms); !d.At.IsZero() && ahead > limit {
				r.add(Diagnosis{
					Code: RetentionWaits,
					Message: fmt.Sprintf("A record of partition %d has a timestamp %s in the future, so the records from offset %d on stay for another %s, although retention.ms is %s.",
						p.Partition, span(ahead), max(d.From, p.Start), span(d.At.Sub(t.Now)), span(retention)),
					Remedy: "Correct the producer's clock or timestamps. Lower the topic's message.timestamp.after.max.ms to refuse such records.",
				})
				return true
			}
		}
	}
	return false
}

// retentionWaits explains records that outlive their retention. With Kafka's defaults, a record stays for up
// to twice the retention, so that much is only worth a note.
func (t *Topic) retentionWaits(r *Result) {
	for _, p := range t.Partitions {
		if p.Retention == nil || len(p.Retention.Deletions) == 0 || p.Oldest.IsZero() {
			continue
		}
		retention, age, goes := millis(p.Retention.Ms), t.Now.Sub(p.Oldest), p.Retention.Deletions[0].At
		overdue, open := p.Retention.Ms >= 0 && age > retention && goes.After(t.Now), p.Open.Base <= p.Start
		old := fmt.Sprintf("The oldest records of partition %d are %s old, although retention.ms is %s.", p.Partition, span(age), span(retention))
		d := Diagnosis{Code: RetentionWaits, Remedy: "Retention deletes only whole segments. Lower segment.ms to delete records sooner."}
		switch {
		case overdue && open && p.Open.Closes.After(goes):
			d.Message = fmt.Sprintf("%s While writes continue, they stay until their segment closes, in %s or when it is full.", old, span(p.Open.Closes.Sub(t.Now)))
			r.add(d)
		case overdue:
			d.Message = fmt.Sprintf("%s They stay until the newest record of their segment expires, in %s.", old, span(goes.Sub(t.Now)))
			r.note(d)
		case open && p.Retention.Bytes > 0 && p.Bytes/2 > p.Retention.Bytes:
			d.Message = fmt.Sprintf("Partition %d is %d times as large as retention.bytes, because all its records are in the open segment.", p.Partition, p.Bytes/p.Retention.Bytes)
			d.Remedy = "Retention deletes only whole segments. Lower segment.bytes to delete records sooner."
			r.add(d)
		default:
			continue
		}
		return
	}
}

// compactionWaits is a note, because every compacted topic waits most of the time. It describes
// the partition with the most records that are not compacted.
func (t *Topic) compactionWaits(r *Result) {
	const minRecords = 100
	var p facts.Partition
	var records int64
	for _, other := range t.Partitions {
		if c := other.Compaction; c != nil && c.Waits != "" && other.End-max(c.CleanTo, other.Start) > records {
			p, records = other, other.End-max(c.CleanTo, other.Start)
		}
	}
	if records < minRecords {
		return
	}
	cause, remedy := "compaction is paused or has failed", "Run 'ottla cluster health'."
	switch c := p.Compaction; c.Waits {
	case facts.WaitsForSegment:
		cause = fmt.Sprintf("they are in the open segment, which closes in %s or when it is full", span(p.Open.Closes.Sub(t.Now)))
		if !p.Open.Closes.After(t.Now) {
			cause = "they are in the open segment, which closes with the next write"
		}
		remedy = "Lower max.compaction.lag.ms to remove old values sooner."
	case facts.WaitsForRatio:
		cause = fmt.Sprintf("only %.0f %% of the closed segments are new, and min.cleanable.dirty.ratio is %g", 100*c.DirtyRatio, c.MinDirtyRatio)
		remedy = "Lower that ratio or max.compaction.lag.ms to remove old values sooner."
	case facts.WaitsForMinLag:
		cause, remedy = "their segment has records that are younger than min.compaction.lag.ms", ""
	case facts.WaitsForTransaction:
		cause, remedy = "a transaction is open", ""
	}
	r.note(Diagnosis{Code: CompactionWaits, Remedy: remedy, Message: fmt.Sprintf("The latest %d records of partition %d are not compacted yet, because %s.", records, p.Partition, cause)})
}
