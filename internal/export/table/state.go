package table

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/column"
)

const (
	// stateKey has the state in the table's properties, and in the header of each of our manifest
	// lists. Snapshots expire, and a rollback keeps the properties, so both are needed.
	stateKey = "ottla.state"
	// stateInList is the value of stateKey in a summary, where release 0.5.0 has the whole state.
	stateInList = "list"
	// connectKey is the property that remembers rows.Options.Connect.
	connectKey = "ottla.connect-types"
	// maxGaps is the number of gaps that the state lists.
	maxGaps = 100
)

// state says which records a table has.
type state struct {
	origin
	Topic     string    `json:"topic"` // empty for a new table
	Group     string    `json:"group"`
	Positions positions `json:"partitions"`
	Bad       int64     `json:"bad_records"`
	Gaps      []Gap     `json:"gaps,omitempty"`
	Missing   int64     `json:"missing_offsets,omitempty"`
	// These options of rows stay for a writer that is started without them.
	JSONSchema int32    `json:"json_schema,omitempty"`
	Subjects   []string `json:"subjects,omitempty"`
	// The snapshot that was committed with this state.
	Snapshot int64 `json:"snapshot,string"`
	Sequence int64 `json:"sequence"`
	Rows     int64 `json:"rows"`
	TimeMs   int64 `json:"time_ms,omitempty"`
	// Appended is the sequence number of the last snapshot that has added rows; 0 if it is unknown.
	Appended int64 `json:"appended,omitempty"`
	// LastRow is a row of that snapshot; nil if it is unknown.
	LastRow *rowID `json:"last_row,omitempty"`
	// AppendedFrom has the offset of that snapshot's first row in each partition. A state of release 0.6.0 has only LastRow.
	AppendedFrom map[int32]int64 `json:"appended_from,omitempty"`
}

// origin identifies a topic. A restored cluster has the topic ids of the first.
type origin struct {
	ClusterID string `json:"cluster_id"`
	TopicID   string `json:"topic_id"`
}

// position is the next offset of a partition, with leader epoch and checksum of the record
// before it. The epoch is -1 if that record was not read.
type position struct {
	Offset   int64  `json:"offset"`
	Epoch    int32  `json:"epoch"`
	Checksum uint32 `json:"checksum,omitempty"`
}

// followsRecord reports whether the checksum is known. Records of old message formats have no epoch.
func (p position) followsRecord() bool { return p.Epoch >= 0 || p.Checksum != 0 }

type positions map[int32]position

// of returns those of some partitions. One that was added to the topic begins at 0.
func (p positions) of(partitions []int32) positions {
	some := positions{}
	for _, number := range partitions {
		at, known := p[number]
		if !known {
			at.Epoch = -1
		}
		some[number] = at
	}
	return some
}

// Gap is a range of offsets that was deleted from the topic before the table had it.
type Gap struct {
	Partition int32 `json:"partition"`
	First     int64 `json:"first_offset"`
	Last      int64 `json:"last_offset"`
}

func (g Gap) String() string {
	return fmt.Sprintf("offsets %d to %d of partition %d", g.First, g.Last, g.Partition)
}

func (s *state) skip(g Gap) {
	s.Positions[g.Partition] = position{Offset: g.Last + 1, Epoch: -1}
	s.Missing += g.Last + 1 - g.First
	s.Gaps = append(s.Gaps, g)
	s.Gaps = s.Gaps[max(len(s.Gaps)-maxGaps, 0):]
}

// complete adds the options of earlier writers.
func (s *state) complete(o rows.Options) rows.Options {
	o.JSONSchema = cmp.Or(o.JSONSchema, s.JSONSchema)
	o.Subjects = slices.Compact(slices.Sorted(slices.Values(slices.Concat(o.Subjects, s.Subjects))))
	return o
}

func parseState(text string) (s state, _ error) {
	if err := json.Unmarshal([]byte(cmp.Or(text, "{}")), &s); err != nil {
		return s, stopf("the table's property %s is malformed: copy it from the header of the newest manifest list that has it (%w)", stateKey, err)
	}
	if s.Positions == nil {
		s.Positions = positions{}
	}
	return s, nil
}

