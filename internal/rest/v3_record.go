package rest

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/schemaregistry/format"
	"ottla/internal/timetext"
)

type recordV3 struct {
	ID        setting      `json:"id"` // in a batch
	Partition *int32       `json:"partition_id"`
	Headers   list[header] `json:"headers"`
	Key       dataV3       `json:"key"`
	Value     dataV3       `json:"value"`
	Timestamp *string      `json:"timestamp"`
}

type header struct {
	Name  *string `json:"name"`
	Value []byte  `json:"value"`
}

type dataV3 struct {
	typeV3
	Data jsontext.Value `json:"data"`
}

// typeV3 is how a record asks for an encoding.
type typeV3 struct {
	Type     string `json:"type"`
	Subject  string `json:"subject"`
	Strategy string `json:"subject_name_strategy"`
	ID       int32  `json:"schema_id"`
	Version  int32  `json:"schema_version"`
	Schema   string `json:"schema"`
	part     string
}

// delivery is a record on its way, or the reason why it failed.
type delivery struct {
	record     kgo.Record
	id         string
	partition  *int32
	key, value encoding
	err        error
}

// batchV3 collects records that are written together, and succeed or fail one by one.
type batchV3 struct {
	*call
	deliveries []*delivery
	encodings  map[typeV3]encoding
}

func (b *batchV3) add(text jsontext.Value) error {
	var in recordV3
	d := &delivery{err: unmarshal(text, &in)}
	if err := b.reserve(2*recordOverhead + 64*len(in.Headers)); err != nil {
		return err
	}
	if d.id, d.partition = string(in.ID), in.Partition; d.err == nil {
		d.err = b.fill(d, in)
	}
	if text.Kind() != '{' {
		d.err = invalid.errorf(`a record is an object such as {"value": {"type": "JSON", "data": 1}}`)
	}
	b.deliveries = append(b.deliveries, d)
	return nil
}

func (b *batchV3) fill(d *delivery, in recordV3) (err error) {
	for i, h := range in.Headers {
		if h.Name == nil {
			return invalid.errorf("headers[%d] has no name", i)
		}
		d.record.Headers = append(d.record.Headers, kgo.RecordHeader{Key: *h.Name, Value: h.Value})
	}
	if in.Timestamp != nil {
		at, _, ok := timetext.ParseDate(*in.Timestamp)
		if !ok {
			return invalid.errorf("the timestamp %.60q is not a time such as 2026-01-31T12:00:00Z", *in.Timestamp)
		}
		if d.record.Timestamp = at; at.Unix() < 0 || at.Year() > 2261 { // the client counts nanoseconds
			return invalid.errorf("the timestamp must be in the years 1970 to 2261")
		}
	}
	if d.key, d.record.Key, err = b.encodeData("key", in.Key); err != nil {
		return fmt.Errorf("key: %w", err)
	}
	if d.value, d.record.Value, err = b.encodeData("value", in.Value); err != nil {
		return fmt.Errorf("value: %w", err)
	}
	return nil
}

func (b *batchV3) encodeData(part string, in dataV3) (e encoding, data []byte, err error) {
	if in.part = part; isNull(in.Data) {
		return e, nil, nil
	}
	e, ok := b.encodings[in.typeV3]
	if !ok {
		if e, err = b.encodingV3(in.typeV3); err != nil {
			return e, nil, err
		}
		if b.encodings == nil {
			b.encodings = map[typeV3]encoding{}
		}
		b.encodings[in.typeV3] = e
	}
	data, err = b.encode(e, in.Data)
	return e, data, err
}

