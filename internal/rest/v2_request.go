package rest

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/twmb/franz-go/pkg/kgo"
)

// produceRequest is a request of v2 with all its buffers. This is the hot path: requests
// are reused, and are parsed without reflection into slices of their body.
type produceRequest struct {
	keySchema, valueSchema schemaV2
	items                  []recordV2
	records                []*kgo.Record // of items

	decoder                 jsontext.Decoder
	body, decoded, response []byte
}

type schemaV2 struct {
	id   int32
	text string
}

// recordV2 has JSON as key and value until it is encoded.
type recordV2 struct {
	kgo.Record
	wanted *int32 // partition
}

var produceRequests = sync.Pool{New: func() any { return new(produceRequest) }}

func (req *produceRequest) release() {
	if cap(req.body) <= maxBodyBytes {
		clear(req.items)
		req.keySchema, req.valueSchema, req.items, req.records = schemaV2{}, schemaV2{}, req.items[:0], req.records[:0]
		produceRequests.Put(req)
	}
}

var (
	requestFields = []string{"key_schema", "key_schema_id", "value_schema", "value_schema_id", "records"}
	recordFields  = []string{"key", "value", "partition"}
)

func (req *produceRequest) parse() error {
	d := &req.decoder
	d.Reset(bytes.NewBuffer(req.body), jsontext.AllowDuplicateNames(true)) // inside keys and values
	targets := []any{&req.keySchema.text, &req.keySchema.id, &req.valueSchema.text, &req.valueSchema.id}
	err := eachField(d, requestFields, func(i int) error {
		if i < len(targets) {
			return json.UnmarshalDecode(d, targets[i], quotedNumbers)
		}
		return eachItem(d, req.parseRecord)
	})
	if err != nil {
		return jsonError(err)
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return badRequest.errorf("more text follows the JSON of the request")
	}
	return nil
}

func (req *produceRequest) parseRecord() error {
	req.items = append(req.items, recordV2{})
	d, r := &req.decoder, &req.items[len(req.items)-1]
	targets := []*[]byte{&r.Key, &r.Value}
	return eachField(d, recordFields, func(i int) error {
		if i == len(targets) {
			return json.UnmarshalDecode(d, &r.wanted, quotedNumbers)
		}
		text, err := d.ReadValue()
		end := int(d.InputOffset())
		*targets[i] = req.body[end-len(text) : end : end]
		return err
	})
}

// eachField reads an object that has no other fields than names, and none twice. value
// reads the value of a field.
func eachField(d *jsontext.Decoder, names []string, value func(index int) error) error {
	if err := expectToken(d, '{', "an object"); err != nil {
		return err
	}
	for seen := 0; d.PeekKind() != '}'; {
		quoted, err := d.ReadValue()
		if err != nil {
			return err
		}
		name := unquote(quoted)
		i := slices.IndexFunc(names, func(known string) bool { return known == string(name) })
		switch {
		case i < 0:
			return invalid.errorf("%s: unknown field; there are %v", place(d.StackPointer()), names)
		case seen&(1<<i) != 0:
			return badRequest.errorf("%s is given twice", place(d.StackPointer()))
		}
		seen |= 1 << i
		if err := value(i); err != nil {
			return err
		}
	}
	_, err := d.ReadToken()
	return err
}
