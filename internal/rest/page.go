package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/schemaregistry/serde"
)

// page builds the JSON of the records in a response. The first record always fits.
type page struct {
	call                 *call
	key, value           dataFormat
	detailed             bool // with timestamp, headers and formats, which v2 does not have
	maxRecords, maxBytes int
	// remedy says how to get past a record that cannot be decoded. The position is after it.
	remedy func(*kgo.Record) string

	out            []byte
	records, bytes int
}

// item adds a record to an array.
func (p *page) item(r *kgo.Record) error {
	if p.records == 0 {
		return p.add("", r, "")
	}
	return p.add(",", r, "")
}

// add appends a record on one line between two texts, or nothing if it fails.
func (p *page) add(before string, r *kgo.Record, after string) error {
	size := len(r.Key) + len(r.Value)
	if p.records > 0 && (p.records >= p.maxRecords || p.bytes+size > p.maxBytes || len(p.out) > 2*maxFetchBytes) {
		return errFull
	}
	out, err := p.appendRecord(append(p.out, before...), r)
	if err == nil && len(out)-len(p.out) > maxBatchBytes*3/4 {
		err = fmt.Errorf("its JSON has %d bytes", len(out)-len(p.out))
	}
	if errors.Is(err, serde.ErrRegistry) && codeOf(err) == retriable {
		return err
	}
	if err != nil {
		return undecodable.errorf("the record at offset %d of partition %d of topic %s cannot be sent: %v. Read it in another format, or skip it: %s",
			r.Offset, r.Partition, r.Topic, err, p.remedy(r))
	}
	if err := p.call.reserve(len(out) - len(p.out) + recordOverhead); err != nil {
		return err
	}
	p.out, p.records, p.bytes = append(out, after...), p.records+1, p.bytes+size
	return nil
}

// settle returns the error of a read that the caller must see now. After some records it
// sees none: the next read starts at the cause.
func (p *page) settle(err error) error {
	if p.records > 0 || errors.Is(err, errFull) {
		return nil
	}
	return err
}

func (p *page) appendRecord(out []byte, r *kgo.Record) ([]byte, error) {
	out = appendString(append(out, `{"topic":`...), r.Topic)
	out, key, err := p.appendData(append(out, `,"key":`...), p.key, r, r.Key, (*serde.Codec).DecodeKey)
	if err != nil {
		return nil, fmt.Errorf("its key is not %s: %w", p.key, err)
	}
	out, value, err := p.appendData(append(out, `,"value":`...), p.value, r, r.Value, (*serde.Codec).DecodeValue)
	if err != nil {
		return nil, fmt.Errorf("its value is not %s: %w", p.value, err)
	}
	out = appendInt(out, `,"partition":`, int64(r.Partition))
	out = appendInt(out, `,"offset":`, r.Offset)
	if !p.detailed {
		return append(out, '}'), nil
	}
	out = append(appendInt(out, `,"timestamp":`, r.Timestamp.UnixMilli()), `,"headers":[`...)
	for _, h := range r.Headers {
		out = appendString(append(out, `{"name":`...), h.Key)
		out = append(appendBase64(append(out, `,"value":`...), h.Value), "},"...)
	}
	return fmt.Appendf(bytes.TrimSuffix(out, []byte(",")), `],"key_format":"%s","value_format":"%s"}`, key, value), nil
}

type decodeFunc func(*serde.Codec, context.Context, *kgo.Record) (serde.Decoded, error)

// appendData appends a key or value, and returns the format that it has used.
func (p *page) appendData(out []byte, f dataFormat, r *kgo.Record, data []byte, decode decodeFunc) ([]byte, dataFormat, error) {
	if data == nil {
		return append(out, "null"...), "null", nil
	}
	auto := f == asAuto
	if f.hasSchema() || auto && serde.MayHaveSchema(r) {
		switch decoded, err := p.decodeBySchema(r, data, decode); {
		case err == nil:
			return append(out, decoded.JSON...), schemaFormats[decoded.Type], nil
		case !auto, codeOf(err) == retriable:
			return nil, f, err
		}
	}
	if auto || f == asJSON {
		if out, err := jsontext.AppendFormat(out, data, jsontext.AllowDuplicateNames(true), jsontext.PreserveRawStrings(true)); err == nil {
			return out, asJSON, nil
		} else if !auto {
			return nil, f, cmp.Or(errors.Unwrap(err), err)
		}
	}
	if (f == asString || auto && bytes.IndexByte(data, 0) < 0) && utf8.Valid(data) {
		return appendString(out, data), asString, nil
	}
	if f == asString {
		return nil, f, errors.New("invalid UTF-8")
	}
	return appendBase64(out, data), asBinary, nil
}

func (p *page) decodeBySchema(r *kgo.Record, data []byte, decode decodeFunc) (serde.Decoded, error) {
	codec, err := p.call.kafka.schemas()
	if err != nil {
		return serde.Decoded{}, err
	}
	defer p.call.lockLarge(data)()
	return decode(codec, p.call.ctx, r)
}

func appendString[T string | []byte](out []byte, text T) []byte {
	out, _ = jsontext.AppendQuote(out, []byte(text)) // it replaces invalid UTF-8
	return out
}

func appendBase64(out, data []byte) []byte {
	if data == nil {
		return append(out, "null"...)
	}
	return append(base64.StdEncoding.AppendEncode(append(out, '"'), data), '"')
}
