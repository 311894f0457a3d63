package main

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
)

// newLoad returns a load without clients. Each of its streams has sent 300 records.
func newLoad() *load {
	l := &load{streams: newStreams()}
	for _, s := range l.streams {
		s.sent.Store(300)
		s.acked.Store(300)
	}
	return l
}

// give lets a cursor read records at their right offsets. change, if set, alters the last one.
func give(c *cursor, change func(*kgo.Record), numbers ...int64) {
	for i, number := range numbers {
		r := c.record(number)
		r.Offset = number
		if change != nil && i == len(numbers)-1 {
			change(r)
		}
		c.read(r)
	}
}

func firstAnomaly(l *load) string {
	for _, anomaly := range l.anomalies.Anomalies() {
		return anomaly.Name
	}
	return ""
}

func TestReaderFindsAnomalies(t *testing.T) {
	other := &stream{Partition: history.Partition{Topic: plainTopic, ID: 1}}
	for name, c := range map[string]struct {
		topic   string
		inGroup bool
		numbers []int64
		change  func(*kgo.Record)
		want    string
	}{
		"all records":              {topic: plainTopic, numbers: []int64{0, 1, 2}},
		"a gap":                    {topic: plainTopic, numbers: []int64{0, 2}, want: "lost-write"},
		"no first record":          {topic: plainTopic, numbers: []int64{1}, want: "lost-write"},
		"a record twice":           {topic: plainTopic, numbers: []int64{0, 1, 1}, want: "duplicate"},
		"a group goes back":        {topic: plainTopic, inGroup: true, numbers: []int64{0, 1, 0, 1, 2}},
		"a group skips":            {topic: plainTopic, inGroup: true, numbers: []int64{0, 1, 0, 3}, want: "lost-write"},
		"a copy at a later offset": {topic: plainTopic, inGroup: true, numbers: []int64{0, 0}, change: func(r *kgo.Record) { r.Offset++ }, want: "inconsistent-offsets"},
		"a flipped bit":            {topic: plainTopic, numbers: []int64{0}, change: func(r *kgo.Record) { r.Value[999] ^= 1 }, want: "wrong-content"},
		"a short value":            {topic: plainTopic, numbers: []int64{0}, change: func(r *kgo.Record) { r.Value = nil }, want: "wrong-content"},
		"another key":              {topic: plainTopic, numbers: []int64{0}, change: func(r *kgo.Record) { r.Key = nil }, want: "wrong-content"},
		"another partition":        {topic: plainTopic, numbers: []int64{0}, change: func(r *kgo.Record) { r.Value = other.record(0).Value }, want: "wrong-content"},
		"older values are gone":    {topic: compactedTopic, numbers: []int64{100, 101}},
		"a newest value is gone":   {topic: compactedTopic, numbers: []int64{101}, want: "lost-write"},
		"committed transactions":   {topic: txnTopic, numbers: []int64{0, 1, 2, 4}},
		"an aborted transaction":   {topic: txnTopic, numbers: []int64{0, 1, 2, 3}, want: "aborted-read"},
		"an open transaction":      {topic: txnTopic, numbers: []int64{300}, want: "precommitted-read"},
		"a lost transaction":       {topic: txnTopic, numbers: []int64{0, 2}, want: "lost-write"},
	} {
		l := newLoad()
		give(l.newReader("reader", c.inGroup, c.topic).cursors[history.Partition{Topic: c.topic}], c.change, c.numbers...)
		if got := firstAnomaly(l); got != c.want {
			t.Errorf("%s: got %v, want %q", name, l.check(), c.want)
		}
	}
}

func TestDoubtfulTransactionHasOneOutcome(t *testing.T) {
	with, without := []int64{0, 1, 2}, []int64{0, 2}
	for _, c := range []struct {
		first, second []int64
		want          string
	}{{with, with, ""}, {without, without, ""}, {with, without, "lost-write"}, {without, with, "aborted-read"}} {
		l := newLoad()
		l.streamsOf(txnTopic)[0].outcomes.doubt(1)
		r := l.newReader("reader", false, txnTopic)
		give(r.cursors[history.Partition{Topic: txnTopic, ID: 0}], nil, c.first...)
		give(r.cursors[history.Partition{Topic: txnTopic, ID: 1}], nil, c.second...)
		if got := firstAnomaly(l); got != c.want {
			t.Errorf("%v and %v: got %v, want %q", c.first, c.second, l.check(), c.want)
		}
	}
}

func TestLostEndIsFound(t *testing.T) {
	r := newLoad().newReader("reader", false, compactedTopic)
	c := r.cursors[history.Partition{Topic: compactedTopic}]
	for number := range int64(299) {
		give(c, nil, number)
	}
	if err := r.missing(); err == nil || !strings.Contains(err.Error(), "299 to 299") {
		t.Errorf("without the last record: %v", err)
	}
	still, start := standstill{}, time.Now()
	for _, after := range []time.Duration{0, patience, patience + 1} {
		if err := still.check([]*reader{r}, start.Add(after)); (err != nil) != (after > patience) {
			t.Errorf("after %v without a record: %v", after, err)
		}
	}
	give(c, nil, 299)
	if err := r.missing(); err != nil {
		t.Errorf("with all records: %v", err)
	}
}
