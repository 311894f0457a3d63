package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"

	"github.com/twmb/avro/ocf"

	"ottla/internal/schemaregistry/column"
)

// entry is a record of a manifest. Those of added files inherit their sequence numbers.
type entry struct {
	Status       int32    `avro:"status"`
	Snapshot     *int64   `avro:"snapshot_id"`
	Sequence     *int64   `avro:"sequence_number"`
	FileSequence *int64   `avro:"file_sequence_number"`
	File         DataFile `avro:"data_file"`
}

const (
	statusExisting = 0
	statusAdded    = 1
	statusDeleted  = 2
)

func entrySchema(p *Partitioner) string {
	return `{"type":"record","name":"manifest_entry","fields":[
		{"name":"status","field-id":0,"type":"int"},
		{"name":"snapshot_id","field-id":1,"default":null,"type":["null","long"]},
		{"name":"sequence_number","field-id":3,"default":null,"type":["null","long"]},
		{"name":"file_sequence_number","field-id":4,"default":null,"type":["null","long"]},
		{"name":"data_file","field-id":2,"type":{"type":"record","name":"r2","fields":[
			{"name":"content","field-id":134,"type":"int"},
			{"name":"file_path","field-id":100,"type":"string"},
			{"name":"file_format","field-id":101,"type":"string"},
			{"name":"partition","field-id":102,"type":{"type":"record","name":"r102","fields":[` + p.avroFields() + `]}},
			{"name":"record_count","field-id":103,"type":"long"},
			{"name":"file_size_in_bytes","field-id":104,"type":"long"},` +
		mapField("value_counts", 109, 119, "long") + "," +
		mapField("null_value_counts", 110, 121, "long") + "," +
		mapField("lower_bounds", 125, 126, "bytes") + "," +
		mapField("upper_bounds", 128, 129, "bytes") + `]}}]}`
}

func mapField(name string, id, keyID int, values string) string {
	return fmt.Sprintf(`{"name":%q,"field-id":%d,"default":null,"type":["null",{"type":"array","logicalType":"map","items":
		{"type":"record","name":"k%[3]d_v%[4]d","fields":[
			{"name":"key","field-id":%[3]d,"type":"int"},
			{"name":"value","field-id":%[4]d,"type":%[5]q}]}}]}`, name, id, keyID, keyID+1, values)
}

// manifestTotals sum up the entries of a manifest for its list.
type manifestTotals struct {
	files, rows [2]int64 // by status
	minSequence int64
	partitions  []fieldSummary
}

func (t *manifestTotals) add(e entry, partition []column.Value) {
	t.files[e.Status]++
	t.rows[e.Status] += e.File.Rows
	if e.Sequence != nil {
		t.minSequence = min(t.minSequence, *e.Sequence)
	}
	for i, v := range partition {
		t.partitions[i].add(v)
	}
}

// fieldSummary is the range of a partition field in a manifest.
type fieldSummary struct {
	kind         column.Kind
	null, nan    bool
	lower, upper column.Value
}

func (s *fieldSummary) add(v column.Value) {
	switch {
	case !v.Valid:
		s.null = true
	case isFloating(s.kind) && math.IsNaN(v.Float()):
		s.nan = true
	case !s.lower.Valid:
		s.lower, s.upper = v, v
	case compareValues(s.kind, v, s.lower) < 0:
		s.lower = v
	case compareValues(s.kind, v, s.upper) > 0:
		s.upper = v
	}
}

func (t *manifestTotals) summaries() []any {
	all := []any{}
	for _, s := range t.partitions {
		summary := object{"contains_null": s.null, "contains_nan": s.nan}
		if s.lower.Valid { // the bound of an empty string is not nil
			summary["lower_bound"], summary["upper_bound"] = appendValue([]byte{}, s.kind, s.lower), appendValue([]byte{}, s.kind, s.upper)
		}
		all = append(all, summary)
	}
	return all
}

// writeManifest stores the entries that fill adds.
func (a *Append) writeManifest(ctx context.Context, p *Partitioner, fill func(add func(entry) error) error) (manifest, error) {
	fields, err := json.Marshal(p.spec.Fields)
	if err != nil {
		return nil, err
	}
	schema, _ := a.table.schema()
	metadata := object{"content": "data", "schema": string(schema), "schema-id": a.SchemaID, "partition-spec": string(fields), "partition-spec-id": p.spec.ID}
	location, totals := a.table.newLocation("metadata", "-m0.avro"), manifestTotals{minSequence: a.Sequence}
	for _, f := range p.fields {
		totals.partitions = append(totals.partitions, fieldSummary{kind: f.result.Kind})
	}
	size, err := a.storage.putAvro(ctx, location, entrySchema(p), metadata, func(w *ocf.Writer) error {
		return fill(func(e entry) error {
			partition, values, err := p.convert(e.File.Partition)
			if err != nil {
				return err
			}
			e.File.Partition = partition
			totals.add(e, values)
			return w.Encode(&e)
		})
	})
	return manifest{
		"manifest_path": location, "manifest_length": size, "partition_spec_id": int64(p.spec.ID), "partitions": totals.summaries(),
		"added_snapshot_id": a.ID, "sequence_number": a.Sequence, "min_sequence_number": totals.minSequence,
		"added_files_count": totals.files[statusAdded], "added_rows_count": totals.rows[statusAdded],
		"existing_files_count": totals.files[statusExisting], "existing_rows_count": totals.rows[statusExisting],
		"deleted_files_count": 0, "deleted_rows_count": 0,
	}, err
}

// copyEntries adds the files of one of our manifests as existing ones. They keep their
// sequence numbers, which say what delete files apply to them.
func (a *Append) copyEntries(ctx context.Context, m manifest, add func(entry) error) error {
	sequence, missing := m.number("sequence_number"), m.liveFiles()
	err := readAvro(ctx, a.storage, m.location(), func(e entry) error {
		missing--
		e.Status, e.Sequence, e.FileSequence = statusExisting, cmp.Or(e.Sequence, &sequence), cmp.Or(e.FileSequence, &sequence)
		return add(e)
	}, withoutLogicalTypes())
	if err == nil && missing != 0 {
		return fmt.Errorf("%s does not have the %d files that its list says", m.location(), m.liveFiles())
	}
	return err
}
