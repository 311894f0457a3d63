// Package table writes a topic to an Iceberg table, each committed record once. It is a
// Kafka client, and only the table says where it continues:
//
//  1. Load the table, and read committed records from the offsets in its properties.
//  2. Write Parquet files until the interval ends, and upload them under random names.
//  3. Load the table again. If an offset of these partitions has moved, return to 1.
//  4. Send one request that asserts that snapshot, adds the next one, and sets the offsets.
//  5. After a conflict or an unknown outcome, return to 3. Delete nothing.
//  6. Now and then, expire old snapshots.
//
// A consumer group spreads the partitions over processes, but safety does not depend on
// it. The rejected alternative is a coordinator that commits for all, which must be fenced.
//
// Start reading at Write, then resume.go for step 1, batch.go for 2, and commit.go.
package table

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
	"ottla/internal/fetch"
	"ottla/internal/xsync"
)

// MaxInterval leaves time to commit files before they are too old.
const MaxInterval = maxFileAge / 2

// lastCommitTimeout is the time for a commit when a writer stops, or gives up partitions.
const lastCommitTimeout = 20 * time.Second

// Destination is a table, with the ways to its files and its topic.
type Destination struct {
	Cluster
	Catalog *iceberg.Catalog
	Table   iceberg.Name
	Storage *iceberg.Storage
}

// Options say what Write writes.
type Options struct {
	Destination
	Topic string
	// GroupPrefix is followed by the table's name and id, so no application or other table has the group.
	GroupPrefix string
	Rows        rows.Options
	// Location is that of a new table. It may be empty.
	Location string
	// ExpireSnapshots is stored in the table. If it is nil, the table decides, and a new one has true.
	ExpireSnapshots *bool
	// Interval is the time between commits.
	Interval time.Duration
	// UntilEnd writes all partitions up to their current ends, without joining the group.
	UntilEnd bool
	// Each of these continues where a writer would stop.
	AcceptGap, AcceptRollback, AcceptDeletions, AcceptCopy, AcceptUnverified bool
	// RetryTimeout is how long failures may last; 0: no limit.
	RetryTimeout time.Duration
	Now          func() time.Time
	// Notef reports commits and failures, from several goroutines.
	Notef func(format string, args ...any)
}

// Result is what one call of Write has committed.
type Result struct {
	Topic   string `json:"topic"`
	Table   string `json:"table"`
	Rows    int64  `json:"rows"`
	Bad     int64  `json:"bad_records"`
	Commits int64  `json:"commits"`
}

type writer struct {
	Options
	uuid        string // of the table
	group       string
	first       topic       // at the start; followCompaction moves its bounds
	planned     fetch.Range // tells whether the ends of UntilEnd follow compaction
	began       positions   // of the first session
	member      *member     // nil with UntilEnd
	backoff     backoff
	expiry      expiry
	lastNote    string
	result      Result
	connections connections
}

// connIdleTimeout is Java's. Each new connection makes a writer compare records.
const connIdleTimeout = 9 * time.Minute

// newWriter gives the writer a client of its own, which the caller closes.
func newWriter(o Options) (w *writer, err error) {
	w = &writer{Options: o, result: Result{Topic: o.Topic, Table: o.Table.String()}}
	opts := slices.Concat([]kgo.Opt{kgo.ConnIdleTimeout(connIdleTimeout)}, o.Client.Opts())
	w.Client, err = kgo.NewClient(append(opts, kgo.WithHooks(&w.connections))...)
	return w, err
}

// Write creates the table if need be, and writes until ctx ends. It then commits what it has read.
func Write(ctx context.Context, o Options) (Result, error) {
	w, err := newWriter(o)
	if err != nil {
		return w.result, err
	}
	defer w.Client.Close()
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		xsync.Sleep(work, lastCommitTimeout)
		cancel()
	})()
	err = w.run(work, ctx)
	for errors.Is(err, errReplaced) {
		w.Notef("ottla: %v, so the writer fills the new table from the start, without the flags that only the old table remembered", errReplaced)
		w.uuid, w.expiry, w.ExpireSnapshots = "", expiry{}, o.ExpireSnapshots
		err = w.run(work, ctx)
	}
	switch {
	case err == nil || ctx.Err() == nil || isFinal(err):
	case o.UntilEnd:
		err = fmt.Errorf("stopped before the end; the next run continues: %w", err)
	default:
		err = nil // the next writer reads again what is not committed
	}
	return w.result, err
}

