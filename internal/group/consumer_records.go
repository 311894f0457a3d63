package group

import (
	"ottla/internal/coordinator"
	"ottla/internal/recordschema"
)

// recordVersion is the value version of all consumer group records.
const recordVersion = 0

// recordKey is implemented by the generated key types.
type recordKey interface {
	Append(dst []byte) []byte
	Parse(src []byte) error
}

// newRecord writes a record of a consumer group; a nil value is a tombstone.
func newRecord(key recordKey, value recordschema.Value) coordinator.Record {
	r := coordinator.Record{Key: key.Append(nil)}
	if value != nil {
		r.Value = recordschema.AppendVersioned(nil, value, recordVersion)
	}
	return r
}

// parseRecord parses a record's key and value and reports whether it is a tombstone. A
// tombstone leaves value unchanged. Errors wrap recordschema.ErrMalformed.
func parseRecord(r coordinator.Record, key recordKey, value recordschema.Value) (tombstone bool, err error) {
	if err := key.Parse(r.Key); err != nil {
		return false, err
	}
	if r.Value == nil {
		return true, nil
	}
	return false, recordschema.ParseVersioned(r.Value, value)
}
