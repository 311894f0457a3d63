package history

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// play records the events of a script on one partition and checks the history.
// The sends get the values 1, 2 and so on. final lists the values of the log from
// offset 0; 0 is a marker or an aborted record.
func play(script string, final []Value) []string {
	var h History
	p, txn, now := Partition{"t", 0}, new(Txn), time.Time{}
	for event := range strings.SplitSeq(script, ", ") {
		verb, rest, _ := strings.Cut(event, " ")
		value, at, _ := strings.Cut(rest, "@")
		v, _ := strconv.Atoi(value)
		offset, _ := strconv.ParseInt(at, 10, 64)
		map[string]func(){
			"send":      func() { h.Send(Send{To: p, Producer: "p"}) },
			"plain":     func() { h.Send(Send{To: p}) },
			"elsewhere": func() { h.Send(Send{To: Partition{"t", 1}}) },
			"txn":       func() { h.Send(Send{To: p, Producer: "t", Txn: txn, CopyOf: Value(v)}) },
			"ack":       func() { h.Acked(Value(v), offset) },
			"read":      func() { h.Read(Reader{Name: "r"}, Record{p, offset, Value(v)}) },
			"group":     func() { h.Read(Reader{Name: "g", Group: true}, Record{p, offset, Value(v)}) },
			"commit?":   func() { h.SetState(txn, Committing) },
			"commit":    func() { h.SetState(txn, Committed) },
			"abort":     func() { h.SetState(txn, Aborted) },
			"epoch":     func() { h.Listed("w", End{p, false, int32(v), offset, now}) },
			"stable":    func() { h.Listed("w", End{p, true, int32(v), offset, now}) },
			"midway":    func() { h.Read(Reader{Name: "m", Midway: true}, Record{p, offset, Value(v)}) },
			"rewind":    func() { h.Rewind(map[Partition]int64{p: int64(v)}) },
			"calm":      func() { h.Calm(15 * time.Second) },
			"wait":      func() { now = now.Add(time.Duration(v) * time.Second) },
		}[verb]()
	}
	var log []Record
	for offset, v := range final {
		if v != 0 {
			log = append(log, Record{p, int64(offset), v})
		}
	}
	h.Check(log)
	var names []string
	for _, a := range h.Anomalies() {
		names = append(names, a.Name)
	}
	return slices.Compact(names)
}

func TestPlantedHistories(t *testing.T) {
	for _, c := range []struct {
		script string
		final  []Value
		want   string
	}{
		{"send, send, ack 1@0, ack 2@2, read 1@0, read 2@2", []Value{1, 0, 2}, ""},
		{"send, send", []Value{1}, ""},
		{"plain, plain, ack 1@2", []Value{1, 2, 1}, ""},
		{"send, send, group 1@0, group 2@1, group 1@0", []Value{1, 2}, ""},
		{"txn, ack 1@0, abort", nil, ""},
		{"txn, txn, ack 1@0, commit?", nil, ""},
		{"txn, txn, commit?, read 1@0", []Value{1, 2}, ""},
		{"send, send, txn 1, commit", []Value{1, 2, 3}, ""},
		{"plain, txn 1, txn 1, commit", []Value{1, 1, 2, 3}, ""},
		{"epoch 2@5, epoch 1@4, stable 2@3, epoch 2@5", nil, ""},
		{"epoch 1@5, wait 60, stable 1@3", nil, ""},
		{"calm, epoch 1@5, wait 15, stable 1@3, epoch 1@9, wait 1, stable 1@5", nil, ""},
		{"send, send, midway 2@1", []Value{1, 2}, ""},
		{"send, send, ack 2@1, group 1@0, group 2@1, rewind 1, send, group 3@1", []Value{1, 3}, ""},
		{"txn, ack 1@0, commit, rewind 1", nil, ""},

		{"send, send, send, midway 1@0, midway 3@2", []Value{1, 2, 3}, "poll-skip"},
		{"send, ack 1@0, rewind 1", nil, "lost-write"},
		{"send, txn 1, commit", []Value{2}, "lost-write"},
		{"send, group 1@0, rewind 0, send, send, group 3@1", []Value{2, 3}, "poll-skip"},
		{"txn, txn, commit, rewind 1", []Value{1}, "torn-txn"},
		{"send", []Value{2}, "phantom"},
		{"elsewhere, read 1@0", nil, "phantom"},
		{"send, ack 1@0", nil, "lost-write"},
		{"send, send, read 1@0", []Value{2}, "lost-write"},
		{"txn, ack 1@0, commit", nil, "lost-write"},
		{"send, send, ack 2@0", []Value{1, 2}, "inconsistent-offsets"},
		{"send, read 1@0", []Value{0, 1}, "inconsistent-offsets"},
		{"send, ack 1@1", []Value{1, 1}, "duplicate"},
		{"send, send", []Value{2, 1}, "nonmonotonic-send"},
		{"send, send, send, read 1@0, read 3@2", []Value{1, 2, 3}, "poll-skip"},
		{"send, send, group 2@1", []Value{1, 2}, "poll-skip"},
		{"send, read 1@0, read 1@0", []Value{1}, "nonmonotonic-poll"},
		{"txn, read 1@0, commit", []Value{1}, "precommitted-read"},
		{"txn, abort, read 1@0", nil, "aborted-read"},
		{"txn, abort", []Value{1}, "aborted-read"},
		{"txn, txn, commit?", []Value{1}, "torn-txn"},
		{"send, txn 1, txn 1, commit", []Value{1, 2, 3}, "copied-twice"},
		{"send, send, txn 2, commit", []Value{1, 2, 3}, "copy-skip"},
		{"epoch 1@5, epoch 2@4", nil, "end-regress"},
		{"stable 1@5, stable 1@4", nil, "lso-regress"},
		{"calm, epoch 1@5, wait 16, stable 2@4", nil, "stuck-lso"},
	} {
		if got := strings.Join(play(c.script, c.final), " "); got != c.want {
			t.Errorf("%s; final log %v: found %q, want %q", c.script, c.final, got, c.want)
		}
	}
}
