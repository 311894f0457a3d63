package table

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/client"
	"ottla/internal/export/iceberg"
)

// Description is a table beside its topic. A total is -1 if another engine has not kept it.
type Description struct {
	Table         string      `json:"table"`
	Location      string      `json:"location"`
	Topic         string      `json:"topic"`
	Group         string      `json:"group"`
	Rows          int64       `json:"rows"` // in data files: delete files are not subtracted
	Bad           int64       `json:"bad_records"`
	Files         int64       `json:"files"`
	Bytes         int64       `json:"bytes"`
	Snapshots     int         `json:"snapshots"`
	MetadataBytes int         `json:"metadata_bytes"`
	Expires       bool        `json:"expires_snapshots"` // the writer does
	LastCommit    *time.Time  `json:"last_commit"`       // nil if it is unknown
	Columns       []Column    `json:"columns"`
	Partitions    []Partition `json:"partitions"`
	Gaps          []Gap       `json:"gaps"`
	Missing       int64       `json:"missing_offsets"`
	// Problems stop a writer. Notes are for the table's owner.
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"`
}

// Column is a column of a table.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// Partition says how far a table has a partition. End and Lag are nil if they are unknown.
type Partition struct {
	Partition int32  `json:"partition"`
	Next      int64  `json:"next_offset"`
	End       *int64 `json:"end_offset"`
	Lag       *int64 `json:"lag"`
}

// Describe compares a table with its topic. A cluster that does not answer is one of its Problems.
func Describe(ctx context.Context, dest Destination, now time.Time) (*Description, error) {
	v, err := load(ctx, dest.Catalog, dest.Table, iceberg.AllSnapshots)
	if err != nil {
		return nil, err
	}
	s, current := v.state, v.Current()
	if s.Topic == "" {
		return nil, fmt.Errorf("table %s has no offsets: 'ottla table write' has not committed to it", dest.Table)
	}
	d := &Description{
		Table: dest.Table.String(), Location: v.Location, Topic: s.Topic, Group: s.Group, Snapshots: len(v.Snapshots),
		Rows: current.Total(iceberg.TotalRecords), Files: current.Total(iceberg.TotalFiles), Bytes: current.Total(iceberg.TotalBytes),
		Bad: s.Bad, Gaps: append([]Gap{}, s.Gaps...), Missing: s.Missing, Problems: []string{}, Notes: maintenance(v.Table, now),
		MetadataBytes: v.Bytes, Expires: v.expires() && v.MayExpire(), LastCommit: v.lastCommit(),
	}
	d.noteMetadata()
	root, err := v.Columns()
	if err == nil {
		_, err = v.partitioner(func(note string) { d.Notes = append(d.Notes, note) })
	}
	d.addProblem(err)
	if note := unfilledNote(root); note != "" {
		d.Notes = append(d.Notes, note)
	}
	for _, f := range root.Fields {
		d.Columns = append(d.Columns, Column{f.Name, f.Type()})
	}
	if err := d.compare(ctx, dest, v, now); err != nil {
		d.addProblem(err)
		for _, number := range slices.Sorted(maps.Keys(s.Positions)) {
			d.Partitions = append(d.Partitions, Partition{Partition: number, Next: s.Positions[number].Offset})
		}
	}
	return d, nil
}

func (d *Description) addProblem(err error) {
	if err != nil {
		d.Problems = append(d.Problems, client.Explain(err))
	}
}

// compare adds the partitions, unless their lag would mean nothing.
func (d *Description) compare(ctx context.Context, dest Destination, v version, now time.Time) error {
	if err := v.checkHistory(ctx, dest); errors.Is(err, iceberg.ErrUnsupported) && v.seemsCompacted() { // a monitor may lack the bucket's settings
		d.Notes = append(d.Notes, "only the number of rows shows that the table was not rolled back; the next writer checks the files too ("+client.Explain(err)+")")
	} else if err != nil {
		return err
	}
	t, err := dest.lookUp(ctx, d.Topic)
	if err != nil {
		return err
	}
	at := v.state.Positions.of(t.partitions())
	if err := dest.verify(ctx, t, v.state, at, []string{d.Group}); err != nil {
		return err
	}
	if gaps := t.gaps(at); len(gaps) > 0 {
		d.addProblem(gapError(gaps))
	}
	for _, number := range t.partitions() {
		next, end := at[number].Offset, t.bounds[number].End
		d.Partitions = append(d.Partitions, Partition{number, next, &end, new(max(end-next, 0))})
	}
	note := func(text string) { d.Notes = append(d.Notes, text) }
	dest.noteTombstones(ctx, t, v, now, note)
	_, err = dest.noteOpenTransactions(ctx, d.Topic, note)
	d.addProblem(err)
	return nil
}

// largeMetadataBytes leaves the owner three days at a commit each minute. Users of AWS report refusals from 5 MB on.
const largeMetadataBytes = 2_000_000

func (d *Description) noteMetadata() {
	if d.MetadataBytes < largeMetadataBytes {
		return
	}
	remedy := "start the writer with --expire-snapshots, or run expire_snapshots"
	if d.Expires {
		remedy = "commit less often, lower the table's history.expire.* properties, or look for failures to expire in the writer's log"
	}
	d.Notes = append(d.Notes, fmt.Sprintf("the table's metadata has %.1f MB, and some catalogs refuse commits from 5 MB on: %s", float64(d.MetadataBytes)/1e6, remedy))
}

// maintenance names the work that the table's owner seems not to do.
func maintenance(t *iceberg.Table, now time.Time) []string {
	const many, smallBytes, week = 1000, 8 << 20, 7 * 24 * time.Hour
	notes, old, merged := []string{}, 0, false
	for _, s := range t.Snapshots {
		if now.Sub(time.UnixMilli(s.TimestampMs)) > week {
			old++
		} else if s.Summary["operation"] == "replace" {
			merged = true
		}
	}
	if old >= many {
		notes = append(notes, fmt.Sprintf("the table has %s older than a week, which slows each commit. Run expire_snapshots and remove_orphan_files", client.CountOf(old, "snapshot")))
	}
	if files := t.Current().Total(iceberg.TotalFiles); files >= many && !merged && t.Current().Total(iceberg.TotalBytes)/files < smallBytes {
		notes = append(notes, fmt.Sprintf("queries are slowed by %s. Run rewrite_data_files to merge them", client.CountOf(files, "small file")))
	}
	return notes
}
