package client

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/textfile"
)

// AppendValidEnvelope is AppendEnvelope as valid JSON. Data that is not UTF-8 is shown with
// U+FFFD, and has its bytes in key_base64, value_base64 or headers_base64.
//
// Rejected: only the bytes. To jq, a record without a payload is a tombstone.
func AppendValidEnvelope(b []byte, r *kgo.Record, broker int32) []byte {
	shown := *r
	shown.Key, shown.Value = asUTF8(r.Key), asUTF8(r.Value)
	binaryHeaders := slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool {
		return !utf8.ValidString(h.Key) || !utf8.Valid(h.Value)
	})
	if binaryHeaders {
		shown.Headers = headersAsUTF8(r.Headers)
	}
	b = bytes.TrimSuffix(AppendEnvelope(b, &shown, broker), []byte("}\n"))
	if binaryHeaders {
		var list [][]byte
		for _, h := range r.Headers {
			list = append(list, []byte(h.Key), h.Value)
		}
		encoded, _ := json.Marshal(list) // bytes can be encoded
		b = fmt.Appendf(b, `,"headers_base64":%s`, encoded)
	}
	if !bytes.Equal(shown.Key, r.Key) {
		b = fmt.Appendf(b, `,"key_base64":"%s"`, base64.StdEncoding.EncodeToString(r.Key))
	}
	if !bytes.Equal(shown.Value, r.Value) {
		b = fmt.Appendf(b, `,"value_base64":"%s"`, base64.StdEncoding.EncodeToString(r.Value))
	}
	return append(b, "}\n"...)
}

const replacementCharacter = "\uFFFD"

func asUTF8(data []byte) []byte {
	if utf8.Valid(data) {
		return data
	}
	return bytes.ToValidUTF8(data, []byte(replacementCharacter))
}

func headersAsUTF8(headers []kgo.RecordHeader) (shown []kgo.RecordHeader) {
	for _, h := range headers {
		shown = append(shown, kgo.RecordHeader{Key: string(asUTF8([]byte(h.Key))), Value: asUTF8(h.Value)})
	}
	return shown
}

const editedBesideBytes = "differs from the text beside it; remove one of the two"

// exactBytes reads a key or value of AppendValidEnvelope. It refuses to drop an edit of the text.
func exactBytes(shown, exact textfile.Value) ([]byte, error) {
	data, err := parseBase64(exact)
	if err != nil || shown.Missing() {
		return data, err
	}
	if text, err := shown.Text(); err != nil || !bytes.Equal(text, asUTF8(data)) {
		return nil, exact.Errorf(editedBesideBytes)
	}
	return data, nil
}

// exactHeaders is exactBytes for headers.
func (p *EnvelopeParser) exactHeaders(shown, exact textfile.Value) ([]kgo.RecordHeader, error) {
	headers, err := p.headers(plainEnvelope, exact, parseBase64)
	if err != nil || shown.Missing() {
		return headers, err
	}
	texts, err := p.headers(plainEnvelope, shown, textfile.Value.Text)
	if err == nil && !reflect.DeepEqual(texts, headersAsUTF8(headers)) {
		err = exact.Errorf(editedBesideBytes)
	}
	return headers, err
}

// text reads a string that has no exact bytes beside it.
func (p *EnvelopeParser) text(v textfile.Value) ([]byte, error) {
	text, err := v.Text()
	if bytes.Contains(text, []byte(replacementCharacter)) && utf8.Valid(text) {
		p.Warn(v.Line, "U+FFFD may have replaced binary data. Read the records again with consume --format json, and keep the *_base64 fields")
	}
	return text, err
}
