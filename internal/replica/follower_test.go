package replica

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"ottla/internal/storage"
)

// fetchOnce is one round of a fetcher, for one batch. It tells whether the follower
// has everything.
func fetchOnce(t *testing.T, f *Follower, leader *Partition) bool {
	t.Helper()
	at, err := f.Position()
	if err != nil || at.Offset != f.Log.FlushedOffset() && at.Offset >= leader.HighWatermark() {
		t.Fatalf("position %+v, flushed %d: %v", at, f.Log.FlushedOffset(), err)
	}
	r, err := leader.Read(ReadOptions{Offset: at.Offset, MinOne: true, Isolation: LogEnd, CurrentLeaderEpoch: at.LeaderEpoch, LastFetchedEpoch: at.LastEpoch})
	defer r.Records.Release()
	done := false
	switch {
	case errors.Is(err, storage.ErrOffsetOutOfRange):
		err = f.Restart(r.LogStart)
	case r.Diverging != nil:
		err = f.Truncate(*r.Diverging)
	case err == nil:
		batches := make([]byte, r.Records.Len())
		if done = len(batches) == 0; !done {
			_, err = r.Records.ReadAt(batches, 0)
		}
		err = errors.Join(err, f.Append(batches, r.HighWatermark, r.LogStart))
	}
	if err != nil {
		t.Fatal(err)
	}
	return done
}

func content(t *testing.T, p *Partition, from int64) (all []byte) {
	t.Helper()
	for b, err := range p.Log().Batches(from, p.Log().EndOffset()) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	return all
}

// TestFollowersConverge elects any of three replicas, however little it has, and lets
// the others fetch a part or all. A follower that has everything has the leader's log.
func TestFollowersConverge(t *testing.T) {
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var all [3]*Partition
		for i := range all {
			all[i] = newTestPartition(t, true)
			all[i].node = int32(i + 1)
		}
		for epoch := range int32(20) {
			leader := all[rng.IntN(3)]
			for _, p := range all {
				p.apply(led(leader.node, epoch, leader.node), new(topicConfig()))
			}
			for range rng.IntN(3) {
				mustAppend(t, leader, 1+rng.IntN(3))
			}
			if rng.IntN(8) == 0 {
				mustFlush(t, leader)
				if _, err := leader.DeleteRecords(rng.Int64N(leader.HighWatermark() + 1)); err != nil {
					t.Fatal(err)
				}
			}
			for _, p := range all {
				rounds, done := []int{0, 1, 2, 100}[rng.IntN(4)], p == leader
				for i := 0; i < rounds && !done; i++ {
					done = fetchOnce(t, p.Follower(), leader)
				}
				from := max(p.Log().StartOffset(), leader.Log().StartOffset())
				if !done && rounds == 100 || done && !bytes.Equal(content(t, p, from), content(t, leader, from)) {
					t.Fatalf("seed %d, epoch %d: node %d differs from its leader %d", seed, epoch, p.node, leader.node)
				}
			}
		}
	}
}

// A leader whose log starts at the follower's end cannot tell whether the follower's last
// records diverge. They must never count as committed, also if a crash undoes the new start.
func TestFollowerDropsWhatNobodyCanVerify(t *testing.T) {
	p := newTestPartition(t, true)
	p.apply(led(self, 1, self, other), new(topicConfig()))
	mustAppend(t, p, 3)
	p.apply(led(other, 2, other), new(topicConfig()))
	if err := p.Follower().Append(nil, 3, 3); err != nil || p.Log().Size() > 0 || p.Log().EndOffset() != 3 {
		t.Errorf("%d bytes are left, the log ends at %d: %v", p.Log().Size(), p.Log().EndOffset(), err)
	}
}

func TestFollowerRefuses(t *testing.T) {
	l := newLeader(t, self)
	batches := content(t, l.Partition, 0)
	p := newTestPartition(t, true)
	p.apply(led(other, 2, other), new(topicConfig()))
	old := p.Follower()
	if err := old.Append(batches, 10, 0); !errors.Is(err, storage.ErrFencedEpoch) {
		t.Errorf("a batch of a later epoch: %v", err)
	}
	p.apply(led(other, 3, other), new(topicConfig()))
	if err := old.Append(batches, 10, 0); !errors.Is(err, ErrFencedLeaderEpoch) {
		t.Errorf("a response of an earlier epoch: %v", err)
	}
	corrupt := bytes.Clone(batches)
	corrupt[len(corrupt)-1]++
	if p.Follower().Append(corrupt, 10, 0) == nil {
		t.Error("a corrupt batch was appended")
	}
	wantHW(t, p, 0, "nothing was appended")
	if err := p.Follower().Append(batches, 99, 0); err != nil {
		t.Error(err)
	}
	wantHW(t, p, 10, "the leader is ahead")
}
