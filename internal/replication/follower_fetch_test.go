package replication

import (
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/protocol"
	"ottla/internal/replica"
)

func TestBacklogSharesAResponseWithPartitionsInSync(t *testing.T) {
	inBubble(t, func(x *fixture) {
		write := func(p *replica.Partition, bytes int) {
			_, err := p.Append(x.batch(0, 0, make([]byte, bytes)), replica.AppendOptions{Acks: 1})
			x.must(err)
			x.must(p.Log().Flush())
		}
		behind, inSync := x.elect(0, 1, 0, 1), x.elect(1, 1, 0, 1, 2)
		for range 30 {
			write(behind, 100_000)
		}
		followers := Followers{
			Replicas: x.Replicas, Image: func() *metadata.Image { return x.Image }, Config: func() *config.Broker { return x.Config },
			Produced: new(metrics.Counter),
		}
		session := followers.NewSession()
		defer session.Close()
		backlog := func() int {
			req := protocol.FetchRequest{ReplicaID: 2, ReplicaEpoch: 9, MaxBytes: 10 << 20}
			for _, partition := range []int32{1, 0} {
				req.Add(topicID, protocol.FetchPartition{Index: partition, LastFetchedEpoch: -1, MaxBytes: 2 << 20})
			}
			x.must(session.Fetch(x.Context(), &req))
			defer session.Release()
			return session.Visited()[1].Read.Records.Len()
		}
		alone := backlog()
		write(inSync, 10)
		shared := backlog()
		followers.Produced.Add(1000)
		if busy := backlog(); alone != 2<<20 || shared != sharedBytes || busy != sharedBytes+2000 {
			x.Errorf("the backlog gets %d bytes alone, %d beside records, and %d beside producers", alone, shared, busy)
		}
	})
}
