package client

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/textfile"
	"ottla/internal/timetext"
)

var envelopeFields = []string{
	"key", "payload", "value", "headers", "ts", "timestamp",
	"topic", "partition", "offset", "tstype", "broker", // where the record was; not used
	"masked", "key_base64", "value_base64", "key_decoder", "value_decoder", "transaction", // the console
	"headers_base64", "others", "open_transaction", // --format json of consume and get
	"key_error", "payload_error", "key_schema_id", "value_schema_id", // kcat -s
	"value_size", // rpk --meta-only
}

// NotUTF8Warning is for input that may be binary data, or text in a code page.
const NotUTF8Warning = "bytes that are not UTF-8 are sent as they are. If they are text, perhaps Latin-1 or Windows-1252, save it as UTF-8"

// EnvelopeParser reads records from the JSON of consume -J, kcat -J, the console's download
// and rpk topic consume. docs/input.md has the formats.
type EnvelopeParser struct {
	// MissingValue is what a record without a value gets: "null" or "empty". Otherwise it is refused.
	MissingValue string
	// Now drops the timestamps.
	Now bool
	// EncodesKey and EncodesValue mean that a schema is applied next. It needs the JSON of a
	// download, not the bytes beside it.
	EncodesKey, EncodesValue bool
	// Warn is told of a record that may not be what its author meant.
	Warn func(line int, text string)
}

// envelopeFormat tells how keys and values are to be read.
type envelopeFormat int

const (
	plainEnvelope envelopeFormat = iota // written by hand
	kcatEnvelope
	rpkEnvelope
	download
	// olderDownload does not say what is masked, and has no exact bytes.
	olderDownload
)

func formatOf(o textfile.Object) envelopeFormat {
	switch timestamp := o.Field("timestamp"); {
	case !o.Field("payload").Missing():
		return kcatEnvelope
	case o.Field("masked").IsSet():
		return download
	case timestamp.IsString():
		return olderDownload
	case timestamp.IsSet() && o.Field("offset").IsSet():
		return rpkEnvelope
	}
	return plainEnvelope
}

// Parse returns the key, value, headers and timestamp of an envelope.
func (p *EnvelopeParser) Parse(v textfile.Value) (*kgo.Record, error) {
	o, err := v.Object(envelopeFields...)
	if err != nil {
		return nil, explainEnvelope(v, err)
	}
	format := formatOf(o)
	value, errValue := eitherField(o, "payload", "value")
	timestamp, errTime := eitherField(o, "ts", "timestamp")
	if err := cmp.Or(errValue, errTime, checkOrigin(o), checkComplete(o, format), p.checkUnicode(o, format)); err != nil {
		return nil, err
	}
	r := &kgo.Record{}
	if r.Key, err = p.decoded(format, o.Field("key"), o.Field("key_base64"), o.Field("key_decoder"), p.EncodesKey); err != nil {
		return nil, err
	}
	switch exact := o.Field("value_base64"); {
	case !value.Missing() || !exact.Missing():
		r.Value, err = p.decoded(format, value, exact, o.Field("value_decoder"), p.EncodesValue)
	case p.MissingValue == "empty":
		r.Value = []byte{}
	case p.MissingValue != "null":
		err = v.Errorf(`the record has no "payload" or "value". For a tombstone, write "payload":null. For the output of rpk, give --missing-value null or empty`)
	}
	if err != nil {
		return nil, err
	}
	if exact := o.Field("headers_base64"); exact.IsSet() {
		r.Headers, err = p.exactHeaders(o.Field("headers"), exact)
	} else {
		r.Headers, err = p.headers(format, o.Field("headers"), p.text)
	}
	if err != nil {
		return nil, err
	}
	if o.Field("transaction").IsSet() {
		p.Warn(v.Line, "records of aborted or pending transactions are written as committed. To leave them out, pipe the input through jq 'select(.transaction == null)'")
	}
	if timestamp.IsSet() && !p.Now {
		r.Timestamp, err = parseTimestamp(timestamp)
	}
	return r, err
}

// checkUnicode allows bytes that are not UTF-8 only in kcat's format, which has binary data so.
// A record without an offset was not consumed, so its bytes are more likely text in a code page.
func (p *EnvelopeParser) checkUnicode(o textfile.Object, format envelopeFormat) error {
	switch {
	case utf8.Valid(o.Raw):
	case format != kcatEnvelope:
		return o.Errorf(`%w; if it is binary data, give it in "key_base64" or "value_base64"`, textfile.ErrNotUTF8)
	case o.Field("offset").Missing():
		p.Warn(o.Line, NotUTF8Warning)
	}
	return nil
}

