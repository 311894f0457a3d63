package delay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/former"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/recordschema"
	"ottla/internal/replica"
	"ottla/internal/runas"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

// The requests between nodes.
const (
	transact service.Kind = 2
	deliver  service.Kind = 3
)

// The values of Transaction.Step. The numbers are sent between nodes.
const (
	StepInit int8 = iota // returns a new epoch, when the last transaction has ended
	StepAdd              // adds Partition of Source and of Target
	StepCommit
)

const (
	// requestTimeout bounds a step.
	requestTimeout = 20 * time.Second
	// TransactionTimeout ends the transaction of a leader that has no successor.
	TransactionTimeout = 3 * requestTimeout
	// leaderCheck is how often a request without an answer looks for a new leader.
	leaderCheck = 250 * time.Millisecond
)

// producer is the transactional producer of a delay partition. After any error it needs a new
// epoch, which aborts what is open and fences the requests that are still under way.
type producer struct {
	*Service
	leadership *replica.Leadership
	state      Transaction
	hasEpoch   bool
	// targetFull is set after the target has refused records for its storage quota.
	targetFull bool
	// The next sequence numbers in the delay partition and in the target.
	checkpoints, records int32
}

func (s *Service) newProducer(l *replica.Leadership) *producer {
	tp := l.Partition.TopicPartition()
	id := fmt.Sprintf("%s%s-%d", config.DelayTransactionalIDs, metadata.FormatUUID(tp.TopicID), tp.Partition)
	// The id of the first original lets 'ottla delay start' tell the deliveries of a copy from those of a namesake.
	text, _ := s.host.Image().Config(metadata.ResourceTopic, tp.Topic, config.FormerTopics)
	if all := former.Parse(text); len(all) > 0 {
		id += "-" + all[len(all)-1].ID
	}
	return &producer{Service: s, leadership: l, state: Transaction{ID: id, Source: tp.Topic, Partition: tp.Partition}}
}

// init gets an epoch unless there is one.
func (p *producer) init(ctx context.Context) error {
	if p.hasEpoch {
		return nil
	}
	p.host.CreateInternalTopic(ctx, config.TransactionsTopic)
	err := p.ask(ctx, StepInit)
	p.hasEpoch, p.checkpoints, p.records = err == nil, 0, 0
	return err
}

// commit writes records and their checkpoint in one transaction. The checkpoint goes first:
// a deposed leader, which may have missed a cancel, cannot replicate it.
func (p *producer) commit(ctx context.Context, to *target, t *taken) error {
	if err := p.init(ctx); err != nil {
		return err
	}
	// Each aborted attempt adds a marker to the target, so a full one is asked without a transaction.
	if p.targetFull {
		if err := p.send(ctx, to, nil); p.targetFull {
			return notTaken(to, t, err)
		}
	}
	p.hasEpoch, p.state.Target = false, to.name
	if err := p.ask(ctx, StepAdd); err != nil {
		return err
	}
	if err := p.writeCheckpoint(ctx, to, t); err != nil {
		return fmt.Errorf("the progress of the delivery cannot be saved: %w", err)
	}
	if err := p.writeRecords(ctx, to, t.entries); err != nil {
		return notTaken(to, t, err)
	}
	if err := p.ask(ctx, StepCommit); err != nil {
		return err
	}
	p.hasEpoch = true
	p.checkpoints = record.IncrementSequence(p.checkpoints, 1)
	p.records = record.IncrementSequence(p.records, int32(len(t.entries)))
	return nil
}

func notTaken(to *target, t *taken, cause error) error {
	return fmt.Errorf("the target topic %s does not take the record at offset %d: %w", to.name, t.entries[0].Offset, cause)
}

func (p *producer) info(sequence int32) record.ProducerInfo {
	return record.ProducerInfo{ID: p.state.ProducerID, Epoch: p.state.ProducerEpoch, BaseSequence: sequence}
}

