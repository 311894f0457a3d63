package broker

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/vfs"
)

// socketCalls counts the calls of nodes on the connections to their port for clients and followers.
type socketCalls struct{ reads, writes atomic.Int64 }

// countIn lets a node's Env count. s may be nil.
func (s *socketCalls) countIn(env Env) Env {
	if s == nil {
		return env
	}
	listen, dial := env.Listen, env.Dial
	env.Listen = func(network, addr string) (net.Listener, error) {
		l, err := listen(network, addr)
		if err == nil && strings.HasSuffix(addr, ":9092") {
			l = countedListener{l, s}
		}
		return l, err
	}
	env.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err == nil && strings.HasSuffix(addr, ":9092") {
			conn = countedConn{conn, s}
		}
		return conn, err
	}
	return env
}

type countedListener struct {
	net.Listener
	calls *socketCalls
}

func (l countedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return countedConn{conn, l.calls}, nil
}

type countedConn struct {
	net.Conn
	calls *socketCalls
}

func (c countedConn) Read(b []byte) (int, error)  { c.calls.reads.Add(1); return c.Conn.Read(b) }
func (c countedConn) Write(b []byte) (int, error) { c.calls.writes.Add(1); return c.Conn.Write(b) }

// passRecords sends one record after the other to a consumer that waits for it.
func passRecords(t *testing.T, producer, consumer *client, acks int16, offset, n int64) {
	for end := offset + n; offset < end; offset++ {
		fetched := make(chan int)
		go func() {
			resp, err := consumer.try(&kmsg.FetchRequest{
				Version: 11, ReplicaID: -1, SessionEpoch: -1, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 1 << 20,
				Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, CurrentLeaderEpoch: -1, PartitionMaxBytes: 1 << 20}}}},
			})
			if err != nil {
				close(fetched)
				return
			}
			fetched <- len(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
		}()
		time.Sleep(2 * time.Millisecond)
		resp := ask[*kmsg.ProduceResponse](producer, 9, produceOf("t", 0, acks, batch(nil, fmt.Sprint(offset))))
		if bytes := <-fetched; resp.Topics[0].Partitions[0].ErrorCode != 0 || bytes == 0 {
			t.Fatalf("offset %d: %+v, and %d bytes are fetched", offset, resp.Topics[0].Partitions[0], bytes)
		}
	}
}

// Each call wakes threads, and that is most of the CPU of a small record. The budgets leave a little for
// what a node does now and then.
func TestCallsOfOneRecordOnThreeNodes(t *testing.T) {
	t.Parallel()
	t.Run("acks=all", func(t *testing.T) { wantCalls(t, -1, "fsync", 3.5, 3.5) })
	t.Run("acks=1", func(t *testing.T) { wantCalls(t, 1, "fsync", 4.5, 3.5) }) // the leader also writes its segment
	t.Run("page-cache", func(t *testing.T) { wantCalls(t, -1, "page-cache", 3.5, 0.5) })
}

func wantCalls(t *testing.T, acks int16, durability string, writes, syncs float64) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "ottla.disk.reserve.bytes=1048576", "ottla.write.buffer.bytes=4194304", "ottla.durability="+durability)
		sockets := new(socketCalls)
		for _, id := range allThree {
			c.world(id).calls = sockets
		}
		c.start(allThree...)
		c.place("t", allThree...)
		files := func(ops vfs.Op) (n int64) {
			for _, id := range allThree {
				n += int64(c.world(id).faults.Count(ops))
			}
			return n
		}
		counts := []struct {
			what   string
			count  func() int64
			budget float64
		}{
			// To producer and consumer, to both followers, and their reports.
			{"messages, each with one write to a socket", sockets.writes.Load, 6.2},
			// From producer and consumer, and of the four messages between the nodes.
			{"reads of sockets", sockets.reads.Load, 6.2},
			{"reads of files", func() int64 { return files(vfs.OpRead) }, 0.1},
			// One on each node.
			{"writes of files", func() int64 { return files(vfs.OpWrite) }, writes},
			{"syncs", func() int64 { return files(vfs.OpSync | vfs.OpSyncFS | vfs.OpSyncDir) }, syncs},
			{"other calls for files", func() int64 {
				return files(vfs.OpAny &^ (vfs.OpRead | vfs.OpWrite | vfs.OpSync | vfs.OpSyncFS | vfs.OpSyncDir))
			}, 0.5},
		}
		const warmUp, records = 1000, 500
		producer, consumer := c.connect(1), c.connect(1)
		passRecords(t, producer, consumer, acks, 0, warmUp)
		var before []int64
		for _, x := range counts {
			before = append(before, x.count())
		}
		passRecords(t, producer, consumer, acks, warmUp, records)
		for i, x := range counts {
			each := float64(x.count()-before[i]) / records
			t.Logf("%.2f %s", each, x.what)
			if each > x.budget {
				t.Errorf("a record needs %.2f %s, and its budget is %v", each, x.what, x.budget)
			}
		}
	})
}