// explainEnvelope adds the remedy for JSON that is no envelope at all.
func explainEnvelope(v textfile.Value, err error) error {
	var unknown *textfile.UnknownError
	var has struct{ Payload, Value json.RawMessage }
	switch {
	case !v.IsObject():
		return fmt.Errorf("%w. -J reads a sequence of objects. To split an array into objects, pipe it through jq '.[]'", err)
	case errors.As(err, &unknown) && unknown.Nearest == "" && json.Unmarshal(v.Raw, &has) == nil && has.Payload == nil && has.Value == nil:
		return v.Errorf(`the record has an unknown field %.100q, and no "payload". To send each line as a value, leave out -J`, unknown.Name)
	}
	return err
}

// eitherField returns a field that has two names.
func eitherField(o textfile.Object, name, other string) (textfile.Value, error) {
	switch a, b := o.Field(name), o.Field(other); {
	case b.Missing():
		return a, nil
	case a.Missing():
		return b, nil
	}
	return textfile.Value{}, o.Errorf("give either %q or %q", name, other)
}

func checkOrigin(o textfile.Object) (err error) {
	for _, name := range []string{"partition", "offset", "broker"} {
		if v := o.Field(name); err == nil && v.IsSet() {
			_, err = v.Int(64)
		}
	}
	for _, name := range []string{"topic", "tstype"} {
		if v := o.Field(name); err == nil && v.IsSet() {
			_, err = v.Text()
		}
	}
	return err
}

// checkComplete refuses an envelope that lacks a part of its record.
func checkComplete(o textfile.Object, format envelopeFormat) error {
	if v := o.Field("masked"); !v.Missing() {
		if masked, err := v.Bool(); masked || err != nil {
			return cmp.Or(err, o.Errorf("the console has masked this record; read it with consume -J"))
		}
	}
	switch {
	case o.Field("key_error").IsSet(), o.Field("payload_error").IsSet():
		return o.Errorf("kcat could not decode this record; read it without -s")
	case o.Field("value_size").IsSet():
		return o.Errorf("the record has a value_size instead of its value; read it without --meta-only")
	case format == olderDownload && bytes.Contains(o.Raw, []byte(`"***"`)):
		return o.Errorf(`the console may have masked "***"; download the records again, or add "masked":false`)
	case format == rpkEnvelope && bytes.Contains(bytes.ReplaceAll(o.Raw, []byte(`\\`), nil), []byte(`\ufffd`)):
		return o.Errorf(`rpk has replaced binary data by \ufffd; read the record with consume -J`)
	}
	return nil
}

// parseTimestamp takes every number as milliseconds, because consume prints a record's timestamp so, whatever it is.
func parseTimestamp(v textfile.Value) (t time.Time, _ error) {
	ms, notNumber := v.Int(64)
	text, _ := v.Text() // what is no text is no date
	t, _, isDate := timetext.ParseDate(string(text))
	if notNumber == nil {
		t = time.UnixMilli(ms)
	} else if !isDate {
		return t, v.Errorf("expected milliseconds since 1970 or a time such as \"2026-01-31T12:00:00Z\", found %.40s", v.Raw)
	}
	if err := CheckTimestamp(t); err != nil {
		return t, v.Errorf("%v", err)
	}
	return t, nil
}

// CheckTimestamp refuses a timestamp that the client would garble: it counts nanoseconds in 64 bits.
func CheckTimestamp(t time.Time) error {
	if t.Before(time.Unix(0, math.MinInt64)) || t.After(time.Unix(0, math.MaxInt64)) {
		return fmt.Errorf("the timestamp %d is not between the years 1678 and 2262; give milliseconds, or --now", t.UnixMilli())
	}
	return nil
}

// headers reads [name, value, …], or objects with a name or key and a value.
func (p *EnvelopeParser) headers(format envelopeFormat, v textfile.Value, text func(textfile.Value) ([]byte, error)) (headers []kgo.RecordHeader, _ error) {
	if !v.IsSet() {
		return nil, nil
	}
	entries, err := v.Array()
	for err == nil && len(entries) > 0 {
		var name, value []byte
		switch {
		case entries[0].IsObject():
			name, value, err = p.header(format, entries[0])
			entries = entries[1:]
		case len(entries) == 1:
			err = entries[0].Errorf("a name without a value")
		default:
			if name, err = text(entries[0]); err == nil && !entries[1].IsNull() {
				value, err = text(entries[1])
			}
			entries = entries[2:]
		}
		headers = append(headers, kgo.RecordHeader{Key: string(name), Value: value})
	}
	return headers, err
}

