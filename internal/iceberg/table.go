package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"
)

// ErrUnsupported means that the table must be changed before this package can append to it.
var ErrUnsupported = errors.New("the table cannot be used")

// Table is the metadata of a table at one time. A change fails with 409 Conflict if what it builds on is outdated.
type Table struct {
	FormatVersion int               `json:"format-version"`
	UUID          string            `json:"table-uuid"`
	Location      string            `json:"location"`
	LastSequence  int64             `json:"last-sequence-number"`
	LastUpdatedMs int64             `json:"last-updated-ms"`
	LastColumnID  int               `json:"last-column-id"`
	SchemaID      int               `json:"current-schema-id"`
	Schemas       []json.RawMessage `json:"schemas"`
	SpecID        int               `json:"default-spec-id"`
	Specs         []Spec            `json:"partition-specs"`
	Properties    map[string]string `json:"properties"`
	SnapshotID    int64             `json:"current-snapshot-id"`
	Snapshots     []*Snapshot       `json:"snapshots"`
	// Refs are the branches and tags, with their owner's rules for expiry.
	Refs map[string]map[string]json.RawMessage `json:"refs"`

	catalog *Catalog
	name    Name
}

// Snapshot is a version of a table's rows.
type Snapshot struct {
	ID           int64             `json:"snapshot-id"`
	Parent       int64             `json:"parent-snapshot-id,omitempty"`
	Sequence     int64             `json:"sequence-number"`
	TimestampMs  int64             `json:"timestamp-ms"`
	ManifestList string            `json:"manifest-list"`
	Summary      map[string]string `json:"summary"`
	SchemaID     int               `json:"schema-id"`
}

// The totals in the summary of a snapshot.
const (
	TotalRecords = "total-records"
	TotalFiles   = "total-data-files"
	TotalBytes   = "total-files-size"
)

// Total returns a total; 0 for a nil snapshot, and -1 if the summary lacks it.
func (s *Snapshot) Total(name string) int64 {
	if s == nil {
		return 0
	}
	n, err := strconv.ParseInt(s.Summary[name], 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// Spec is a way to partition a table.
type Spec struct {
	ID     int              `json:"spec-id"`
	Fields []PartitionField `json:"fields"`
}

// PartitionField is a part of a Spec.
type PartitionField struct {
	Source    int    `json:"source-id"`
	ID        int    `json:"field-id"`
	Name      string `json:"name"`
	Transform string `json:"transform"`
}

const (
	dayTransform     = "day"
	firstPartitionID = 1000
	mainBranch       = "main"
)

func (t *Table) check() error {
	switch {
	case t.FormatVersion != 2:
		return fmt.Errorf("%w: it has format version %d: use a table of version 2", ErrUnsupported, t.FormatVersion)
	case t.Current() == nil && t.SnapshotID != 0 && t.SnapshotID != -1:
		return fmt.Errorf("the catalog does not list the current snapshot %d", t.SnapshotID)
	}
	return nil
}

// Snapshot returns nil for an unknown id.
func (t *Table) Snapshot(id int64) *Snapshot {
	for _, s := range slices.Backward(t.Snapshots) {
		if s.ID == id {
			return s
		}
	}
	return nil
}

// Current returns nil for a table without a snapshot.
func (t *Table) Current() *Snapshot { return t.Snapshot(t.SnapshotID) }

// Ancestors yields the current snapshot and its parents, as far as they have not expired.
func (t *Table) Ancestors(yield func(*Snapshot) bool) {
	s := t.Current()
	for range t.Snapshots {
		if s == nil || !yield(s) {
			return
		}
		s = t.Snapshot(s.Parent)
	}
}

// DaySpec returns a spec for files that each have one day of a column: the table's
// default, or else the newest that fits. Its owner may have chosen another since.
func (t *Table) DaySpec(columnID int) (Spec, error) {
	fitting := slices.DeleteFunc(slices.Clone(t.Specs), func(s Spec) bool {
		return slices.ContainsFunc(s.Fields, func(f PartitionField) bool { return f.Source != columnID || f.Transform != dayTransform })
	})
	for i, s := range fitting {
		if s.ID == t.SpecID || i == len(fitting)-1 {
			return s, nil
		}
	}
	return Spec{}, fmt.Errorf("%w: partition it by the day of the record's timestamp, or not at all", ErrUnsupported)
}

// ownPrefix begins the name of each file that this package writes.
const ownPrefix = "ottla-"

// newLocation names a file in the folder "data" or "metadata".
func (t *Table) newLocation(folder, extension string) string {
	dir := cmp.Or(t.Properties["write."+folder+".path"], strings.TrimSuffix(t.Location, "/")+"/"+folder)
	return strings.TrimSuffix(dir, "/") + "/" + ownPrefix + uuid.NewString() + extension
}

// NewDataLocation returns an unused name for a Parquet file.
func (t *Table) NewDataLocation() string { return t.newLocation("data", ".parquet") }

// commit also requires that table and schema are the same.
func (t *Table) commit(ctx context.Context, requirement object, properties map[string]string, updates ...object) error {
	return t.catalog.call(ctx, t.name.path(), object{
		"requirements": []object{
			{"type": "assert-table-uuid", "uuid": t.UUID},
			{"type": "assert-current-schema-id", "current-schema-id": t.SchemaID},
			requirement,
		},
		"updates": append(updates, object{"action": "set-properties", "updates": properties}),
	}, nil)
}
