package rows

import (
	"hash/crc32"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/schemaregistry/column"
)

// The places of the columns with which each Layout begins.
const (
	partitionColumn = iota
	offsetColumn
	leaderEpochColumn
	timestampColumn
	keyColumn
	keyRawColumn
	headersColumn
	schemaIDColumn
	tombstoneColumn
	checksumColumn
	jsonColumn
	textColumn
	rawColumn
	errorColumn
	kafkaColumns
)

const (
	// TimestampName is the column with the record's timestamp.
	TimestampName = kafkaPrefix + "timestamp"

	kafkaPrefix   = "_kafka_"
	kafkaIdentity = "kafka:"
	// maxTimestampMs is the end of the year 9999. One later time makes Python refuse its whole column.
	maxTimestampMs = 253402300799999
)

// KafkaColumns returns a Struct of the columns that each row has.
func KafkaColumns() *column.Field {
	header := column.Of(column.Struct,
		column.Of(column.String).Named("key"), column.Of(column.String).Named("value"), column.Of(column.Binary).Named("raw"))
	fields := []*column.Field{
		partitionColumn:   {Name: "partition", Kind: column.Int},
		offsetColumn:      {Name: "offset", Kind: column.Long},
		leaderEpochColumn: {Name: "leader_epoch", Kind: column.Int},
		timestampColumn:   {Name: "timestamp", Kind: column.TimestampTZ},
		keyColumn:         {Name: "key", Kind: column.String},
		keyRawColumn:      {Name: "key_raw", Kind: column.Binary},
		headersColumn:     column.ListOf(header).Named("headers"),
		schemaIDColumn:    {Name: "schema_id", Kind: column.Int},
		tombstoneColumn:   {Name: "tombstone", Kind: column.Boolean},
		checksumColumn:    {Name: "checksum", Kind: column.Int},
		jsonColumn:        {Name: "json", Kind: column.JSON},
		textColumn:        {Name: "text", Kind: column.String},
		rawColumn:         {Name: "raw", Kind: column.Binary},
		errorColumn:       {Name: "error", Kind: column.String},
	}
	for _, f := range fields {
		f.Name, f.Identities = kafkaPrefix+f.Name, []string{kafkaIdentity + f.Name}
	}
	return column.Of(column.Struct, fields...)
}

func isKafkaColumn(f *column.Field) bool {
	return slices.ContainsFunc(f.Identities, func(id string) bool { return strings.HasPrefix(id, kafkaIdentity) })
}

// FieldIDs are those of some columns _kafka_* in a table. One that the table lacks is 0.
type FieldIDs struct{ Partition, Offset, Timestamp, Checksum int }

// FieldIDsOf finds the columns under any name.
func FieldIDsOf(root *column.Field) FieldIDs {
	kafka := KafkaColumns().Fields
	id := func(place int) int {
		for _, f := range root.Fields {
			sameKind := f.Kind == kafka[place].Kind || f.Kind == column.Long && kafka[place].Kind == column.Int
			if sameKind && slices.Contains(f.Identities, kafka[place].Identities[0]) {
				return f.ID
			}
		}
		return 0
	}
	return FieldIDs{id(partitionColumn), id(offsetColumn), id(timestampColumn), id(checksumColumn)}
}

// Checksum is the CRC-32 of key and value, begun with the low bits of the timestamp.
func Checksum(r *kgo.Record) uint32 {
	sum := crc32.Update(uint32(r.Timestamp.UnixMilli()), crc32.IEEETable, r.Key)
	return crc32.Update(sum, crc32.IEEETable, r.Value)
}

// setEnvelope sets the columns that need no schema.
func (d *Decoder) setEnvelope(values []column.Value, r *kgo.Record) {
	values[partitionColumn] = column.IntValue(int64(r.Partition))
	values[offsetColumn] = column.IntValue(r.Offset)
	values[leaderEpochColumn] = column.IntValue(int64(r.LeaderEpoch))
	values[tombstoneColumn] = column.BoolValue(r.Value == nil)
	values[checksumColumn] = column.IntValue(int64(int32(Checksum(r))))
	if ms := r.Timestamp.UnixMilli(); ms >= 0 && ms <= maxTimestampMs {
		values[timestampColumn] = column.IntValue(1000 * ms)
	}
	headers := d.arena.Values(len(r.Headers))
	for i, h := range r.Headers {
		name := column.TextValue(strings.ToValidUTF8(h.Key, "\uFFFD"))
		text, raw := textOrRaw(h.Value)
		headers[i] = column.ItemsValue(append(d.arena.Values(3)[:0], name, text, raw))
	}
	values[headersColumn] = column.ItemsValue(headers)
}
