package sim

import (
	"slices"
	"strconv"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/testkit/workload"
)

// retentionChecker knows which records of workload.AgingTopic its accepted configs have given
// up, by the true time.
type retentionChecker struct {
	timestamps map[int64]int64 // by offset
	// retention is that of the newest metadata; 0 if the topic has none of its own.
	retention time.Duration
	// former was in force until formerUntil.
	former      time.Duration
	formerUntil time.Time
}

// followRetention takes the newest metadata. A broker may act on the one before for one session.
func (w *world) followRetention(img *metadata.Image) {
	c := &w.aging
	text, _ := img.Config(metadata.ResourceTopic, workload.AgingTopic, "retention.ms")
	ms, _ := strconv.Atoi(text)
	if c.retention > 0 && ms == 0 {
		c.former, c.formerUntil = c.retention, time.Now().Add(w.settings().Metadata.BrokerSessionTimeout)
	}
	c.retention = time.Duration(ms) * time.Millisecond
}

// givenUp returns the time before which records may be deleted.
func (c *retentionChecker) givenUp() time.Time {
	if c.retention > 0 {
		return time.Now().Add(-c.retention)
	}
	return slices.MinFunc([]time.Time{time.Now(), c.formerUntil}, time.Time.Compare).Add(-c.former)
}

// checkDeleted checks the start of a replica (D1, D2). No run is as long as the default retention.
func (m *machine) checkDeleted(r placed, start int64) {
	invariant := "D1"
	if m.skew != 0 {
		invariant = "D2"
	}
	switch topic := r.partition.TopicPartition().Topic; {
	case workload.KeepsRecords(topic):
		m.check(invariant, start == 0, "%v starts at %d, though its configs keep all records", r, start)
	case topic == workload.TrimmedTopic:
		m.check(invariant, start <= m.load.Trimmed(), "%v starts at %d, and was trimmed only to %d", r, start, m.load.Trimmed())
		m.check("trimmed-hidden", start >= m.trimmed || m.leaderOf(topic) != m.id, "%v leads from offset %d, and was trimmed to %d", r, start, m.trimmed)
	case topic == workload.AgingTopic && start > 0 && !m.rebuilt && !m.isMirror():
		m.reach("records-expired")
		written, limit := time.UnixMilli(m.aging.timestamps[start-1]), m.aging.givenUp()
		m.check(invariant, !written.After(limit), "%v has deleted offset %d, %v too early", r, start-1, written.Sub(limit))
	}
}