func (p *EnvelopeParser) header(format envelopeFormat, v textfile.Value) (name, value []byte, _ error) {
	o, err := v.Object("name", "key", "value", "name_base64", "value_base64")
	if err != nil {
		return nil, nil, err
	}
	named, err := eitherField(o, "name", "key")
	switch {
	case err != nil:
	case o.Field("value").Missing() && o.Field("value_base64").Missing():
		err = v.Errorf(`no "value"`)
	case o.Field("name_base64").Missing():
		name, err = named.Text()
	default:
		name, err = parseBase64(o.Field("name_base64"))
	}
	if err == nil {
		value, err = p.data(format, o.Field("value"), o.Field("value_base64"), false)
	}
	return name, value, err
}

// decoded is data for what the console may have shown with a chosen decoder. That form
// cannot be compared with the exact bytes.
func (p *EnvelopeParser) decoded(format envelopeFormat, shown, exact, decoder textfile.Value, encodes bool) ([]byte, error) {
	if decoder.Missing() || exact.Missing() || encodes {
		return p.data(format, shown, exact, encodes)
	}
	p.Warn(exact.Line, "the original bytes in *_base64 are written, instead of their decoded form")
	return parseBase64(exact)
}

// data returns the bytes of a key or value. JSON other than a string stands for its own text.
func (p *EnvelopeParser) data(format envelopeFormat, shown, exact textfile.Value, encodes bool) ([]byte, error) {
	switch {
	case format == kcatEnvelope && exact.IsSet():
		return exactBytes(shown, exact)
	case format == kcatEnvelope && shown.IsString():
		return p.text(shown)
	case format == kcatEnvelope && !shown.IsSet():
		return nil, nil
	case !exact.Missing() && encodes && !shown.Missing():
		return shown.Raw, nil
	case !exact.Missing():
		return p.exactData(shown, exact)
	case format == olderDownload && shown.IsSet() && !shown.IsString() && !encodes:
		p.Warn(shown.Line, `this download is from an older release, and lacks the exact bytes. JSON is written without spaces or schema, and {"hex":…} as binary data`)
	case format != download && shown.IsSet() && !shown.IsString():
		return shown.Raw, nil
	}
	return DownloadedBytes(shown)
}

// exactData does not drop an edit of the shown data in silence.
func (p *EnvelopeParser) exactData(shown, exact textfile.Value) ([]byte, error) {
	data, err := parseBase64(exact)
	switch {
	case err != nil || shown.Missing():
	case !json.Valid(data):
		p.Warn(shown.Line, "the original bytes in *_base64 are written. To write edited JSON instead, give --schema or --key-schema")
	case !SameJSON(data, shown.Raw):
		err = exact.Errorf("differs from the JSON beside it; remove one of the two")
	}
	return data, err
}

func parseBase64(v textfile.Value) ([]byte, error) {
	text, err := v.Text()
	if err != nil {
		return nil, err
	}
	data, err := base64.StdEncoding.DecodeString(string(text))
	if err != nil {
		return nil, v.Errorf("%w", err)
	}
	return data, nil
}

// DownloadedBytes returns what a key or value of a download stands for, unless its exact bytes
// are beside it: null, a text, binary data as {"hex":…}, or JSON without spaces.
func DownloadedBytes(v textfile.Value) ([]byte, error) {
	switch {
	case !v.IsSet():
		return nil, nil
	case v.IsString():
		return v.Text()
	}
	var compact bytes.Buffer
	err := json.Compact(&compact, v.Raw)
	if digits, ok := bytes.CutPrefix(compact.Bytes(), []byte(`{"hex":"`)); ok {
		data, bad := hex.AppendDecode(nil, bytes.TrimSuffix(digits, []byte(`"}`)))
		if bad == nil && (!utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0) { // the console shows no text so
			return data, nil
		}
	}
	return compact.Bytes(), err
}

// SameJSON reports whether two texts are JSON of the same value.
func SameJSON(a, b []byte) bool {
	var trees [2]any
	for i, text := range [][]byte{a, b} {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		if !json.Valid(text) || decoder.Decode(&trees[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(trees[0], trees[1])
}
