package tabletest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"ottla/internal/export/iceberg"
)

// Catalog is a REST catalog with room for one table.
type Catalog struct {
	mu        sync.Mutex
	namespace bool
	table     iceberg.Table     // without a UUID until it is created
	encoded   []encodedSnapshot // of the first of table.Snapshots
	answer    []byte            // reused
}

// NewCatalog returns a catalog whose table will be at a location.
func NewCatalog(location string) *Catalog {
	return &Catalog{table: iceberg.Table{FormatVersion: 2, Location: location, SnapshotID: -1, Properties: map[string]string{}}}
}

// Change changes the table as its owner may.
func (c *Catalog) Change(change func(*iceberg.Table)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.table)
	c.encoded = nil
	c.moveMain(c.table.SnapshotID)
}

// Ref returns a "branch" or "tag".
func Ref(kind string, snapshot int64) iceberg.Ref {
	return iceberg.Ref{"type": strconv.AppendQuote(nil, kind), "snapshot-id": strconv.AppendInt(nil, snapshot, 10)}
}

func (c *Catalog) moveMain(snapshot int64) {
	t := &c.table
	if t.SnapshotID = snapshot; t.Refs == nil {
		t.Refs = map[string]iceberg.Ref{}
	}
	if snapshot > 0 {
		t.Refs["main"] = Ref("branch", snapshot)
	}
}

func (c *Catalog) snapshotOf(ref string) int64 {
	id, _ := strconv.ParseInt(string(c.table.Refs[ref]["snapshot-id"]), 10, 64) // 0 without the ref
	return id
}

// request is the body of a creation or a commit.
type request struct {
	Schema       json.RawMessage
	Spec         iceberg.Spec `json:"partition-spec"`
	Properties   map[string]string
	Requirements []requirement
	Updates      []update
}

type requirement struct {
	Type, UUID, Ref string
	Snapshot        int64 `json:"snapshot-id"`
	Schema          int   `json:"current-schema-id"`
	LastColumn      int   `json:"last-assigned-field-id"`
}

type update struct {
	Action     string
	Schema     json.RawMessage
	LastColumn int `json:"last-column-id"`
	Snapshot   *iceberg.Snapshot
	SnapshotID int64   `json:"snapshot-id"`
	Removed    []int64 `json:"snapshot-ids"`
	Updates    map[string]string
}

func (u update) names(file iceberg.Statistics) bool { return file.Snapshot == u.SnapshotID }

func (c *Catalog) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var body request
	status, path := http.StatusOK, req.URL.Path
	switch {
	case req.Method == http.MethodPost && json.NewDecoder(req.Body).Decode(&body) != nil:
		status = http.StatusBadRequest
	case path == "/v1/config":
	case path == "/v1/namespaces":
		c.namespace = true
	case strings.HasSuffix(path, "/tables") && c.namespace:
		status = c.create(body)
	case !strings.Contains(path, "/tables") && c.namespace:
	case c.table.UUID == "":
		status = http.StatusNotFound
	default:
		status = c.commit(body)
	}
	if status != http.StatusOK {
		w.WriteHeader(status)
		return
	}
	_, _ = w.Write(c.metadata(req.URL.Query().Get("snapshots") == "refs")) // the client notices
}

// encodedSnapshot saves a test of many commits most of its time.
type encodedSnapshot struct {
	id             int64
	text, logEntry []byte
}

func (c *Catalog) metadata(onlyCurrent bool) []byte {
	for _, s := range c.table.Snapshots[len(c.encoded):] {
		text, _ := json.Marshal(s) // it was JSON before
		c.encoded = append(c.encoded, encodedSnapshot{s.ID, text, fmt.Appendf(nil, `{"snapshot-id":%d,"timestamp-ms":%d}`, s.ID, s.TimestampMs)})
	}
	table := c.table
	table.Snapshots = nil
	text, _ := json.Marshal(map[string]any{"metadata": table})
	before, after, _ := bytes.Cut(text, []byte(`"snapshots":null`))
	c.answer = fmt.Appendf(c.answer[:0], `%s"snapshots":[`, before)
	for _, s := range c.encoded {
		if !onlyCurrent || s.id == table.SnapshotID {
			c.answer = append(append(c.answer, s.text...), ',')
		}
	}
	c.answer = append(bytes.TrimRight(c.answer, ","), `],"snapshot-log":[`...)
	for _, s := range c.encoded {
		c.answer = append(append(c.answer, s.logEntry...), ',')
	}
	return fmt.Appendf(bytes.TrimRight(c.answer, ","), "]%s", after)
}

// create gives the fields other ids, as real catalogs do.
func (c *Catalog) create(r request) (status int) {
	const shift, label = 100, `id":`
	t := &c.table
	if t.UUID != "" {
		return http.StatusConflict
	}
	schema := regexp.MustCompile(label+`\d+`).ReplaceAllFunc(r.Schema, func(found []byte) []byte {
		id, _ := strconv.Atoi(string(found[len(label):])) // they are digits
		t.LastColumnID = max(t.LastColumnID, id+shift)
		return fmt.Append(nil, label, id+shift)
	})
	maps.Copy(t.Properties, r.Properties)
	r.Spec.Fields[0].Source += shift
	t.UUID, t.Schemas, t.Specs = "table-1", []json.RawMessage{schema}, []iceberg.Spec{r.Spec}
	return http.StatusOK
}

func (c *Catalog) commit(r request) (status int) {
	t := &c.table
	for _, q := range r.Requirements {
		holds := map[string]bool{
			"assert-table-uuid":             q.UUID == t.UUID,
			"assert-ref-snapshot-id":        q.Snapshot == c.snapshotOf(q.Ref),
			"assert-current-schema-id":      q.Schema == t.SchemaID,
			"assert-last-assigned-field-id": q.LastColumn == t.LastColumnID,
		}
		if !holds[q.Type] {
			return http.StatusConflict
		}
	}
	for _, u := range r.Updates {
		switch u.Action {
		case "add-schema":
			t.Schemas, t.LastColumnID = append(t.Schemas, u.Schema), u.LastColumn
		case "set-current-schema":
			t.SchemaID = len(t.Schemas) - 1
		case "add-snapshot":
			if u.Snapshot.Sequence <= t.LastSequence {
				return http.StatusBadRequest
			}
			t.Snapshots, t.LastSequence = append(t.Snapshots, u.Snapshot), u.Snapshot.Sequence
		case "set-snapshot-ref":
			c.moveMain(u.SnapshotID)
		case "remove-statistics":
			t.Statistics = slices.DeleteFunc(t.Statistics, u.names)
		case "remove-partition-statistics":
			t.PartitionStatistics = slices.DeleteFunc(t.PartitionStatistics, u.names)
		case "remove-snapshots":
			if len(u.Removed) != 1 { // as in Iceberg's Java library up to 1.8
				return http.StatusBadRequest
			}
			t.Snapshots = slices.DeleteFunc(t.Snapshots, func(s *iceberg.Snapshot) bool { return slices.Contains(u.Removed, s.ID) })
			c.encoded = slices.DeleteFunc(c.encoded, func(s encodedSnapshot) bool { return slices.Contains(u.Removed, s.id) })
		case "set-properties":
			maps.Copy(t.Properties, u.Updates)
		}
	}
	return http.StatusOK
}
