package header

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/record"
)

func recordWith(key string, headers ...string) *record.Record {
	r := &record.Record{Key: []byte(key)}
	for pair := range slices.Chunk(headers, 2) {
		r.Headers = append(r.Headers, record.Header{Key: []byte(pair[0]), Value: []byte(pair[1])})
	}
	return r
}

func TestBadHeadersAreRefusedWithTheReason(t *testing.T) {
	for _, c := range []struct {
		key, want string
		headers   []string
	}{
		{"k", "decimal digits", []string{DelayMs, "1m"}},
		{"k", "decimal digits", []string{DelayMs, "-1"}},
		{"k", "decimal digits", []string{DelayMs, ""}},
		{"k", "decimal digits", []string{DelayMs, "\x00\x00\xea\x60"}},
		{"k", "decimal digits", []string{DelayMs, "9223372036854775807"}},
		{"k", "not seconds", []string{DeliverAt, "1798600000"}},
		{"k", "is unknown", []string{"ottla-delay", "5"}},
		{"k", "is unknown", []string{"Ottla-Delay-Ms", "5"}},
		{"k", "is unknown", []string{"ottla_delay_ms", "5"}},
		{"k", "is unknown", []string{"ottla.deliver.at", "5"}},
		{"k", "is repeated", []string{DelayMs, "5", DelayMs, "6"}},
		{"k", "give one", []string{DelayMs, "5", DeliverAt, "1798600000000"}},
		{"k", "no other header", []string{Cancel, "a", ID, "a"}},
		{"k", "no other header", []string{DelayMs, "5", Cancel, "a"}},
		{"k", "must not be empty", []string{ID, ""}},
		{"", "need a key", []string{ID, "a"}},
		{"", "need a key", []string{Cancel, "a"}},
		{"", "not a checkpoint", []string{Done, "2 0 0:0 0:0"}},
		{"", "not a checkpoint", []string{Done, "1 0 0:0 0:0 more"}},
		{"", "delay skip", []string{Skip, "7"}},
		{"k", "is unknown", []string{"ottla-dealy-ms", "5"}},
		{"k", "is unknown", []string{" ottla-delay-ms", "5"}},
		{"k", "is unknown", []string{"ottla-cancel", "a"}},
	} {
		if _, err := Parse(recordWith(c.key, c.headers...)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %q", c.headers, err, c.want)
		}
	}
}

func TestHeadersAreRead(t *testing.T) {
	v, err := Parse(recordWith("k", "other", "x", Source, "a:0:1", DelayMs, "60000", Source, "a:0:2", ID, "r7"))
	if err != nil || v.DelayMs != 60000 || v.DeliverAt != Absent || string(v.ID) != "r7" || !v.Delivers() {
		t.Errorf("got %+v, %v", v, err)
	}
	const stored = "1 12 1798600000000:7 0:0"
	want := Checkpoint{Seen: 12, Last: [Orders]Rank{ByDue: {1798600000000, 7}}}
	if v, err = Parse(recordWith("", Done, stored)); err != nil || *v.Checkpoint != want || want.String() != stored || v.Delivers() {
		t.Errorf("got %+v, %v", v.Checkpoint, err)
	}
}
