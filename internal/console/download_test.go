package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/console/expression"
	"ottla/internal/fetch"
	"ottla/internal/testkit/race"
	"ottla/internal/textfile"
)

func downloadOf(t *testing.T, o Options, r *kgo.Record) []byte {
	t.Helper()
	var line bytes.Buffer
	d := newDecoder(nil, o)
	if err := d.writeLine(&line, r, d.message(t.Context(), r)); err != nil {
		t.Fatal(err)
	}
	return line.Bytes()
}

func readBack(line []byte) (*kgo.Record, error) {
	v, err := textfile.NewValues(bytes.NewReader(line), 1<<20).Next()
	if err != nil {
		return nil, err
	}
	return (&client.EnvelopeParser{Warn: func(int, string) {}}).Parse(v)
}

func randomData(random *rand.Rand) []byte {
	parts := []string{
		"null", "7", `"a"`, "***", " ", "\r\n", "\x00", "\xff\xfe", "\ufeff", "\ufffd", "ä😀\u2028", `\`, `\ud83d`, "[]",
		`{"hex":"ff"}`, `{"hex":"41"}`, `{"b": 1.0, "a": [1e999]}`, `{"a":"<\u00e4\ud83d>","a":"***"}`, `{"n":9007199254740993}`,
	}
	if random.IntN(8) == 0 {
		return nil
	}
	data := []byte{}
	for range random.IntN(4) {
		if data = append(data, parts[random.IntN(len(parts))]...); random.IntN(4) == 0 {
			data = append(data, byte(random.Uint32()))
		}
	}
	return data
}

// reencoded does to a line what jq does.
func reencoded(t *testing.T, line []byte) []byte {
	t.Helper()
	var tree any
	if err := json.Unmarshal(line, &tree); err != nil || !utf8.Valid(line) {
		t.Fatalf("%q is not JSON: %v", line, err)
	}
	line, _ = json.Marshal(tree)
	return line
}

// TestRoundTrips: produce -J reads back what consume -J and a download have of any record.
func TestRoundTrips(t *testing.T) {
	decoded := Options{Internal: func(r *kgo.Record) (key, value any) { // as a schema does
		if bytes.HasPrefix(r.Value, []byte{0}) {
			value = len(r.Value)
		}
		return nil, value
	}}
	for seed := range race.Less[uint64](2000, 200) {
		random := rand.New(rand.NewPCG(seed, 0))
		r := &kgo.Record{Key: randomData(random), Value: randomData(random), Timestamp: time.UnixMilli(random.Int64N(1<<random.IntN(43)) - 1).UTC()}
		for range random.IntN(3) {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(randomData(random)), Value: randomData(random)})
		}
		lines := [][]byte{client.AppendEnvelope(nil, r, 1), reencoded(t, client.AppendValidEnvelope(nil, r, 1)), downloadOf(t, Options{}, r), downloadOf(t, decoded, r)}
		if line := downloadOf(t, Options{Masked: []string{"n"}}, r); !bytes.Contains(line, []byte(`"masked":true`)) {
			lines = append(lines, line)
		}
		for _, line := range lines {
			got, err := readBack(line)
			if err != nil {
				t.Fatalf("seed %d: %q: %v", seed, line, err)
			}
			if got.Timestamp = got.Timestamp.UTC(); !reflect.DeepEqual(got, r) {
				t.Fatalf("seed %d: %q\nread %+v\nwant %+v", seed, line, got, r)
			}
		}
	}
}

func TestMaskedDownloads(t *testing.T) {
	o := Options{Masked: []string{"card"}}
	records := []*kgo.Record{{Headers: []kgo.RecordHeader{{Key: "card", Value: []byte("4111")}}}}
	for _, text := range []string{`{"card": 4111}`, `{"a":{"card":4111},"a":1}`, "card 4111", "\x004111"} {
		data := []byte(text)
		records = append(records, &kgo.Record{Key: data}, &kgo.Record{Value: data}, &kgo.Record{Headers: []kgo.RecordHeader{{Value: data}}})
	}
	for _, r := range records {
		line := string(downloadOf(t, o, r))
		if _, err := readBack([]byte(line)); err == nil || !strings.Contains(err.Error(), "masked") || strings.Contains(line, "base64") || strings.Contains(line, "4111") {
			t.Errorf("%s: %v", line, err)
		}
	}
	open := &kgo.Record{Value: []byte(`{"b": 1, "a": "***"}`), Timestamp: time.UnixMilli(1)}
	if got, err := readBack(downloadOf(t, o, open)); err != nil || !bytes.Equal(got.Value, open.Value) {
		t.Errorf("a record with nothing to mask: %+v, %v", got, err)
	}
}

func TestDownloadIsFullOnlyBeyondItsLimit(t *testing.T) {
	d := &download{file: ndjsonFile{}, chosen: map[place]fetch.Outcome{}, ranges: offsetRanges{}}
	for offset := range int64(downloadMessages + 1) {
		err := d.offer(t.Context(), &kgo.Record{Offset: offset}, "")
		if errors.Is(err, errDownloadFull) != (offset == downloadMessages) {
			t.Fatalf("offset %d: %v", offset, err)
		}
	}
	if name := d.fileName(); !strings.Contains(name, "truncated-at-100000") {
		t.Error(name)
	}
}

func TestCommandFindsWhatThePageFinds(t *testing.T) {
	for _, text := range []string{"ä", "ul", `"a"`, `\`, "😀\u2028", "ff", "=7"} {
		for _, f := range []filter{{key: text}, {value: text}, {header: text}, {key: text, value: "a"}} {
			program, err := expression.Compile(f.asExpression())
			if err != nil {
				t.Fatal(f.asExpression(), err)
			}
			random := rand.New(rand.NewPCG(1, 0))
			for range 100 {
				r := &kgo.Record{Key: randomData(random), Value: randomData(random), Headers: []kgo.RecordHeader{{Key: "h", Value: randomData(random)}}}
				record, _ := expression.Variable(t.Context(), nil, r)
				if got, err := program.Matches(t.Context(), record); err != nil || got != f.matches(t.Context(), new(decoder).message(t.Context(), r)) {
					t.Fatalf("%s is %v, %v for %q", f.asExpression(), got, err, record)
				}
			}
		}
	}
}

func TestNaNHidesNoOtherField(t *testing.T) {
	r := &kgo.Record{Timestamp: time.Now(), Value: []byte(`{"distance": 7.5, "tip": NaN, "rate": [Infinity, -Infinity]}`)}
	program, err := expression.Compile(`record.value.distance > 5 && record.value.tip != 1 && record.value.rate[0] > 1e300 && record.value.rate[1] < 0`)
	if err != nil {
		t.Fatal(err)
	}
	ofCommand, _ := expression.Variable(t.Context(), nil, r)
	for _, record := range []map[string]any{ofCommand, new(decoder).message(t.Context(), r).variable()} {
		if matches, err := program.Matches(t.Context(), record); !matches || err != nil {
			t.Errorf("%v: %t, %v", record, matches, err)
		}
	}
	line := downloadOf(t, Options{}, r)
	back, err := readBack(line)
	if err != nil || !bytes.Equal(back.Value, r.Value) || !bytes.Contains(line, []byte(`"value":{"distance":7.5,"tip":"NaN",`)) {
		t.Errorf("%s: %v", line, err)
	}
}