// version is a table at one time, with the state in its properties.
type version struct {
	*iceberg.Table
	state state
}

// rowOptions adds those that the table remembers.
func (v version) rowOptions(o rows.Options) rows.Options {
	o.Connect = o.Connect || v.enabled(connectKey)
	return v.state.complete(o)
}

func (v version) enabled(property string) bool {
	return strings.EqualFold(v.Properties[property], "true")
}

// lastCommit is nil if neither the state nor a snapshot has its time.
func (v version) lastCommit() *time.Time {
	ms := v.state.TimeMs
	if last := v.Snapshot(v.state.Snapshot); last != nil {
		ms = last.TimestampMs
	}
	if ms == 0 {
		return nil
	}
	return new(time.UnixMilli(ms).UTC())
}

// load gets the whole history only if another engine has changed the table.
func load(ctx context.Context, c *iceberg.Catalog, name iceberg.Name, which iceberg.Snapshots) (v version, err error) {
	if v.Table, err = c.Load(ctx, name, which); err != nil {
		return v, err
	}
	v.state, err = parseState(v.Properties[stateKey])
	if err == nil && v.foreign() && which != iceberg.AllSnapshots {
		return load(ctx, c, name, iceberg.AllSnapshots)
	}
	return v, err
}

// maxFileAge keeps a commit from naming files that the owner may have removed as orphans.
const maxFileAge = time.Hour

var errTooOld = errors.New("the files were not committed within an hour, and are written again")

// change is what a commit brings beside the state. Each part is optional.
type change struct {
	files   []iceberg.DataFile
	last    rowID           // in the files
	first   map[int32]int64 // the lowest offset of each partition in the files
	begun   time.Time       // the files
	columns *column.Field
}

// commitState commits v.state and a change as one snapshot.
func (w *writer) commitState(ctx context.Context, v version, c change) error {
	begun := cmp.Or(c.begun, w.Now())
	snapshot, err := v.Append(ctx, w.Storage, c.files, w.Now())
	if err != nil {
		return err
	}
	if len(c.files) > 0 {
		v.state.Appended, v.state.LastRow, v.state.AppendedFrom = snapshot.Sequence, &c.last, c.first
	}
	if err := w.attachState(ctx, snapshot, v.state); err != nil {
		return err
	}
	if c.columns != nil {
		if err := snapshot.SetColumns(c.columns); err != nil {
			return err
		}
	}
	if w.Rows.Connect {
		snapshot.Properties[connectKey] = "true"
	}
	if w.ExpireSnapshots != nil {
		snapshot.Properties[expiryKey] = strconv.FormatBool(*w.ExpireSnapshots)
	}
	if w.Now().Round(0).Sub(begun) > maxFileAge { // only the wall clock runs while a machine is suspended
		return errTooOld
	}
	switch err = snapshot.Commit(ctx); {
	case err == nil:
		w.expiry.observe(w.expires(v), snapshot.Sequence)
		w.ExpireSnapshots = nil // the table has it now, and its owner may change it
	case iceberg.HasStatus(err, http.StatusBadRequest, http.StatusRequestEntityTooLarge):
		err = stopf("%w; 'ottla table describe' shows whether the table's metadata has grown too large", err)
	}
	return err
}

// attachState completes a state for a snapshot, and stores the manifest list with it.
func (w *writer) attachState(ctx context.Context, snapshot *iceberg.Append, s state) error {
	s.Group, s.Snapshot, s.Sequence = w.group, snapshot.ID, snapshot.Sequence
	s.Rows, s.TimeMs = snapshot.Total(iceberg.TotalRecords), snapshot.TimestampMs
	options := s.complete(w.Rows)
	s.JSONSchema, s.Subjects = options.JSONSchema, options.Subjects
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	snapshot.Summary[stateKey], snapshot.Properties[stateKey] = stateInList, string(text)
	return snapshot.WriteList(ctx)
}
