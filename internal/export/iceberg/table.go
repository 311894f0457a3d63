package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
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
	Refs          map[string]Ref    `json:"refs"`
	// Engines add the files of statistics, and the catalog keeps the log.
	Statistics          []Statistics   `json:"statistics,omitempty"`
	PartitionStatistics []Statistics   `json:"partition-statistics,omitempty"`
	MetadataLog         []MetadataFile `json:"metadata-log,omitempty"`
	// Bytes is the size of the catalog's answer.
	Bytes int `json:"-"`

	catalog *Catalog
	name    Name
	token   string // the catalog may give one for the commits to this table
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

// Statistics is a file that describes a snapshot.
type Statistics struct {
	Snapshot int64  `json:"snapshot-id"`
	Location string `json:"statistics-path"`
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

// own reports whether Append has made the snapshot. Another engine may reuse a list, so its name has the id.
func (s *Snapshot) own() bool {
	name := path.Base(s.ManifestList)
	return strings.HasPrefix(name, ownPrefix) && strings.HasSuffix(name, listSuffix(s.ID)) ||
		strings.HasPrefix(name, oldPrefix) && s.Summary["operation"] == "append"
}

func listSuffix(id int64) string { return fmt.Sprintf("-%x-snap.avro", id) }

const mainBranch = "main"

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

const (
	// ownPrefix begins the name of each file that this package writes.
	ownPrefix = "ottla_"
	// oldPrefix is that of release 0.5.0, whose manifests call the partition field oldPartitionName.
	oldPrefix        = "ottla-"
	oldPartitionName = "day"
)

// folder returns the location of "data" or "metadata", with a slash at its end.
func (t *Table) folder(name string) string {
	dir := cmp.Or(t.Properties["write."+name+".path"], strings.TrimSuffix(t.Location, "/")+"/"+name)
	return strings.TrimSuffix(dir, "/") + "/"
}

func (t *Table) newLocation(folder, suffix string) string {
	return t.folder(folder) + ownPrefix + uuid.NewString() + suffix
}

// NewDataLocation returns an unused name for a Parquet file.
func (t *Table) NewDataLocation() string { return t.newLocation("data", ".parquet") }

// assertRef requires that a branch or tag is at a snapshot, or for 0 that it does not exist.
func assertRef(name string, id int64) object {
	requirement := object{"type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": nil}
	if id != 0 {
		requirement["snapshot-id"] = id
	}
	return requirement
}

// commit also requires that table and schema are the same.
func (t *Table) commit(ctx context.Context, requirements, updates []object) error {
	same := []object{
		{"type": "assert-table-uuid", "uuid": t.UUID},
		{"type": "assert-current-schema-id", "current-schema-id": t.SchemaID},
	}
	header := http.Header{}
	if t.token != "" {
		header.Set("Authorization", "Bearer "+t.token)
	}
	_, err := t.catalog.send(ctx, t.catalog.tablePath(t.name), header, object{"requirements": append(same, requirements...), "updates": updates}, nil)
	return err
}
