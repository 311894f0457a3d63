package controller

import (
	"fmt"
	"math"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/raft"
)

// Recovery is the first state of a quorum that is made from one survivor's metadata.
type Recovery struct {
	Records []metadata.Message
	// Led and Elsewhere count the partitions that the survivor has in sync according to its
	// metadata, and those that only other brokers have.
	Led, Elsewhere int
	// Compared counts the partitions that have no leader until their logs are compared.
	Compared int
	// Behind and Absent name the partitions that only lost voters had in sync. Of the
	// former a replica is left, which may lack records.
	Behind, Absent []string
}

// Recover decides the state after a loss of the voters lost. They may have gone on
// without the survivor, so all epochs and producer ids skip what they can have used.
func Recover(img *metadata.Image, survivor int32, lost []int32) (*Recovery, error) {
	producerIDs, err := SkipProducerIDs(img)
	if err != nil {
		return nil, err
	}
	r := &Recovery{}
	for m := range img.Records() {
		if _, open := m.(*metadata.BeginTransactionRecord); open {
			break // the rest never ended
		}
		switch m := m.(type) {
		case *metadata.ProducerIdsRecord:
			continue
		case *metadata.RegisterBrokerRecord:
			if m.BrokerID == survivor { // only such a broker may be in an ISR (R3)
				m.Fenced, m.InControlledShutdown = false, false
			}
		case *metadata.PartitionRecord:
			name := fmt.Sprint(img.TopicByID(m.TopicID).Name, "-", m.PartitionID)
			if max(m.LeaderEpoch, m.PartitionEpoch) > math.MaxInt32-2*raft.EpochGap {
				return nil, fmt.Errorf("a recovery of the quorum must raise the epochs of %s, but they are too close to their maximum", name)
			}
			m.LeaderEpoch += raft.EpochGap
			m.PartitionEpoch += raft.EpochGap
			m.LastISR, m.Quorum = nil, 0
			r.elect(name, m, survivor, lost)
			if ComparesLogs(img, m.Replicas) {
				r.Compared++
				forgetISR(m, lost)
			}
		}
		r.Records = append(r.Records, m)
	}
	r.Records = append(r.Records, producerIDs)
	return r, nil
}

// SkipProducerIDs returns a record that skips all ids which a cluster can have used after img.
func SkipProducerIDs(img *metadata.Image) (*metadata.ProducerIdsRecord, error) {
	const producerIDGap = raft.EpochGap * maxProducerIDBlock
	next := img.NextProducerID()
	if next <= 0 {
		next = firstProducerIDs
	}
	if next > math.MaxInt64-2*producerIDGap {
		return nil, fmt.Errorf("a recovery of the quorum must skip some producer ids, but the next id, %d, is too close to the maximum", next)
	}
	return &metadata.ProducerIdsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: next + producerIDGap}, nil
}

// elect takes the lost voters out of a partition's ISR. Otherwise the brokers that start
// again would leave it first, and only lost ones would stay eligible.
func (r *Recovery) elect(name string, p *metadata.PartitionRecord, survivor int32, lost []int32) {
	switch complete := without(union(p.ISR, p.EligibleLeaderReplicas), lost); {
	case slices.Contains(complete, survivor):
		r.Led++
		p.Leader, p.ISR, p.EligibleLeaderReplicas, p.LastKnownELR = survivor, []int32{survivor}, nil, nil
	case len(complete) > 0:
		r.Elsewhere++
		if isr := without(p.ISR, lost); len(isr) > 0 {
			if p.ISR = isr; !slices.Contains(isr, p.Leader) {
				p.Leader = isr[0]
			}
		}
	case len(without(p.Replicas, lost)) > 0:
		r.Behind = append(r.Behind, name)
	default:
		r.Absent = append(r.Absent, name)
	}
}

// forgetISR leaves the election to the comparison of logs (longest_log.go). The lost voters may have
// gone on without the survivor, so its metadata does not prove that any replica is complete. The
// likeliest one counts as the last leader. The partition recovers, because that is only a guess.
func forgetISR(p *metadata.PartitionRecord, lost []int32) {
	likeliest := slices.Concat(without(union(p.ISR, p.EligibleLeaderReplicas), lost), p.ISR, p.LastKnownELR, p.Replicas)[0]
	p.Leader, p.ISR, p.EligibleLeaderReplicas, p.LastKnownELR = metadata.NoLeader, []int32{}, nil, []int32{likeliest}
	p.LeaderRecoveryState = 1
}
