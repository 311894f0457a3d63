package txn

import (
	"context"
	"maps"
	"slices"

	"ottla/internal/coordinator"
	"ottla/internal/record"
)

// Hold pauses the coordinators of this node until ctx ends, for a restore point.
func (c *Coordinator) Hold(ctx context.Context) { c.runtime.Hold(ctx) }

// Unfinished has the transactions that are ongoing or prepared in a copy of Topic, by their ids.
type Unfinished map[string]*state

// Read folds the next batches of a partition. Like a coordinator, it skips invalid records.
func (u Unfinished) Read(batches []byte, codecs *record.Codecs) error {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		batches = rest
		for r, err := range b.Records(codecs) {
			if err != nil {
				return err
			}
			switch id, s, err := parseRecord(coordinator.Record{Key: r.Key, Value: r.Value}); {
			case err != nil:
			case s != nil && s.open():
				u[id] = s
			default:
				delete(u, id)
			}
		}
	}
	return nil
}

// Commits tells whether the open transaction of a producer is decided to commit.
func (u Unfinished) Commits(producerID int64) bool {
	for _, s := range u {
		if s.ProducerID == producerID && s.commits() {
			return true
		}
	}
	return false
}

// Aborts returns the records that abort the ongoing transactions and fence their producers.
func (u Unfinished) Aborts(at coordinator.Moment) (records []coordinator.Record) {
	for _, id := range slices.Sorted(maps.Keys(u)) {
		if s := u[id]; s.State == ongoing {
			records = append(records, s.fence(at, record.NoProducerID).record(at, id))
		}
	}
	return records
}
