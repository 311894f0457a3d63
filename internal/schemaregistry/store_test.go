package schemaregistry_test

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/schemaregistry"
	"ottla/ottlatest"
)

// registration has a schema of its own for each n. All are compatible.
func registration(subject string, n int) string {
	return fmt.Sprintf("POST /subjects/%s/versions `{\"type\":\"int\",\"n\":%d}`", subject, n)
}

// TestConcurrentWriters: ids and versions have no gap and no double, and the log
// has no record of a writer that lost.
func TestConcurrentWriters(t *testing.T) {
	const writers, each = 4, 25
	seed := kgo.SeedBrokers(ottlatest.Start(t).Addr())
	var ids [writers * each]int
	var wg sync.WaitGroup
	for w := range writers {
		r := open(t, time.Now, seed)
		wg.Go(func() {
			for n := w * each; n < (w+1)*each; n++ {
				var reply struct{ ID int }
				answer := ask(r, registration("s", n))
				if json.Unmarshal([]byte(strings.TrimPrefix(answer, "200 ")), &reply) != nil {
					t.Error(answer)
				}
				ids[n] = reply.ID
			}
		})
	}
	wg.Wait()
	log := readLog(t, seed)
	if len(log) != len(ids) || t.Failed() {
		t.Fatalf("%d records for %d schemas", len(log), len(ids))
	}
	for n, id := range ids {
		want := fmt.Sprintf(`"version":%d,"id":%[1]d,"schema":"{\"type\":\"int\",\"n\":%d}"`, id, n)
		if got := string(log[id-1].Value); !strings.Contains(got, want) {
			t.Errorf("record %s, want %s", got, want)
		}
	}
}

// trap runs a function at the next Produce request of a client. send forwards the
// request. An error breaks the connection.
type trap struct {
	next atomic.Pointer[func(conn net.Conn, send func() error) error]
}

func (p *trap) set(f func(conn net.Conn, send func() error) error) { p.next.Store(&f) }

func (p *trap) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	return trappedConn{conn, p}, err
}

type trappedConn struct {
	net.Conn
	*trap
}

func (c trappedConn) Write(frame []byte) (n int, err error) {
	send := func() (err error) {
		n, err = c.Conn.Write(frame)
		return err
	}
	if binary.BigEndian.Uint16(frame[4:]) == 0 {
		if f := c.next.Swap(nil); f != nil {
			err = (*f)(c.Conn, send)
			return n, err
		}
	}
	return c.Conn.Write(frame)
}

// TestOvertakenWriter lets another node write between a decision and its append.
// Each case meets another check of the leader.
func TestOvertakenWriter(t *testing.T) {
	for name, c := range map[string]struct {
		others  []string
		want    string
		records int
	}{
		"duplicate":       {[]string{registration("s", 1)}, `"version":2,"id":2`, 2},
		"old epoch":       {[]string{registration("s", 1), registration("s", 2)}, `"version":3,"id":3`, 3},
		"out of sequence": {[]string{registration(":.c:s", 1)}, `"version":1,"id":1`, 3},
		"same schema":     {[]string{registration("s", 0)}, `"version":1,"id":1`, 1},
		"incompatible":    {[]string{"POST /subjects/s/versions `\"string\"`"}, `"error_code":409`, 1},
	} {
		t.Run(name, func(t *testing.T) {
			var p trap
			seed := kgo.SeedBrokers(ottlatest.Start(t).Addr())
			slow, fast := open(t, time.Now, seed, kgo.Dialer(p.dial)), open(t, time.Now, seed)
			p.set(func(_ net.Conn, send func() error) error {
				for _, line := range c.others {
					ask(fast, line)
				}
				return send()
			})
			expect(t, slow, registration("s", 0), c.want)
			if log := readLog(t, seed); len(log) != c.records {
				t.Errorf("%d records, want %d", len(log), c.records)
			}
		})
	}
}

// TestLostResponse: deleting the latest version twice would delete two versions.
func TestLostResponse(t *testing.T) {
	var p trap
	seed := kgo.SeedBrokers(ottlatest.Start(t).Addr())
	r, other := open(t, time.Now, seed, kgo.Dialer(p.dial)).BePatient(), open(t, time.Now, seed)
	expect(t, r, registration("s", 1), "200 ")
	expect(t, r, registration("s", 2), "200 ")
	p.set(func(conn net.Conn, send func() error) error {
		send()
		conn.Read(make([]byte, 1))
		ask(other, registration("s", 3))
		return net.ErrClosed
	})
	expect(t, r, "DELETE /subjects/s/versions/latest", "200 2")
	expect(t, r, "GET /subjects/s/versions", "200 [1,3]")
}

// endedConn is a connection to a node that has just stopped.
type endedConn struct{ net.Conn }

func (endedConn) Read([]byte) (int, error) { return 0, io.EOF }

// TestConnectionEndsAtOnce: franz-go takes this for wrong settings, and gives up. The
// store must try again.
func TestConnectionEndsAtOnce(t *testing.T) {
	var dials atomic.Int32
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if dials.Add(1) == 1 {
			conn = endedConn{conn}
		}
		return conn, err
	}
	r := open(t, time.Now, kgo.SeedBrokers(ottlatest.Start(t).Addr()), kgo.Dialer(dial)).BePatient()
	expect(t, r, "GET /subjects", "200 []")
}

// TestUnfitTopic: the registry follows a topic that is replaced, and does not write
// to one that would lose or reorder schemas.
func TestUnfitTopic(t *testing.T) {
	seed := kgo.SeedBrokers(ottlatest.Start(t).Addr())
	r, admin := open(t, time.Now, seed), kadm.NewClient(newClient(t, seed))
	expect(t, r, registration("s", 0), `"id":1`)
	for i, c := range []struct {
		partitions   int32
		policy, want string
	}{{1, "delete", `50001,"message":"The topic _schemas must have cleanup.policy`}, {2, "compact", "must have 1 partition"}, {1, "compact", `"id":1`}} {
		_, err := admin.DeleteTopic(t.Context(), schemaregistry.Topic)
		check(t, err)
		_, err = admin.CreateTopic(t.Context(), c.partitions, 1, map[string]*string{"cleanup.policy": &c.policy}, schemaregistry.Topic)
		check(t, err)
		expect(t, r, registration("s", i+1), c.want)
	}
}
