package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/textfile"
)

// ndjsonFile has a downloadLine for each record.
type ndjsonFile struct {
	out     io.Writer
	decoder *decoder
}

func (ndjsonFile) plan(context.Context, *kgo.Record, fetch.Outcome) (bool, error) { return true, nil }

func (f ndjsonFile) write(ctx context.Context, r *kgo.Record, outcome fetch.Outcome) error {
	m := f.decoder.message(ctx, r)
	m.Outcome = outcome
	return f.decoder.writeLine(f.out, r, m)
}

func (ndjsonFile) close() error { return nil }

// downloadLine is a record in NDJSON, which produce -J reads back. A field *_base64 is there
// if the shown form stands for other bytes than the record has.
type downloadLine struct {
	Partition  int32            `json:"partition"`
	Offset     int64            `json:"offset"`
	Time       time.Time        `json:"timestamp"`
	Key        json.RawMessage  `json:"key"`
	Value      json.RawMessage  `json:"value"`
	Headers    []downloadHeader `json:"headers"`
	ExactKey   []byte           `json:"key_base64,omitzero"`
	ExactValue []byte           `json:"value_base64,omitzero"`
	// The chosen decoders, or why they do not fit.
	KeyDecoder   string `json:"key_decoder,omitempty"`
	ValueDecoder string `json:"value_decoder,omitempty"`
	// Masked means that the line lacks a part of the record.
	Masked  bool          `json:"masked"`
	Outcome fetch.Outcome `json:"transaction,omitempty"`

	masking bool
	err     error
}

type downloadHeader struct {
	Name       string          `json:"name"`
	Value      json.RawMessage `json:"value"`
	ExactName  []byte          `json:"name_base64,omitzero"`
	ExactValue []byte          `json:"value_base64,omitzero"`
}

// writeLine writes a record, whose message is m, as a line of a download.
func (d *decoder) writeLine(w io.Writer, r *kgo.Record, m *message) error {
	l := &downloadLine{Partition: m.Partition, Offset: m.Offset, Time: m.Time, Headers: make([]downloadHeader, len(m.Headers)), masking: len(d.masked) > 0}
	l.Key, l.ExactKey = l.forms(m.Key, r.Key)
	l.Value, l.ExactValue = l.forms(m.Value, r.Value)
	l.Outcome = m.Outcome
	l.KeyDecoder, l.ValueDecoder = m.decoderNotes()
	for i, from := range r.Headers {
		h := &l.Headers[i]
		h.Value, h.ExactValue = l.forms(m.Headers[i].Value, from.Value)
		if h.Name = from.Key; !utf8.ValidString(h.Name) {
			h.ExactName = []byte(h.Name)
		}
	}
	if l.err != nil {
		return l.err
	}
	return json.NewEncoder(w).Encode(l)
}

func (m *message) decoderNotes() (key, value string) {
	return cmp.Or(m.Key.Misfit, m.decoders.key), cmp.Or(m.Value.Misfit, m.decoders.value)
}

// forms returns how data is shown, and its bytes if they are needed. With masking, bytes are
// withheld unless they are the shown JSON in another spelling: others may hold what the
// decoder has passed over, such as an unknown field or one that is given twice.
func (l *downloadLine) forms(d datum, data []byte) (shown, exact []byte) {
	shown, err := json.Marshal(d)
	l.err = cmp.Or(l.err, err)
	switch read, err := client.DownloadedBytes(textfile.Value{Raw: shown}); {
	case err == nil && bytes.Equal(read, data) && (read == nil) == (data == nil):
		return shown, nil
	case !l.masking, len(data) <= maxParsed && client.SameJSON(data, shown) && countTokens(data) == countTokens(shown):
		return shown, data
	}
	l.Masked = true
	return shown, nil
}

func countTokens(text []byte) int {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	for n := 0; ; n++ {
		if _, err := decoder.Token(); err != nil {
			return n
		}
	}
}
