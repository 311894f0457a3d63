package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// This file checks one sentence: if an intact copy of an acknowledged record is on the disk of a running
// node, then no automatic step and no remedy that a message names makes it unreadable.
//
// So only a step of the plan can excuse a record, by taking its last copy. The copies are found by their
// bytes, and no verdict of a node counts.

// The names of the checks.
const (
	intactLost    = "intact-lost"
	onlyCopyGone  = "only-copy-destroyed"
	offsetReused  = "offset-reused"
	foreignRecord = "foreign-record"
)

// beforeCRC is the length of the fields of a batch that a leader may change.
const beforeCRC = 17

var errUnreadable = errors.New("intact records cannot be read")

// claim is what the cluster owes for an acknowledged record.
type claim int

const (
	readable    claim = iota // consumers get it
	keptInFile               // only a node that was away had it, so it may be truncated, but some file must keep it
	destroyed                // a step has destroyed its last copy
	trimmedAway              // a client has deleted it
)

// acknowledged is a record with a batch of its own.
type acknowledged struct {
	offset int64
	value  string
	sent   record.Batch
	// stored is the batch with its offset and epoch, as it was first seen on a disk.
	stored []byte
	claim  claim
}

// topicLedger has the acknowledged records of a topic with one partition.
type topicLedger struct {
	name     string
	replicas []int32
	records  []*acknowledged
	// sent has the values of all writes, also of those that failed.
	sent []string
	// elected is set when the operator has asked for an unclean election.
	elected bool
}

func (t *topicLedger) folder() string { return logfile.PartitionDirName(t.name, 0) }

// offsets lists those of the records that match.
func (t *topicLedger) offsets(match func(*acknowledged) bool) (offsets []int64) {
	for _, r := range t.records {
		if match(r) {
			offsets = append(offsets, r.offset)
		}
	}
	return offsets
}

// writeTo writes one record, and never repeats it.
func (w *world) writeTo(t *topicLedger) error {
	p := &probe{world: w, topic: t.name}
	defer p.close()
	r := &acknowledged{value: fmt.Sprintf("record %d of %s", len(t.sent), t.name)}
	t.sent = append(t.sent, r.value)
	var err error
	if r.sent, r.offset, err = p.produce([]byte(r.value)); err != nil {
		return fmt.Errorf("%s takes no record: %w", t.name, err)
	}
	// Replicas that have all lost their end go on from the longest log. A sole replica must know better.
	shortened := len(t.replicas) > 1 && len(t.offsets(func(r *acknowledged) bool { return r.claim == destroyed || r.claim == keptInFile })) > 0
	if i := slices.IndexFunc(t.records, func(old *acknowledged) bool { return old.offset == r.offset && old.claim == readable }); i >= 0 {
		w.check(intactLost, false, "a new record of %s has replaced the one at offset %d", t.name, r.offset)
	}
	used := t.offsets(func(old *acknowledged) bool { return old.offset == r.offset })
	w.check(offsetReused, len(used) == 0 || t.elected || shortened, "%s has given offset %d to a second record", t.name, r.offset)
	t.records = append(t.records, r)
	return nil
}

// in tells whether some bytes contain the record's batch, unchanged.
func (r *acknowledged) in(content []byte) bool {
	if r.stored == nil { // each change of a disk looks for all records first, so this copy is intact
		if at := bytes.Index(content, r.sent[beforeCRC:]); at >= beforeCRC {
			r.stored = bytes.Clone(content[at-beforeCRC:][:len(r.sent)])
		}
	}
	return r.stored != nil && bytes.Contains(content, r.stored)
}