func (p *producer) writeCheckpoint(ctx context.Context, to *target, t *taken) error {
	l := p.leadership
	batch, err := checkpointBatch(t.checkpoint, to.id, p.host.Now().UnixMilli(), p.info(p.checkpoints))
	if err != nil {
		return err
	}
	return p.host.Append(ctx, service.Writer{Kind: service.Internal}, l.Partition, l.Epoch, batch, requestTimeout)
}

func (p *producer) writeRecords(ctx context.Context, to *target, entries []entry) error {
	batch, err := deliveryBatch(p.leadership.Partition.TopicPartition(), entries, p.host.Now().UnixMilli(), p.info(p.records), p.host.Codecs)
	if err != nil {
		return err
	}
	return p.send(ctx, to, batch)
}

// send without a batch only asks for space.
func (p *producer) send(ctx context.Context, to *target, batch record.Batch) error {
	request := &Delivery{TargetID: to.id, Partition: p.state.Partition, Batch: batch, User: to.user}
	err := p.call(ctx, service.Call{Topic: to.name, Partition: request.Partition, Kind: deliver, Request: request, Response: new(Delivery)})
	p.targetFull = errors.Is(err, protocol.PolicyViolation)
	return err
}

func (p *producer) ask(ctx context.Context, step int8) error {
	home := coordinator.Locate(p.host.Image(), config.TransactionsTopic, p.state.ID)
	if home == nil {
		return fmt.Errorf("the topic %s does not exist yet; the log says why", config.TransactionsTopic)
	}
	p.state.Step = step
	var answer Transaction
	if err := p.call(ctx, service.Call{Topic: config.TransactionsTopic, Partition: home.ID, Kind: transact, Request: &p.state, Response: &answer}); err != nil {
		return fmt.Errorf("the transaction coordinator for partition %d of %s: %w", home.ID, config.TransactionsTopic, err)
	}
	p.state.ProducerID, p.state.ProducerEpoch = answer.ProducerID, answer.ProducerEpoch
	return nil
}

// call gives up when the partition has another leader. So a frozen broker delays no longer than its failover.
func (s *Service) call(ctx context.Context, c service.Call) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	leader := func() int32 {
		if t := s.host.Image().TopicByName(c.Topic); t != nil && t.Partition(c.Partition) != nil {
			return t.Partition(c.Partition).Leader
		}
		return metadata.NoLeader
	}
	asked := leader()
	slow := time.AfterFunc(leaderCheck, func() {
		defer cancel()
		for leader() == asked {
			if !xsync.Sleep(ctx, leaderCheck) {
				return
			}
		}
	})
	defer slow.Stop()
	return s.host.Call(ctx, c)
}

func (s *Service) serveTransaction(ctx context.Context, t *Transaction) (recordschema.Value, error) {
	return t, s.options.Transact(ctx, t)
}

// serveDelivery needs no verification: the partition was added before, and every end but a commit raises the epoch.
func (s *Service) serveDelivery(ctx context.Context, d *Delivery) (recordschema.Value, error) {
	t := s.host.Image().TopicByID(d.TargetID)
	if t == nil {
		return nil, protocol.UnknownTopicID
	}
	if _, err := s.findTarget(t.Name, d.Partition); err != nil {
		return nil, err
	}
	p, err := s.host.Replicas.Partition(t.Name, d.Partition)
	if err != nil {
		return nil, err
	}
	if p.TopicPartition().TopicID != d.TargetID {
		return nil, protocol.UnknownTopicID
	}
	writer := s.host.Writes.WriterFor(service.Delivery, runas.Setting{User: d.User}.Caller())
	if len(d.Batch) == 0 {
		return new(Delivery), s.host.Writes.Check(ctx, &writer, p, nil)
	}
	batch, err := record.Single(d.Batch)
	if err != nil {
		return nil, err
	}
	return new(Delivery), s.host.Append(ctx, writer, p, replica.NoEpoch, batch, requestTimeout)
}