func (c *call) encodingV3(t typeV3) (e encoding, err error) {
	e = encoding{part: t.part, schemaID: int(t.ID), version: int(t.Version)}
	if t.Type != "" {
		if e.format, err = parseFormat(t.Type); err != nil {
			return e, err
		}
	}
	switch plain := t.Type != "" && !e.format.hasSchema(); {
	case plain && t != typeV3{Type: t.Type, part: t.part}:
		return e, invalid.errorf("the type %s has no schema or subject", t.Type)
	case plain:
		return e, nil
	case t.Schema != "" && t.Type == "":
		return e, invalid.errorf("a schema needs its type: AVRO, PROTOBUF or JSONSCHEMA")
	case t.Schema != "" && (t.ID != 0 || t.Version != 0), t.ID != 0 && t.Version != 0:
		return e, invalid.errorf("give only one of schema, schema_id and schema_version")
	}
	if e.subject, err = c.subjectV3(t, e.format); err != nil {
		return e, err
	}
	if err = c.findSchema(&e, t.Schema); err != nil && t == (typeV3{part: t.part}) {
		return e, fmt.Errorf("without a type such as JSON, data needs a schema: %w", err)
	}
	if err == nil && t.Schema != "" {
		var found sr.SubjectSchema
		found, err = c.kafka.registry.LookupSchema(c.ctx, e.subject, sr.Schema{Schema: t.Schema, Type: schemaTypes[e.format]})
		e.version = found.Version
	}
	return e, err
}

func (c *call) subjectV3(t typeV3, f dataFormat) (string, error) {
	prefix := c.r.PathValue("topic") + "-"
	switch {
	case t.Subject != "" || t.ID != 0:
		return t.Subject, nil
	case t.Strategy == "" || t.Strategy == "TOPIC_NAME":
		return prefix + t.part, nil
	case t.Strategy == "RECORD_NAME":
		prefix = ""
	case t.Strategy != "TOPIC_RECORD_NAME":
		return "", invalid.errorf("subject_name_strategy must be TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME")
	}
	schema, err := format.Parse(c.ctx, format.Type(schemaTypes[f].String()), format.Source{Text: t.Schema}, nil)
	if err != nil {
		return "", invalidSchema.errorf("%s needs a valid schema: %v", t.Strategy, err)
	}
	name := schema.Name([]byte{0}) // the index of the first message
	if name == "" {
		return "", invalidSchema.errorf("%s needs a schema with a name or title", t.Strategy)
	}
	return prefix + name, nil
}

// deliver writes the records that were added, and returns them all with their results.
func (b *batchV3) deliver() []*delivery {
	all := b.deliveries
	b.deliveries, b.encodings = nil, nil
	var records []*kgo.Record
	var p partitioner
	var err error
	for _, d := range all {
		if d.err == nil && p.byKey == nil && err == nil { // only a valid record creates the topic
			p, err = b.partitioner()
		}
		if d.err = cmp.Or(d.err, err); d.err != nil {
			continue
		}
		if d.err = p.place(&d.record, d.partition); d.err == nil {
			records = append(records, &d.record)
		}
	}
	if len(records) > 0 {
		failed, _, err := b.produce(p.topic, records)
		for _, d := range all {
			d.err = cmp.Or(d.err, err, failed[&d.record])
		}
	}
	return all
}

type deliveryReport struct {
	ID        string     `json:"id,omitzero"`
	Code      code       `json:"error_code"`
	Cluster   string     `json:"cluster_id"`
	Topic     string     `json:"topic_name"`
	Partition int32      `json:"partition_id"`
	Offset    int64      `json:"offset"`
	Timestamp time.Time  `json:"timestamp"`
	Key       dataReport `json:"key,omitzero"`
	Value     dataReport `json:"value,omitzero"`
}

type dataReport struct {
	Type    string `json:"type"`
	Subject string `json:"subject,omitzero"`
	ID      int    `json:"schema_id,omitzero"`
	Version int    `json:"schema_version,omitzero"`
	Size    int    `json:"size"`
}

func (d *delivery) report(cluster string) *deliveryReport {
	data := func(e encoding, data []byte) dataReport {
		return dataReport{strings.ToUpper(string(e.format)), e.subject, e.schemaID, e.version, len(data)}
	}
	r := &d.record
	return &deliveryReport{d.id, 200, cluster, r.Topic, r.Partition, r.Offset, r.Timestamp.UTC().Truncate(time.Millisecond), data(d.key, r.Key), data(d.value, r.Value)}
}