// storedBatches returns the content of the segments by the name of their folder. The journal counts too,
// unless a step has changed the folder that its entries continue.
func (m *machine) storedBatches() map[string][]byte {
	stored, disk := map[string][]byte{}, m.copyDisk()
	files := m.readFiles(disk)
	for _, name := range files.ByKind()["partition/N.log"] {
		folder := path.Base(path.Dir(name))
		stored[folder] = append(stored[folder], files[name]...)
	}
	for _, dir := range m.logDirs() {
		entries, _ := logfile.ReadJournal(disk, path.Join(dir, logfile.JournalFile)) // what cannot be read does not count
		for _, e := range entries {
			if folder := logfile.PartitionDirName(e.Topic, e.Partition); !m.hurt[folder] {
				stored[folder] = append(stored[folder], e.Batches...)
			}
		}
	}
	return stored
}

// bestClaims returns what the disks allow for each record that has an intact copy.
func (w *world) bestClaims() map[*acknowledged]claim {
	best := map[*acknowledged]claim{}
	for _, m := range w.machines {
		stored := m.storedBatches()
		for _, t := range w.ledger {
			for _, r := range t.records {
				if _, found := best[r]; r.in(stored[t.folder()]) && (!found || !m.away) {
					best[r] = map[bool]claim{false: readable, true: keptInFile}[m.away]
				}
			}
		}
	}
	return best
}

// excusing makes a change, and lowers the claims of the records whose best copy it takes. A record that the
// nodes have lost before stays owed.
func (w *world) excusing(change func()) {
	before := w.bestClaims()
	change()
	after := w.bestClaims()
	for _, t := range w.ledger {
		for _, r := range t.records {
			was, existed := before[r]
			is, exists := after[r]
			if !exists {
				is = destroyed
			}
			if existed && is > max(was, r.claim) {
				r.claim = is
				w.reach(map[claim]string{keptInFile: "only-copy-away", destroyed: "last-copy-destroyed"}[is])
				w.logf("offset %d of %s has no copy on the nodes that will run", r.offset, t.name)
			}
		}
	}
}

// readBack returns nil if each topic takes a record, and a consumer gets to it.
func (w *world) readBack(ctx context.Context) error {
	var failures []error
	for _, t := range w.ledger {
		if err := w.readTopic(ctx, t); err != nil {
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}

func (w *world) readTopic(ctx context.Context, t *topicLedger) error {
	got, err := map[int64]string{}, w.writeTo(t)
	if err == nil {
		err = w.consume(ctx, t, got)
	}
	missing := t.offsets(func(r *acknowledged) bool { return r.claim == readable && got[r.offset] != r.value })
	if err != nil && len(missing) > 0 {
		return fmt.Errorf("%w (%d of %s): %w", errUnreadable, len(missing), t.name, err)
	}
	w.check(intactLost, len(missing) == 0, "n%d leads %s without the offsets %v", w.leaderOf(t.name), t.name, missing)
	return err
}

// consume reads from the start of a topic to its last acknowledged record.
func (w *world) consume(ctx context.Context, t *topicLedger, got map[int64]string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	last := t.records[len(t.records)-1]
	return w.withClient(func(ctx context.Context, cl *kgo.Client) error {
		for got[last.offset] != last.value {
			fetches := cl.PollFetches(ctx)
			for r := range fetches.RecordsAll() {
				got[r.Offset] = string(r.Value)
				w.check(foreignRecord, slices.Contains(t.sent, string(r.Value)), "%s has %q at offset %d", t.name, r.Value, r.Offset)
			}
			if err := fetches.Err(); err != nil {
				return fmt.Errorf("a consumer stops after %d records: %w", len(got), err)
			}
		}
		return nil
	}, kgo.ConsumeTopics(t.name))(ctx)
}

// checkKept checks that a node which has returned has not destroyed the records that only it had.
func (w *world) checkKept() {
	var all []byte
	for _, m := range w.machines {
		for name, content := range m.readFiles(m.disk.mem) {
			if path.Base(name) != logfile.JournalFile { // it will be overwritten
				all = append(all, content...)
			}
		}
	}
	for _, t := range w.ledger {
		gone := t.offsets(func(r *acknowledged) bool { return r.claim == keptInFile && !r.in(all) })
		w.check(onlyCopyGone, len(gone) == 0, "no file has the offsets %v of %s, which the node that was away had", gone, t.name)
	}
}
