package client

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/placement"
)

// ListMoves lists the moves that the controller is working on.
func ListMoves(ctx context.Context, cl *kgo.Client, timeout time.Duration) (moves []placement.Move, err error) {
	request := kmsg.NewPtrListPartitionReassignmentsRequest()
	request.TimeoutMillis = int32(timeout.Milliseconds())
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			target := placement.Partition{Topic: t.Topic, Index: p.Partition, Replicas: except(p.Replicas, p.RemovingReplicas)}
			moves = append(moves, placement.Move{Partition: target, From: except(p.Replicas, p.AddingReplicas)})
		}
	}
	slices.SortFunc(moves, func(a, b placement.Move) int { return ComparePlaced(a.Partition, b.Partition) })
	return moves, kerr.ErrorForCode(response.ErrorCode)
}

// MeasuredMove has the sums over the new replicas of a partition.
type MeasuredMove struct {
	placement.Move
	Bytes  int64 `json:"bytes"`
	Copied int64 `json:"copied_bytes"`
	// Unknown means that no old replica has told its size, or that the broker of a new one has not answered.
	Unknown bool `json:"-"`
}

// MeasureMoves asks the brokers for sizes. They only inform, so a broker that does not
// answer counts as empty.
func MeasureMoves(ctx context.Context, cl *kgo.Client, moves []placement.Move, timeout time.Duration) []MeasuredMove {
	measured := make([]MeasuredMove, len(moves))
	if len(moves) == 0 {
		return measured
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dirs, _ := kadm.NewClient(cl).DescribeAllLogDirs(ctx, nil) // with a list, kgo would ask the replicas that it has cached
	size := func(move placement.Move, broker int32) int64 {
		replica, _ := dirs[broker].LookupPartition(move.Topic, move.Index)
		return replica.Size
	}
	for i, move := range moves {
		var whole int64
		for _, id := range move.From {
			whole = max(whole, size(move, id))
		}
		measured[i].Move = move
		measured[i].Unknown = !slices.ContainsFunc(move.From, func(id int32) bool { return len(dirs[id]) > 0 })
		for _, id := range move.Added() {
			measured[i].Unknown = measured[i].Unknown || len(dirs[id]) == 0
			measured[i].Bytes += whole
			measured[i].Copied += min(whole, size(move, id))
		}
	}
	return measured
}

// Percent is how much of the move is copied.
func (m MeasuredMove) Percent() int64 { return 100 * m.Copied / max(m.Bytes, 1) }

// ComparePlaced orders partitions by topic and index.
func ComparePlaced(a, b placement.Partition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
}
