package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// ReplicaEnd is where a replica's log ends before an unclean election.
type ReplicaEnd struct {
	Broker int32 `json:"broker"`
	// End is the offset after the last intact record. It is nil if the broker does not run or does not tell.
	End *int64 `json:"end"`
	// LastEpoch is the leader epoch of that record; -1: none, or unknown. A higher epoch wins over a higher End.
	LastEpoch int32 `json:"last_epoch"`
	// Damaged is the number of offsets after End that the log is known to have lost.
	Damaged int64 `json:"damaged,omitempty"`
	// Gone means that the replica has lost its whole log.
	Gone bool `json:"gone,omitempty"`
}

// ElectionLoss is what an unclean election is expected to lose.
type ElectionLoss struct {
	// From is the offset at which the partition continues. It is nil if the candidate's end is unknown.
	From *int64 `json:"from"`
	// Offsets is how far another replica's log is known to reach beyond From, or to have reached.
	Offsets int64 `json:"offsets"`
	// Unknown means that more may be lost: a replica has not told its end, has lost records that it cannot
	// count, or had a later epoch and so may have had other records below From.
	Unknown bool `json:"unknown,omitempty"`
}

type partitionID struct {
	topic [16]byte
	index int32
}

// askLogEnds asks the brokers for the log ends of the partitions without a leader. An end stays unknown
// if its broker does not answer, runs Apache Kafka, or refuses the request.
func askLogEnds(ctx context.Context, cl *kgo.Client, meta *kmsg.MetadataResponse) map[partitionID]protocol.LogEnds {
	var request statusRequest
	for _, t := range meta.Topics {
		asked := kmsg.DescribeLogDirsRequestTopic{Topic: Deref(t.Topic)}
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				asked.Partitions = append(asked.Partitions, p.Partition)
			}
		}
		if len(asked.Partitions) > 0 {
			request.topics = append(request.topics, asked)
		}
	}
	if len(request.topics) == 0 {
		return nil
	}
	all := map[partitionID]protocol.LogEnds{}
	for broker, answer := range request.ask(ctx, cl, BrokerIDs(meta)) {
		if answer.Status == nil {
			continue
		}
		for _, e := range protocol.ParseLogEnds(answer.Status.LogEnds, answer.Status.LogDoubts) {
			id := partitionID{e.TopicID, e.Partition}
			if all[id] == nil {
				all[id] = protocol.LogEnds{}
			}
			all[id][broker] = e
		}
	}
	return all
}

// compare plans an unclean election as the controller decides it. online are the replicas that may lead,
// and running also has those whose log is offline.
func (e *Election) compare(replicas, running, online []int32, ends protocol.LogEnds) {
	for _, id := range replicas {
		end, known := ends[id]
		e.Replicas = append(e.Replicas, replicaEnd(id, end, known))
	}
	var from *int64
	switch {
	case len(online) > 0:
		e.Candidate = ends.Longest(online)
		if end, known := ends[e.Candidate]; known {
			from, e.Empty = new(max(0, end.Offset)), end.Offset == protocol.LogIsGone
		}
	case len(running) > 0:
		e.Candidate, e.Empty, from = running[0], true, new(int64(0))
	default:
		return
	}
	e.Loss = &ElectionLoss{From: from, Unknown: from == nil}
	if from != nil && !ends.ProvesComplete(e.Candidate, replicas) {
		for _, id := range replicas {
			other, known := ends[id]
			e.Loss.add(ends[e.Candidate], other, known)
		}
	}
}

func replicaEnd(broker int32, e protocol.LogEnd, known bool) ReplicaEnd {
	if !known {
		return ReplicaEnd{Broker: broker, LastEpoch: -1}
	}
	r := ReplicaEnd{Broker: broker, End: new(max(0, e.Offset)), LastEpoch: e.LastEpoch, Gone: e.Offset == protocol.LogIsGone}
	if e.Doubt != nil {
		r.Damaged = e.Doubt.Offset - *r.End
	}
	return r
}

// add counts what a replica has or had beyond the elected log.
func (l *ElectionLoss) add(elected, other protocol.LogEnd, known bool) {
	if d := other.Doubt; d != nil {
		other.LastEpoch, other.Offset, known = d.LastEpoch, d.Offset, d.Complete
	}
	l.Offsets = max(l.Offsets, other.Offset-*l.From)
	l.Unknown = l.Unknown || !known || other.LastEpoch > elected.LastEpoch && elected.LastEpoch >= 0
}
