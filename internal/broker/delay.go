package broker

import (
	"context"

	"ottla/internal/delay"
	"ottla/internal/delay/header"
	"ottla/internal/health"
	"ottla/internal/protocol"
	"ottla/internal/service"
	"ottla/internal/txn"
)

func (n *Node) openDelays() service.Service {
	n.delays = delay.Open(n.host, delay.Options{Reached: n.wall.Reached, Transact: n.transact})
	n.host.Writes.CheckDelayed = n.delays.Check
	n.host.Writes.DelayedBytes = n.delays.Usage
	n.host.Writes.AdmitWithdrawal = n.delays.AdmitWithdrawal
	n.host.Writes.OnlyWithdraw, n.host.Writes.Delivered = header.OnlyWithdraw, header.Delivered
	return n.delays
}

// transact is delay.Options.Transact.
func (n *Node) transact(ctx context.Context, t *delay.Transaction) error {
	p, code := txn.Producer{ID: t.ProducerID, Epoch: t.ProducerEpoch}, protocol.InvalidRequest
	switch t.Step {
	case delay.StepInit:
		timeout := min(delay.TransactionTimeout, n.Config().Producers.TransactionMaxTimeout)
		p, code = n.transactions.Init(ctx, txn.Init{ID: t.ID, Producer: txn.NoProducer, TimeoutMillis: int32(timeout.Milliseconds()), Internal: true})
		t.ProducerID, t.ProducerEpoch = p.ID, p.Epoch
	case delay.StepAdd:
		both := txn.Partitions{}.Append(t.Source, t.Partition).Append(t.Target, t.Partition)
		code = n.transactions.Add(ctx, txn.Add{ID: t.ID, Producer: p, Partitions: both, Internal: true})(t.Target, t.Partition)
	case delay.StepCommit:
		_, code = n.transactions.End(ctx, txn.End{ID: t.ID, Producer: p, Commit: true})
	}
	if code != protocol.None {
		return code
	}
	return nil
}

// describeDelays adds the wanted partitions of delay topics. wanted may be nil.
func (n *Node) describeDelays(s *health.NodeStatus, wanted func(topic string, partition int32) bool) {
	for topic, partitions := range n.delays.Describe() {
		for partition, d := range partitions {
			if wanted != nil && wanted(topic, partition) {
				s.Delays = health.WithDelay(s.Delays, topic, partition, d)
			}
		}
	}
}
