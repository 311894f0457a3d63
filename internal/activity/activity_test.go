package activity

import (
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ottla/internal/budgets"
	"ottla/internal/facts"
	"ottla/internal/health"
	"ottla/internal/testkit/budgettest"
	"ottla/internal/testkit/race"
)

const testLimit = 4 << 20

// rig is a store whose clock the test sets.
type rig struct {
	*Store
	clock time.Time
}

func newRig() *rig {
	r := &rig{clock: time.Unix(1_800_000_000, 0)}
	r.Store = New(testLimit, func() time.Time { return r.clock }, slog.New(slog.DiscardHandler))
	return r
}

func who(user, id string) facts.Client { return facts.Client{User: user, ID: id, Address: "10.0.0.1"} }

func (r *rig) connect(user, id string) *Conn {
	c := new(Conn)
	c.Identify(r.Store, who(user, id), r.clock)
	c.Request(r.clock)
	return c
}

// after lets time pass until the next request of a connection.
func (r *rig) after(d time.Duration, c *Conn) {
	r.clock = r.clock.Add(d)
	c.Request(r.clock)
}

func (r *rig) listed(id string) []facts.ClientLoad {
	var report facts.Report
	r.AddClients(&report, func(c facts.Client) bool { return c.ID == id })
	return report.Clients
}

