package iceberg

import (
	"context"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/avro/ocf"
)

// listSchema has all fields of format version 2. The defaults are for a list of version 1.
const listSchema = `{"type":"record","name":"manifest_file","fields":[
	{"name":"manifest_path","field-id":500,"type":"string"},
	{"name":"manifest_length","field-id":501,"type":"long"},
	{"name":"partition_spec_id","field-id":502,"type":"int"},
	{"name":"content","field-id":517,"default":0,"type":"int"},
	{"name":"sequence_number","field-id":515,"default":0,"type":"long"},
	{"name":"min_sequence_number","field-id":516,"default":0,"type":"long"},
	{"name":"added_snapshot_id","field-id":503,"type":"long"},
	{"name":"added_files_count","field-id":504,"type":"int"},
	{"name":"existing_files_count","field-id":505,"type":"int"},
	{"name":"deleted_files_count","field-id":506,"type":"int"},
	{"name":"added_rows_count","field-id":512,"type":"long"},
	{"name":"existing_rows_count","field-id":513,"type":"long"},
	{"name":"deleted_rows_count","field-id":514,"type":"long"},
	{"name":"partitions","field-id":507,"default":null,"type":["null",{"type":"array","element-id":508,"items":
		{"type":"record","name":"r508","fields":[
			{"name":"contains_null","field-id":509,"type":"boolean"},
			{"name":"contains_nan","field-id":518,"default":null,"type":["null","boolean"]},
			{"name":"lower_bound","field-id":510,"default":null,"type":["null","bytes"]},
			{"name":"upper_bound","field-id":511,"default":null,"type":["null","bytes"]}]}}]},
	{"name":"key_metadata","field-id":519,"default":null,"type":["null","bytes"]}]}`

// manifest is a record of a manifest list. It is no struct, since each engine has its own schema for it.
type manifest map[string]any

func (m manifest) location() string {
	location, _ := m["manifest_path"].(string)
	return location
}

func (m manifest) hasPrefix(prefix string) bool {
	return strings.HasPrefix(path.Base(m.location()), prefix)
}

func (m manifest) number(name string) int64 {
	if n, ok := m[name].(int32); ok {
		return int64(n)
	}
	n, _ := m[name].(int64)
	return n
}

func (m manifest) liveFiles() int64 {
	return m.number("added_files_count") + m.number("existing_files_count")
}

func (s *Storage) readList(ctx context.Context, snapshot *Snapshot) (list []manifest, _ error) {
	if snapshot == nil {
		return nil, nil
	}
	err := readAvro(ctx, s, snapshot.ManifestList, func(m map[string]any) error {
		for _, status := range []string{"added", "existing", "deleted"} {
			if n, ok := m[status+"_data_files_count"]; ok { // older Java's name
				m[status+"_files_count"] = n
			}
		}
		list = append(list, m)
		return nil
	})
	return list, err
}

// ListHeader returns a value in the header of a snapshot's manifest list, or "".
func (s *Storage) ListHeader(ctx context.Context, snapshot *Snapshot, name string) (string, error) {
	r, err := s.openAvro(ctx, snapshot.ManifestList)
	if err != nil {
		return "", err
	}
	header := r.Metadata()
	var value []byte
	for part := range len(header) {
		value = append(value, header[partName(name, part)]...)
	}
	return string(value), r.Close()
}

// headerRunes keeps each part of a value within 1 MiB, the limit of the Avro library.
const headerRunes = (1 << 20) / utf8.UTFMax

func partName(name string, part int) string {
	if part == 0 {
		return name
	}
	return name + "." + strconv.Itoa(part)
}

// WriteList stores the manifest list, before Commit. Its header also gets the Properties, for ListHeader.
func (a *Append) WriteList(ctx context.Context) error {
	metadata := object{"snapshot-id": a.ID, "sequence-number": a.Sequence}
	for name, value := range a.Properties {
		for part, runes := range slices.Collect(slices.Chunk([]rune(value), headerRunes)) { // readers decode each part as text
			metadata[partName(name, part)] = string(runes)
		}
	}
	_, err := a.storage.putAvro(ctx, a.ManifestList, listSchema, metadata, func(w *ocf.Writer) error {
		for _, m := range a.list {
			if err := w.Encode(map[string]any(m)); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

const (
	mergeCount = 10
	// fullManifestBytes is the size from which a manifest is not merged again.
	fullManifestBytes = 1 << 20
)

// planMerge takes mergeCount manifests out of a list, if that many have the same number
// of digits in their count of files. So an entry is copied once for each power of ten.
// The manifests of other engines stay as they are: they have fields that entry lacks.
func planMerge(list []manifest, spec Spec) (merged, kept []manifest) {
	byDigits := map[int][]manifest{}
	for _, m := range list {
		if !m.hasPrefix(ownPrefix) || m.number("partition_spec_id") != int64(spec.ID) || m.number("manifest_length") >= fullManifestBytes {
			continue
		}
		digits := len(strconv.FormatInt(m.liveFiles(), 10))
		if byDigits[digits] = append(byDigits[digits], m); len(byDigits[digits]) == mergeCount {
			merged = byDigits[digits]
			break
		}
	}
	return merged, slices.DeleteFunc(list, func(m manifest) bool {
		return slices.ContainsFunc(merged, func(other manifest) bool { return other.location() == m.location() })
	})
}
