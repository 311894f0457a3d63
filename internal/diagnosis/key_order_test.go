package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ottla/internal/facts"
)

func TestKeyOrder(t *testing.T) {
	for _, c := range []struct {
		name    string
		blocker facts.Blocker
		full    bool
		want    string // the codes of diagnoses and notes
		says    string
	}{
		{"a busy key", facts.Blocker{State: "acquired", Deliveries: 1, AgeMs: 10}, false, "[] []", ""},
		{"a key that no worker has reached", facts.Blocker{State: "available"}, false, "[] []", ""},
		{"one retry", facts.Blocker{State: "available", Deliveries: 2, AgeMs: 3000}, false, "[] []", ""},
		{"a long task", facts.Blocker{State: "acquired", Member: "m", Deliveries: 1, AgeMs: 180_000}, false, "[] [key_stuck]", "billing-2 has been working on it for 3 minutes"},
		{"a backlog of few keys", facts.Blocker{State: "acquired", Deliveries: 1}, true, "[] [key_limit]", "limit of 20000 unfinished records"},
		{"a record that keeps failing", facts.Blocker{State: "available", Deliveries: 3, AgeMs: 90_000, Key: new("acct-7")}, false, "[key_stuck] []",
			`Offset 17 in partition 2 of jobs holds back 40 later records of the key "acct-7". It has been delivered 3 times.`},
		{"a long backoff", facts.Blocker{State: "available", Deliveries: 1, AgeMs: 90_000}, false, "[] [key_stuck]", "40 later records of its key"},
		{"a dead letter", facts.Blocker{State: "archiving", Deliveries: 1, AgeMs: 90_000}, true, "[key_stuck key_limit] []", "dead letter is not written"},
	} {
		c.blocker.Offset, c.blocker.Behind = 17, 40
		r := OfGroup(Group{
			Share: true, Members: []Member{{ID: "m", Client: facts.Client{ID: "billing-2"}}},
			KeyOrders: []facts.KeyOrder{{Topic: "jobs", Partition: 2, Limit: 20_000, LimitReached: c.full, Blockers: []facts.Blocker{c.blocker}}},
		})
		if short := OfGroup(Group{Share: true, KeyOrders: []facts.KeyOrder{{LimitReached: true, ShortOfMemory: true, Blockers: []facts.Blocker{c.blocker}}}}); !strings.Contains(fmt.Sprint(short.Diagnoses), "ottla.memory.max") {
			t.Errorf("%s, while memory is short: %+v", c.name, short)
		}
		var codes [2][]Code
		for i, list := range [][]Diagnosis{r.Diagnoses, r.Notes} {
			for _, d := range list {
				codes[i] = append(codes[i], d.Code)
			}
		}
		if fmt.Sprint(codes[0], codes[1]) != c.want || !strings.Contains(fmt.Sprint(r), c.says) {
			t.Errorf("%s: %+v, want %s and %q", c.name, r, c.want, c.says)
		}
	}
}

func TestRecordIsBlamedOnlyWithEvidence(t *testing.T) {
	g := Group{
		Share: true, Now: begin, Partitions: []Partition{{GroupOffsets: facts.GroupOffsets{Topic: "jobs", Committed: 17, End: 117}}},
		KeyOrders: []facts.KeyOrder{{Topic: "jobs", Blockers: []facts.Blocker{{Offset: 17, Behind: 9, State: "available", Deliveries: 3, AgeMs: 90_000}}}},
	}
	expect(t, OfGroup(g), "key_stuck", "something that all records need")
	g.Partitions[0].Done, g.KeyOrders[0].Blockers[0].RetriedBy = 90, "b"
	g.Members = []Member{{ID: "a"}, {ID: "b", Client: facts.Client{ID: "broken"}}}
	expect(t, OfGroup(g), "key_stuck", "Only broken has retried this record")
	g.KeyOrders[0].Blockers[0].SeveralMembers = true
	expect(t, OfGroup(g), "key_stuck", "handle or reject it")
	g.Events = []facts.Event{{Kind: facts.LocksExpired, First: begin, Time: begin, Records: 12}}
	expect(t, OfGroup(g), "key_stuck (locks_expired)", "even if the work has succeeded. []")
	g.Events[0].First = begin.Add(-90 * time.Second)
	expect(t, OfGroup(g), "locks_expired", "The locks of 12 records")
}
