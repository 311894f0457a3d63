package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/facts"
)

const day = 24 * time.Hour

var begin = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// application is a group that reads the two partitions of a topic. Its coordinator samples it as a node does.
type application struct {
	Group
	// logs has the timestamp at each offset. A marker has none.
	logs    [2][]time.Time
	joins   int
	port    uint16 // of each join; 0 is a new connection each time
	observe func(Result)
	// asCoordinator hides the age of the records in a partition without a commit.
	asCoordinator bool
}

func newApplication() *application {
	a := &application{Group: Group{Name: "billing", Now: begin, Stable: true}, observe: func(Result) {}}
	a.Since, a.Lag = begin, &facts.LagHistory{}
	a.Topics = []Topic{{Name: "orders"}}
	for p := range int32(2) {
		a.Partitions = append(a.Partitions, Partition{
			GroupOffsets: facts.GroupOffsets{Topic: "orders", Partition: p}, Retention: &facts.Retention{Ms: (7 * day).Milliseconds(), Bytes: -1},
		})
	}
	return a
}

func (a *application) event(e facts.Event) {
	e.Time, e.First, e.Count = a.Now, a.Now, 1
	a.Events = append(a.Events, e)
}

func (a *application) join(client string, topics ...string) {
	a.joins++
	m := Member{ID: fmt.Sprint(a.joins), Client: facts.Client{ID: client}, Subscription: topics}
	a.Members = append(a.Members, m)
	a.event(facts.Event{Kind: facts.MemberJoined, Member: m.ID, Client: m.Client, Port: cmp.Or(a.port, uint16(a.joins)), Rebalance: true})
}

func (a *application) depart(i int, kind facts.Kind, reason string) {
	a.event(facts.Event{Kind: kind, Member: a.Members[i].ID, Client: a.Members[i].Client, Reason: reason, PollIntervalMs: 300_000, Rebalance: true})
	a.Members = slices.Delete(a.Members, i, i+1)
}

// writeAt appends records with a timestamp to both partitions.
func (a *application) writeAt(records int, timestamp time.Time) {
	for p := range a.logs {
		a.logs[p] = append(a.logs[p], slices.Repeat([]time.Time{timestamp}, records)...)
		a.Partitions[p].End = int64(len(a.logs[p]))
	}
}

func (a *application) write(records int) { a.writeAt(records, a.Now) }
func (a *application) writeMarker()      { a.writeAt(1, time.Time{}) }

func (a *application) readIn(partition int, records int64) {
	p := &a.Partitions[partition]
	p.Committed = min(p.End, p.Committed+records)
}

func (a *application) read(records int64) {
	a.readIn(0, records)
	a.readIn(1, records)
}

func (a *application) readAll() { a.read(1 << 40) }
func (a *application) idle()    {}

func (a *application) keepUp() {
	a.readAll()
	a.write(20)
}

func (a *application) forgetOffsets() {
	a.Partitions[0].Committed, a.Partitions[1].Committed = facts.Unknown, facts.Unknown
}

func (a *application) fetches(at ...facts.Position) {
	a.Topics[0].Readers = []facts.TopicClient{{Client: a.Members[0].Client, ReadCommitted: true, Positions: at}}
}

// run calls step before each sample.
func (a *application) run(d time.Duration, step func()) {
	for range d / facts.LagInterval {
		a.Now = a.Now.Add(facts.LagInterval)
		step()
		var sample []facts.GroupOffsets
		for _, p := range filter(a.Partitions, func(p Partition) bool { return p.Committed != facts.Unknown || len(a.Members) > 0 }) {
			sample = append(sample, p.GroupOffsets)
		}
		a.Lag.Add(a.Now, facts.LagInterval, len(a.Members) > 0, sample)
		a.observe(a.diagnose())
	}
}

func (a *application) diagnose() Result {
	for i := range a.Partitions {
		p := &a.Partitions[i]
		p.Owner, p.Unread = nil, time.Time{}
		if len(a.Members) > 0 {
			p.Owner = &a.Members[i%len(a.Members)]
		}
		if a.asCoordinator && p.Committed == facts.Unknown {
			continue
		}
		unread := a.logs[i][p.Next():]
		first := slices.IndexFunc(unread, func(t time.Time) bool { return !t.IsZero() })
		if p.Finished = first < 0; !p.Finished {
			p.Unread = unread[first]
		}
	}
	return OfGroup(a.Group)
}

// expect compares the codes of a result, with those of notes in brackets, and looks for a text in it.
func expect(t *testing.T, r Result, codes, text string) {
	t.Helper()
	var got []string
	for _, d := range r.Diagnoses {
		got = append(got, string(d.Code))
	}
	for _, d := range r.Notes {
		got = append(got, "("+string(d.Code)+")")
	}
	if strings.Join(got, " ") != codes || !strings.Contains(fmt.Sprint(r), text) {
		t.Errorf("want %q with %q, got %+v", codes, text, r)
	}
}
