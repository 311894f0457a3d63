package rest

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// produceV2 checks all records before it writes one.
func produceV2(c *call) (any, error) {
	f := embeddedFormat(c.r.Header.Get("Content-Type"))
	if f == "" {
		return nil, unsupportedMedia.errorf("the Content-Type must name the format of the records, such as %s or %s", asJSON.mediaType(), asBinary.mediaType())
	}
	req := produceRequests.Get().(*produceRequest)
	c.atEnd(req.release)
	if err := c.readProduceRequest(req); err != nil {
		return nil, err
	}
	key, err := c.encodingV2("key", f, req.keySchema)
	if err != nil {
		return nil, err
	}
	value, err := c.encodingV2("value", f, req.valueSchema)
	if err != nil {
		return nil, err
	}
	records, err := c.encodeRecords(req, key, value)
	if err != nil {
		return nil, err
	}
	p, err := c.partitioner()
	if err != nil {
		return nil, err
	}
	for i, r := range records {
		if err := p.place(r, req.items[i].wanted); err != nil {
			return nil, fmt.Errorf("records[%d]: %w", i, err)
		}
	}
	failed, cause, err := c.produce(p.topic, records)
	if err != nil {
		return nil, err
	}
	if len(failed) == len(records) {
		return nil, fmt.Errorf("records[%d]: %w", slices.Index(records, cause), failed[cause])
	}
	req.response = appendOffsets(req.response[:0], records, failed, key, value)
	return req.response, nil
}

func (c *call) readProduceRequest(req *produceRequest) (err error) {
	if req.body, err = c.body(req.body, maxProduceBytes); err != nil {
		return err
	}
	if err := req.parse(); err != nil {
		return err
	}
	if len(req.items) == 0 {
		return invalid.errorf(`the request has no records: send {"records": [{"value": …}]}`)
	}
	if text := c.r.PathValue("partition"); text != "" {
		number, err := parsePartition(text)
		if err != nil {
			return err
		}
		for i, r := range req.items {
			if *cmp.Or(r.wanted, &number) != number {
				return invalid.errorf("records[%d].partition differs from the partition of the path", i)
			}
			req.items[i].wanted = &number
		}
	}
	return c.reserve(len(req.items) * recordOverhead)
}

func (c *call) encodingV2(part string, f dataFormat, schema schemaV2) (encoding, error) {
	e := encoding{part: part, format: f, schemaID: int(schema.id), subject: c.r.PathValue("topic") + "-" + part}
	if schema == (schemaV2{}) {
		return e, nil
	}
	if !f.hasSchema() {
		return e, invalid.errorf("the format %s has no %s_schema: use a Content-Type such as %s", f, part, asAvro.mediaType())
	}
	if err := c.findSchema(&e, schema.text); err != nil {
		return e, fmt.Errorf("%s_schema: %w", part, err)
	}
	return e, nil
}

func (c *call) encodeRecords(req *produceRequest, key, value encoding) (_ []*kgo.Record, err error) {
	if value.format == asBinary {
		req.decoded = slices.Grow(req.decoded, len(req.body))
		c.spare = req.decoded
	}
	for i := range req.items {
		r := &req.items[i].Record
		if r.Key, err = c.encode(key, r.Key); err != nil {
			return nil, fmt.Errorf("records[%d].key: %w", i, err)
		}
		if r.Value, err = c.encode(value, r.Value); err != nil {
			return nil, fmt.Errorf("records[%d].value: %w", i, err)
		}
		req.records = append(req.records, r)
	}
	return req.records, nil
}

// The error codes of single records.
const (
	recordRefused   = 1
	recordRetriable = 2
)

// appendOffsets writes the response by hand, because it has an entry for each record.
func appendOffsets(out []byte, records []*kgo.Record, failed map[*kgo.Record]error, key, value encoding) []byte {
	out = append(out, `{"offsets":[`...)
	for _, r := range records {
		if err := failed[r]; err != nil {
			entry := object{"partition": nil, "offset": nil, "error_code": recordRefused, "error": err.Error()}
			if codeOf(err) == retriable {
				entry["error_code"] = recordRetriable
			}
			out = append(appendJSON(out, entry), ',')
			continue
		}
		out = appendInt(out, `{"partition":`, int64(r.Partition))
		out = appendInt(out, `,"offset":`, r.Offset)
		out = append(out, `,"error_code":null,"error":null},`...)
	}
	out[len(out)-1] = ']'
	for _, e := range []encoding{key, value} {
		if name := `,"` + e.part + `_schema_id":`; e.schemaID == 0 {
			out = append(out, name+"null"...)
		} else {
			out = appendInt(out, name, int64(e.schemaID))
		}
	}
	return append(out, '}')
}
