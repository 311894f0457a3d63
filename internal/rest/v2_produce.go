package rest

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/twmb/franz-go/pkg/kgo"
)

type produceRequest struct {
	KeySchema     string         `json:"key_schema"`
	KeySchemaID   int32          `json:"key_schema_id"`
	ValueSchema   string         `json:"value_schema"`
	ValueSchemaID int32          `json:"value_schema_id"`
	Records       list[recordV2] `json:"records"`
}

type recordV2 struct {
	Key       jsontext.Value `json:"key"`
	Value     jsontext.Value `json:"value"`
	Partition *int32         `json:"partition"`
}

// produceV2 checks all records before it writes one.
func produceV2(c *call) (any, error) {
	f := embeddedFormat(c.r.Header.Get("Content-Type"))
	if f == "" {
		return nil, unsupportedMedia.errorf("the Content-Type must name the format of the records, such as %s or %s", asJSON.mediaType(), asBinary.mediaType())
	}
	req, err := c.readProduceRequest()
	if err != nil {
		return nil, err
	}
	key, err := c.encodingV2("key", f, req.KeySchemaID, req.KeySchema)
	if err != nil {
		return nil, err
	}
	value, err := c.encodingV2("value", f, req.ValueSchemaID, req.ValueSchema)
	if err != nil {
		return nil, err
	}
	records, err := c.encodeRecords(req.Records, key, value)
	if err != nil {
		return nil, err
	}
	p, err := c.partitioner()
	if err != nil {
		return nil, err
	}
	for i, r := range records {
		if err := p.place(r, req.Records[i].Partition); err != nil {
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
	return produceResponse(records, failed, key, value), nil
}

func (c *call) readProduceRequest() (req produceRequest, _ error) {
	body, err := c.body(maxProduceBytes)
	if err != nil {
		return req, err
	}
	if err := unmarshal(body, &req); err != nil {
		return req, err
	}
	if len(req.Records) == 0 {
		return req, invalid.errorf(`the request has no records: send {"records": [{"value": …}]}`)
	}
	if text := c.r.PathValue("partition"); text != "" {
		number, err := parsePartition(text)
		if err != nil {
			return req, err
		}
		for i, r := range req.Records {
			if *cmp.Or(r.Partition, &number) != number {
				return req, invalid.errorf("records[%d].partition differs from the partition of the path", i)
			}
			req.Records[i].Partition = &number
		}
	}
	return req, c.reserve(len(req.Records) * recordOverhead)
}

func (c *call) encodingV2(part string, f dataFormat, id int32, text string) (encoding, error) {
	e := encoding{part: part, format: f, schemaID: int(id), subject: c.r.PathValue("topic") + "-" + part}
	if id == 0 && text == "" {
		return e, nil
	}
	if !f.hasSchema() {
		return e, invalid.errorf("the format %s has no %s_schema: use a Content-Type such as %s", f, part, asAvro.mediaType())
	}
	if err := c.findSchema(&e, text); err != nil {
		return e, fmt.Errorf("%s_schema: %w", part, err)
	}
	return e, nil
}

func (c *call) encodeRecords(in []recordV2, key, value encoding) (records []*kgo.Record, err error) {
	records, all := make([]*kgo.Record, len(in)), make([]kgo.Record, len(in))
	for i, r := range in {
		records[i] = &all[i]
		if all[i].Key, err = c.encode(key, r.Key); err != nil {
			return nil, fmt.Errorf("records[%d].key: %w", i, err)
		}
		if all[i].Value, err = c.encode(value, r.Value); err != nil {
			return nil, fmt.Errorf("records[%d].value: %w", i, err)
		}
	}
	return records, nil
}

// The error codes of single records.
const (
	recordRefused   = 1
	recordRetriable = 2
)

// produceResponse is written by hand, because it has an entry for each record.
func produceResponse(records []*kgo.Record, failed map[*kgo.Record]error, key, value encoding) []byte {
	out := append(make([]byte, 0, 80+72*len(records)), `{"offsets":[`...)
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
