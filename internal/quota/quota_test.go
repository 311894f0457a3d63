package quota

import (
	"maps"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

type node struct {
	*Manager
	t     testing.TB
	now   time.Duration
	image *metadata.Image
	payer *Payer
}

func newNode(t testing.TB) *node {
	window := config.QuotaWindow{Samples: 11, Length: time.Second}
	cfg := &config.Broker{Quotas: config.Quotas{Clients: window, Mutations: window, ConnectionRate: 2}}
	n := &node{t: t, image: metadata.Empty()}
	n.Manager = New(func() *config.Broker { return cfg }, func() time.Duration { return n.now })
	return n
}

// set sets the quota of an entity such as "user=a client-id", where a type without
// a name is the default. 0 removes it.
func (n *node) set(entity string, kind Kind, value float64) {
	r := &metadata.ClientQuotaRecord{Key: keys[kind], Value: value, Remove: value == 0}
	for _, word := range strings.Fields(entity) {
		part := metadata.QuotaEntity{EntityType: word}
		if t, name, ok := strings.Cut(word, "="); ok {
			part = metadata.QuotaEntity{EntityType: t, EntityName: &name}
		}
		r.Entity = append(r.Entity, part)
	}
	image, delta, err := n.image.Apply([]metadata.Message{r}, n.image.Offset+1, 1)
	if err != nil {
		n.t.Fatal(err)
	}
	n.image = image
	n.Follow(image, delta)
}

// charge is a request on the node's only connection.
func (n *node) charge(kind Kind, c Client, bytes int) time.Duration {
	n.payer = n.Payer(n.payer, c)
	return n.ChargeBytes(kind, n.payer, bytes)
}

var alice = Client{"a", "c"}

func TestPrecedence(t *testing.T) {
	n := newNode(t)
	order := []struct {
		entity  string
		account Client
	}{
		{"user=a client-id=c", alice}, {"user=a client-id", alice}, {"user=a", Client{User: "a"}},
		{"user client-id=c", alice}, {"user client-id", alice}, {"user", Client{User: "a"}},
		{"client-id=c", Client{ID: "c"}}, {"client-id", Client{ID: "c"}},
	}
	for i, o := range order {
		n.set(o.entity, Produce, float64(i+1))
	}
	for i, o := range order {
		if k, limit := n.rules.Load().find(Produce, alice); limit != float64(i+1) || k.Client != o.account || n.charge(Fetch, alice, 1e9) != 0 {
			t.Errorf("%s: limit %v, account %v", o.entity, limit, k)
		}
		n.charge(Produce, alice, 1)
		n.set(o.entity, Produce, 0)
	}
	if n.Any() || len(n.accounts) > 0 {
		t.Errorf("left: %v", n.accounts)
	}
}

// Small requests rarely read the clock. After an idle hour a burst is still one window.
func TestSmallRequests(t *testing.T) {
	n, readings := newNode(t), 0
	n.elapsed = func() time.Duration { readings++; return n.now }
	n.set("user", Produce, 1e6)
	n.charge(Produce, alice, 100)
	n.now += time.Hour
	requests := 0
	for n.charge(Produce, alice, 100) == 0 {
		requests++
	}
	if requests < 100_000 || requests > 100_020 || readings > requests/5 {
		t.Errorf("%d requests passed with %d readings of the clock", requests, readings)
	}
}

func TestThrottleTimes(t *testing.T) {
	n := newNode(t)
	want := func(what string, got, want time.Duration) {
		t.Helper()
		if got.Round(time.Millisecond) != want {
			t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	n.set("client-id", Produce, 1000)
	want("a burst of one window", n.charge(Produce, alice, 10_000), 0)
	want("beyond it", n.charge(Produce, alice, 20_000), 20*time.Second)
	want("an empty client id", n.charge(Produce, Client{}, 11_000), time.Second)
	n.now += time.Hour
	want("idle time gives one window", n.charge(Produce, alice, 12_000), 2*time.Second)
	want("the longest", n.charge(Produce, alice, math.MaxInt32), maxThrottle)
	n.set("client-id", Produce, 2000)
	want("a new quota", n.charge(Produce, alice, 1), 0)

	n.set("user", Request, 10)
	want("request time", n.ChargeTime(n.Payer(nil, alice), 1050*time.Millisecond), 500*time.Millisecond)
	want("one sample at most", n.ChargeTime(n.Payer(nil, alice), time.Hour), time.Second)

	n.set("ip=::ffff:10.0.0.1", Connection, 2)
	ip := netip.MustParseAddr("10.0.0.1")
	for range 20 {
		want("a burst of connections", n.Connect(ip)+n.Accept("A", false), 0)
	}
	want("the broker's rate", n.Accept("A", false), 500*time.Millisecond)
	want("the address's rate", n.Connect(ip), 500*time.Millisecond)
	want("another address", n.Connect(ip.Next()), 0)
	n.now += 500 * time.Millisecond
	want("a refused connection is free", n.Connect(ip), 0)
}

func TestAccountsAreBounded(t *testing.T) {
	n := newNode(t)
	n.set("client-id", Produce, 1)
	early := n.Payer(nil, alice)
	n.ChargeBytes(Produce, early, 1)
	var last time.Duration
	for i := range maxAccounts + 99 {
		last = n.charge(Produce, Client{ID: strconv.Itoa(i)}, 1)
	}
	if len(n.accounts) != maxAccounts+1 || last != 90*time.Second {
		t.Errorf("%d accounts; the shared one is throttled for %v", len(n.accounts), last)
	}
	n.now += time.Minute
	if n.charge(Produce, Client{ID: "new"}, 1) != 0 || len(n.accounts) != 2 {
		t.Errorf("%d accounts after the others became idle", len(n.accounts))
	}
	n.charge(Produce, alice, 10)
	if n.ChargeBytes(Produce, early, 1) != time.Second {
		t.Error("an old connection does not share the account of a new one")
	}
}

// sizes are topics of three partitions. This node leads one of each.
type sizes map[string]int64

func (s sizes) Measure(topic string) Usage { return Usage{Bytes: s[topic], Led: 1, Partitions: 3} }
func (s sizes) Writable() []string         { return slices.Sorted(maps.Keys(s)) }

func TestStorageOfAUser(t *testing.T) {
	n, topics := newNode(t), sizes{"t": 30, "u": 30}
	n.set("user=a", Storage, 300)
	store := func(what string, c Client, topic string, bytes int, want bool) {
		t.Helper()
		if err := n.Store(c, topic, bytes, Topics{topics.Measure, topics.Writable, false}); (err == nil) != want {
			t.Errorf("%s: %v", what, err)
		}
	}
	store("below the node's share", alice, "t", 39, true)
	store("the last byte, in a new topic", alice, "new", 1, true)
	store("at the share", alice, "u", 1, false)
	store("another new topic", alice, "newer", 1, false)
	store("another user", Client{User: "b"}, "t", 1, true)
	topics["new"], n.now = 40, n.now+measureEvery
	store("measured", alice, "u", 1, false)
	topics["t"], n.now = 0, n.now+measureEvery
	store("after retention", alice, "u", 1, true)
}

func BenchmarkChargeBytes(b *testing.B) {
	n := newNode(b)
	n.set("user", Produce, 1e18)
	b.ReportAllocs()
	for b.Loop() {
		n.charge(Produce, alice, 1000)
	}
}

func TestAdmitBytes(t *testing.T) {
	n := newNode(t)
	n.set("user=a", Produce, 100)
	for _, want := range []bool{true, false, false} {
		if throttle, ok := n.AdmitBytes(alice, 3000, time.Second); ok != want || throttle != 20*time.Second {
			t.Errorf("%v, %t, want %t", throttle, ok, want)
		}
	}
	n.now += 29 * time.Second
	if _, ok := n.AdmitBytes(alice, 1, time.Second); !ok {
		t.Error("refused with a small debt")
	}
}