func (r *rig) topic() facts.Topic {
	report := facts.Report{Topics: map[string]facts.Topic{"t": {}}}
	r.AddTopicClients(&report)
	return report.Topics["t"]
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestMillionClientIDs(t *testing.T) {
	before, r := liveHeap(), newRig()
	r.connect("quiet", "gone").Close()
	r.connect("noisy", "connected")
	r.Record(Group("quiet"), facts.Event{Kind: facts.MemberLeft, Client: who("quiet", "gone")})
	var uses budgets.Uses
	for i := 0; i < race.Less(1_000_000, 20_000) || uses[budgets.Activity].Ratio() < 0.9; i++ {
		id := strconv.Itoa(i)
		c := r.connect("noisy", id)
		c.Read(Read{Topic: "t", Bytes: 1})
		c.Close()
		r.Record(Group(id), facts.Event{Kind: facts.MemberJoined, Client: who("noisy", id), Member: id})
		r.Budgets(&uses)
		if uses[budgets.Activity].Used > testLimit {
			t.Fatalf("%d clients use %d bytes", i, uses[budgets.Activity].Used)
		}
	}
	held := liveHeap() - before
	t.Logf("the heap has grown by %d bytes, and %d are counted", held, uses[budgets.Activity].Used)
	if held > testLimit {
		t.Error("that is more than the limit")
	}
	budgettest.Want(t, budgettest.Monitor(r.Budgets), budgets.Activity, health.StateOK, "")
	if len(r.listed("gone")) != 1 || len(r.listed("connected")) != 1 || len(r.Events(Group("quiet"))) != 1 {
		t.Error("the flood has pushed out others")
	}
}

func TestEvictedClientReturns(t *testing.T) {
	r := newRig()
	c := r.connect("u", "first")
	for i := 0; len(r.listed("first")) > 0; i++ {
		r.connect("u", strconv.Itoa(i))
	}
	used := r.clients.used.Load()
	c.Wrote(Write{Topic: "t"})
	if r.clients.used.Load() != used {
		t.Error("an evicted client takes memory")
	}
	for range 2 {
		r.after(evictedFor, c)
		if got := r.listed("first"); len(got) != 1 || got[0].Connections != 1 {
			t.Fatalf("the client is listed as %+v", got)
		}
	}
}

func TestLoad(t *testing.T) {
	r := newRig()
	for id := range int64(3) {
		c := r.connect("u", "shop")
		c.Wrote(Write{Topic: "t", ProducerID: id})
		c.Wrote(Write{Topic: "t", ProducerID: id}) // another partition
		c.Close()
	}
	c := r.connect("u", "shop")
	for range 120 {
		c.Wrote(Write{Topic: "t", Bytes: 100, Sequence: -1})
		c.Read(Read{Topic: "t", Bytes: 7})
		c.Throttled(time.Second / 2)
		r.after(time.Second, c)
	}
	got := r.listed("shop")[0]
	if got.WriteRate != 100 || got.ReadRate != 7 || got.Throttled != 0.5 || int(got.RequestRate) != 1 || got.Connections != 1 || got.Connects != 4 {
		t.Errorf("the client is %+v", got)
	}
	if w := r.topic().Writers[0]; w.ProducerIDs != 3 || w.Bytes != 12_000 || w.ByteRate != 100 {
		t.Errorf("the writer is %+v", w)
	}
	c.RefusedIn("t", false, 9, facts.Refusal{})
	r.after(2*keepIdle, c)
	if used := r.clients.used.Load(); used != int64(perClient+clientBytes(got.Client)) {
		t.Errorf("a client without topics uses %d bytes", used)
	}
	c.Close()
	if got := r.listed("shop"); len(got) != 1 || got[0].Connections != 0 {
		t.Errorf("a client that has just gone: %+v", got)
	}
	r.after(2*keepIdle, c)
	if got := r.listed("shop"); len(got) != 0 {
		t.Errorf("a client that has gone long ago: %+v", got)
	}
}

func TestRepeats(t *testing.T) {
	for _, c := range []struct {
		name    string
		fetches [][2]int // offset and bytes
		repeats int64
	}{
		{"progress", [][2]int{{0, 1}, {5, 1}, {9, 1}}, 0},
		{"waiting at the end", [][2]int{{0, 1}, {5, 0}, {5, 0}, {5, 1}}, 0},
		{"seeking back, and fetching ahead", [][2]int{{0, 1}, {12, 0}, {5, 1}, {12, 1}, {5, 1}, {14, 0}, {5, 1}}, 2},
		{"two consumers with one id", [][2]int{{0, 1}, {0, 1}, {5, 1}, {5, 1}}, 1},
	} {
		r := newRig()
		conn := r.connect("u", "reader")
		for _, f := range c.fetches {
			conn.Read(Read{Topic: "t", Offset: int64(f[0]), Bytes: f[1]})
		}
		if p := r.topic().Readers[0].Positions[0]; p.Repeats != c.repeats || p.Repeats > 0 && p.Repeated != 5 {
			t.Errorf("%s: %+v", c.name, p)
		}
	}
}

func TestSkipNeedsTheSameConnection(t *testing.T) {
	r := newRig()
	late, other := r.connect("u", "reader"), r.connect("u", "reader")
	late.Read(Read{Topic: "t", Offset: 10, OutOfRange: true})
	other.Read(Read{Topic: "t", Offset: 70})
	late.Read(Read{Topic: "t", Offset: 100})
	late.Read(Read{Topic: "t", Offset: 110})
	if events := r.Events(Topic("t")); len(events) != 1 || events[0].Offsets != (facts.Offsets{Topic: "t", From: 10, To: 100}) {
		t.Errorf("the events are %+v", events)
	}
}

func TestNoisyClientLeavesOtherEvents(t *testing.T) {
	quiet := facts.Event{Kind: facts.MemberLeft, Client: who("u", "quiet"), Member: "quiet"}
	for name, noise := range map[string]func(i int) facts.Event{
		"another user":      func(i int) facts.Event { return facts.Event{Kind: quiet.Kind, Client: who("v", fmt.Sprint(i))} },
		"another kind":      func(i int) facts.Event { return facts.Event{Kind: facts.Refused, Client: who("u", fmt.Sprint(i))} },
		"another client id": func(int) facts.Event { return facts.Event{Kind: quiet.Kind, Client: who("u", "noisy")} },
	} {
		r := newRig()
		r.Record(Group("g"), quiet)
		for i := range 1000 {
			r.Record(Group("g"), noise(i))
		}
		if events := r.Events(Group("g")); len(events) != maxEvents || events[0].Member != "quiet" {
			t.Errorf("%s: %d events, the first: %+v", name, len(events), events[0])
		}
	}
}

func TestNewestEventsHaveNoGaps(t *testing.T) {
	r := newRig()
	for i := range 2 * maxEvents {
		r.Record(Group("g"), facts.Event{Kind: facts.MemberLeft, Client: who("u", fmt.Sprint(min(i, maxEvents)))})
	}
	if slices.ContainsFunc(r.Events(Group("g"))[maxEvents/2:], func(e facts.Event) bool { return e.Client.ID != fmt.Sprint(maxEvents) }) {
		t.Error("many earlier members hide the one that keeps leaving")
	}
}

func TestTextIsLimitedAndEscaped(t *testing.T) {
	r, text := newRig(), "\x1b\n\xff"+strings.Repeat("x", 30_000)
	r.connect(text, text).RefusedIn("t", false, 9, facts.Refusal{Detail: text})
	r.Record(Group("g"), facts.Event{Client: who(text, text), Detail: text, Reason: text, Member: text, Right: facts.Right{Resource: text}})
	w := r.topic().Writers[0]
	if got := fmt.Sprint(r.Events(Group("g")), w.Client, *w.Refusal); len(got) > 6000 || strings.ContainsAny(got, "\x1b\n") || strings.Contains(got, "\xff") {
		t.Errorf("%d bytes: %.200q", len(got), got)
	}
}

func BenchmarkWrite(b *testing.B) {
	r := newRig()
	c := r.connect("u", "shop")
	b.ReportAllocs()
	for b.Loop() {
		c.Request(r.clock)
		c.Wrote(Write{Topic: "t", Bytes: 100, Sequence: -1})
	}
}