// run reads while reading lasts. ctx lasts a little longer.
func (w *writer) run(ctx, reading context.Context) (err error) {
	if w.first, err = w.lookUp(reading, w.Topic); err != nil {
		return err
	}
	if err := w.retry(reading, func() error { return w.create(reading) }); err != nil {
		return err
	}
	if w.UntilEnd {
		return w.writeToEnd(ctx, reading)
	}
	if w.member, err = join(reading, w); err != nil {
		return err
	}
	defer w.member.leave()
	w.Notef("waiting for partitions from group %s", w.group)
	return w.member.eachAssignment(func(assigned context.Context, partitions []int32) error {
		w.Notef("writing partitions %v of %s to %s", partitions, w.Topic, w.Table)
		if err := w.write(ctx, assigned, partitions); assigned.Err() == nil || isFinal(err) {
			return err
		}
		return nil
	})
}

func (w *writer) create(ctx context.Context) error {
	v, err := w.load(ctx)
	if iceberg.HasStatus(err, http.StatusNotFound) {
		err = w.Catalog.Create(ctx, w.Table, iceberg.Definition{
			Columns: rows.KafkaColumns(), Timestamp: rows.TimestampName, Location: w.Location,
			Properties: map[string]string{expiryKey: strconv.FormatBool(w.ExpireSnapshots == nil || *w.ExpireSnapshots)},
		})
		if iceberg.HasStatus(err, http.StatusBadRequest) && w.Location == "" && !errors.Is(err, iceberg.ErrNamespace) {
			return fmt.Errorf("%w; if the catalog needs a location, give one with --location", err)
		}
		if err == nil {
			v, err = w.load(ctx)
		}
	}
	if err != nil {
		return err
	}
	if w.Location != "" && strings.TrimSuffix(w.Location, "/") != strings.TrimSuffix(v.Location, "/") {
		w.Notef("ottla: --location is only for a new table, and this one is at %q", v.Location)
	}
	if w.ExpireSnapshots != nil && *w.ExpireSnapshots && !v.MayExpire() {
		w.Notef("ottla: no snapshot expires, since the table has gc.enabled=false or is in Nessie")
	}
	w.uuid, w.group = v.UUID, w.GroupPrefix+w.Table.String()+v.groupSuffix()
	return nil
}

func (v version) groupSuffix() string { return fmt.Sprintf("-%.8s", v.UUID) }

// errReplaced ends a run, because the name of the group contains the table's UUID.
var errReplaced = stopf("the table was dropped and created again")

func (w *writer) load(ctx context.Context) (version, error) {
	v, err := load(ctx, w.Catalog, w.Table, iceberg.RefSnapshots)
	if err == nil && w.uuid != "" && v.UUID != w.uuid {
		err = errReplaced
	}
	return v, err
}

func (w *writer) writeToEnd(ctx, reading context.Context) (err error) {
	if w.planned, err = w.noteOpenTransactions(reading, w.Topic, func(note string) { w.Notef("ottla: %s", note) }); err != nil {
		return err
	}
	return w.write(ctx, reading, w.first.partitions())
}

// write begins a new session after each failure.
func (w *writer) write(ctx, reading context.Context, partitions []int32) error {
	for {
		s, err := w.resume(reading, partitions)
		if err == nil {
			err = s.run(ctx, reading)
		}
		if err == nil {
			return nil
		}
		if errors.Is(err, errMoved) { // the table makes progress
			w.backoff = backoff{}
		}
		if err := w.pause(reading, err); err != nil {
			return err
		}
	}
}
