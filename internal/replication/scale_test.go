package replication

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/testkit/leaks"
)

// logged is the log of the service.
type logged struct {
	mu    sync.Mutex
	lines []string
}

func (l *logged) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

func (x *fixture) wantOneLine(part string) {
	x.Helper()
	x.log.mu.Lock()
	defer x.log.mu.Unlock()
	if lines := x.log.lines; len(lines) != 1 || !strings.Contains(lines[0], part) {
		x.Errorf("logged %q, want one line with %s", lines, part)
	}
}

// electMany is elect for the first n partitions, in epoch 0 with a full ISR.
func (x *fixture) electMany(n, leader int32) {
	var records []metadata.Message
	for partition := range n {
		r := x.Partition(topicID, partition, 0)
		r.Leader, r.Replicas, r.ISR, r.Directories = leader, []int32{1, 2}, []int32{1, 2}, make([]metadata.UUID, 2)
		records = append(records, r)
	}
	x.Commit(records...)
	for p := range x.Replicas.All() {
		x.service.RoleChanged(p)
	}
}

// followMany follows n partitions on a connection that began after the last was added.
func (x *fixture) followMany(n int32) {
	x.electMany(n, 2)
	x.must((<-x.conns).Close())
	x.conn = <-x.conns
}

// readNamed returns the partitions that the next fetch names.
func (x *fixture) readNamed() (named []int32) {
	for _, t := range x.readFetch().Topics {
		for _, p := range t.Partitions {
			named = append(named, p.Partition)
		}
	}
	return named
}

func TestLargeSessionIsBuiltInSteps(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.followMany(2*maxAdded + 5)
		// A partition that got records is named at once, or it would get them again.
		for i, want := range []int{maxAdded, maxAdded + 1, 5 + 1} {
			named := x.readNamed()
			if waits := x.maxWait > 1; len(named) != want || waits != (i == 2) {
				x.Fatalf("fetch %d names %d partitions and waits %d ms, want %d partitions", i, len(named), x.maxWait, want)
			}
			x.send(x.response(x.records(named[0], 0, 0, 0)))
		}
	})
}

func TestLeavingADeadLeaderDoesNotConnect(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.followMany(2)
		x.readFetch()
		x.must(x.conn.Close())
		synctest.Wait()
		x.elect(0, 1, 1, 1)
		synctest.Wait()
		if len(x.conns) > 0 {
			x.Error("the pause after a failed connection has ended early")
		}
	})
}

func TestFailingPartitionsShareALine(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.followMany(50)
		var refusals []answer
		for _, partition := range x.readNamed() {
			refusals = append(refusals, answer{Partition: partition, ErrorCode: int16(protocol.UnknownTopicID)})
		}
		x.send(x.response(refusals...))
		x.readFetch()
		x.log.lines = x.log.lines[1:] // the first connection
		x.wantOneLine(`"other partitions"=49 leader=2`)
	}, "replica.fetch.backoff.ms=1")
}

func TestLaggingFollowersShareALine(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.electMany(50, 1)
		x.pass(x.Config.Replication.LagTimeMax + 2*time.Second)
		x.wantOneLine(`"other partitions"=49 followers=[2]`)
	})
}

// The bytes are those of metadata, log, partition, and a follower's session.
func TestCostOfAnIdleLeader(t *testing.T) {
	const partitions, limit = 4000, 2450
	inBubble(t, func(x *fixture) {
		followers := Followers{Replicas: x.Replicas, Image: func() *metadata.Image { return x.Image }, Config: func() *config.Broker { return x.Config }}
		session := followers.NewSession()
		defer session.Close()
		bytes := leaks.Retained(func() {
			x.electMany(partitions, 1)
			req := protocol.FetchRequest{ReplicaID: 2, ReplicaEpoch: 9}
			for partition := range int32(partitions) {
				req.Add(topicID, protocol.FetchPartition{Index: partition, LastFetchedEpoch: -1, MaxBytes: 1})
			}
			x.must(session.Fetch(x.Context(), &req))
			session.Release()
			x.pass(checkInterval * 3 / 2)
		}) / partitions
		x.Logf("%d bytes for each partition", bytes)
		if active := len(x.Replicas.TakeActive()); bytes > limit || active > 0 {
			x.Errorf("%d bytes each and %d active partitions, want at most %d and 0", bytes, active, limit)
		}
	})
}
