package service

import (
	"context"
	"errors"
	"iter"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/quota"
	"ottla/internal/record"
	"ottla/internal/replica"
)

// WriterKind is the part of Ottla, or the client, that writes. The numbers are sent between nodes.
type WriterKind uint8

// The kinds of writers.
const (
	Producer    WriterKind = iota
	DeadLetters            // of a share group
	Delivery               // of delayed records
	Mirror
	Restore
	Internal // the node's own state: the audit log, the schemas, the checkpoints of a delay topic
	writerKinds
)

type checks uint8

const (
	checkStorage checks = 1 << iota
	checkSchemas
	checkDelay
)

// exemptions has the checks that a kind of writer skips. A kind without a row skips none.
var exemptions = [writerKinds]checks{
	// A record often fails because it fits no schema. Refusing its letter would stop the group.
	DeadLetters: checkSchemas,
	// The source has taken these records, and a copy must have the same offsets.
	Mirror: checkSchemas | checkDelay,
	// This topic has held these records.
	Restore: checkSchemas | checkDelay | checkStorage,
	// Whoever may alter a topic could otherwise stop the audit log, or the deliveries that free its space.
	Internal: checkSchemas | checkDelay | checkStorage,
}

// Writer is who writes, and for whom.
type Writer struct {
	Kind WriterKind
	// User is the one whose rights apply. Without a principal the broker writes with its own.
	User acl.Caller
	// Account is the one whose storage quota applies, besides the topic's. It may be empty.
	Account quota.Client
	// Authorized tells that Write on the topic is decided already. Produce does that before it
	// looks for the partition, so that a stranger learns nothing of the topic.
	Authorized bool
}

// WriteCheck decides whether a topic takes records. The leader of a partition calls Check before
// each append. Only transaction markers and the records of coordinators pass unasked.
//
// What must hold at the instant of the append is checked under the partition's lock instead: that
// this node leads, and that a mirror or a restore is the only writer of its topic.
type WriteCheck struct {
	NodeID   int32
	Image    func() *metadata.Image
	Replicas *replica.Manager
	Codecs   *record.Codecs
	// Authorizer and Quotas may be nil.
	Authorizer *acl.Authorizer
	Quotas     *quota.Manager
	// ValidateSchemas asks the schema registry. It fails with REQUEST_TIMED_OUT if that cannot answer.
	// Its error quotes only schemas of topics for which describes is true.
	ValidateSchemas func(ctx context.Context, topic string, rules config.SchemaValidation, records iter.Seq2[record.Record, error], describes func(topic string) bool) error
	// CheckDelayed refuses a batch for a delay topic if a record could not be delivered.
	CheckDelayed func(ctx context.Context, p *replica.Partition, batch record.Batch, mayDelete func() bool) error
	// DelayedBytes is the size with which a partition of a delay topic counts for storage quotas.
	DelayedBytes func(*replica.Partition) int64
	// AdmitWithdrawal counts the bytes of cancels and skips beyond a storage quota. It is false if there are too many.
	AdmitWithdrawal func(p *replica.Partition, bytes int) bool
	// OnlyWithdraw tells whether each record cancels or skips a delayed one. Delivered blanks those that do.
	OnlyWithdraw func(iter.Seq2[record.Record, error]) bool
	Delivered    func(iter.Seq2[record.Record, error]) iter.Seq2[record.Record, error]
}

// Check returns why a writer may not append records to a partition. Only a mirror and a restore
// may pass more than one batch. Without a batch it tells whether there is space.
// No lock may be held: the registry may have to read its log.
func (c *WriteCheck) Check(ctx context.Context, w *Writer, p *replica.Partition, batches []byte) error {
	topic, applies := p.TopicPartition().Topic, ^exemptions[w.Kind]
	if !w.Authorized && !c.allows(w, acl.Write, topic) {
		return protocol.TopicAuthorizationFailed
	}
	if w.Kind == DeadLetters && (!p.TakesDeadLetters() || config.IsInternal(topic)) {
		return protocol.Errorf(protocol.InvalidTopicException, "Topic %s takes no dead letters: it is internal, or does not have %s=true.", topic, config.DeadLettersEnable)
	}
	if w.Kind == Producer && len(batches) >= record.HeaderLen && record.Batch(batches).ProducerEpoch() == record.LetterEpoch {
		return protocol.Errorf(protocol.InvalidRecord, "The producer epoch %d marks dead letters, which only brokers write.", record.LetterEpoch)
	}
	if applies&checkStorage != 0 && c.Quotas.AnyStorage() {
		topics := quota.Topics{Measure: c.measure, Writable: func() []string { return c.writable(w) }, Delivers: w.Kind == Delivery}
		if err := c.Quotas.Store(w.Account, topic, len(batches), topics); err != nil {
			if err = c.exempt(err, applies, p, batches); err != nil {
				return err
			}
		}
	}
	if len(batches) == 0 {
		return nil
	}
	if rules := p.SchemaValidation(); applies&checkSchemas != 0 && rules.Enabled() {
		if err := c.schemas(ctx, w, p, rules, batches); err != nil {
			return err
		}
	}
	if target := p.Delay().Target; applies&checkDelay != 0 && target != "" {
		return c.delayed(ctx, w, p, target, batches)
	}
	return nil
}

// maxWithdrawalBytes is the size of a cancel or a skip up to which it passes a storage quota.
const maxWithdrawalBytes = 4 << 10

// exempt returns the refusal of a quota, unless a batch only cancels or skips delayed records. That frees space.
func (c *WriteCheck) exempt(refusal error, applies checks, p *replica.Partition, batch record.Batch) error {
	switch {
	case applies&checkDelay == 0 || p.Delay().Target == "" || len(batch) == 0:
		return refusal
	case checkReadable(p, batch) != nil || !c.OnlyWithdraw(batch.Records(c.Codecs)):
		return refusal
	case len(batch) > maxWithdrawalBytes*int(batch.Count()):
		return protocol.Errorf(protocol.PolicyViolation, "A storage quota is reached. A record that cancels a delayed record is still accepted, but only with at most %d bytes: send it without a value.", maxWithdrawalBytes)
	case !c.AdmitWithdrawal(p, len(batch)): // the room grows again, and clients retry this code as for a full disk
		return protocol.Errorf(protocol.KafkaStorageError, "A storage quota is reached, and the topic has already accepted far more cancellations than it had delayed records: send this one again later.")
	}
	return nil
}

// markerBytes is about the size of a transaction's marker.
const markerBytes = 80

// AdmitMarker tells whether the storage quotas let a writer add a partition to a transaction. Beyond a
// quota, the marker in a delay topic counts as a cancel, because the transaction may have only those.
func (c *WriteCheck) AdmitMarker(ctx context.Context, w *Writer, p *replica.Partition) bool {
	return !errors.Is(c.Check(ctx, w, p, nil), protocol.PolicyViolation) || p.Delay().Target != "" && c.AdmitWithdrawal(p, markerBytes)
}

func (c *WriteCheck) allows(w *Writer, op acl.Operation, topic string) bool {
	return c.Authorizer == nil || w.User.Principal == "" || c.Authorizer.Authorize(w.User, op, acl.Topic, topic)
}

func (c *WriteCheck) schemas(ctx context.Context, w *Writer, p *replica.Partition, rules config.SchemaValidation, batch record.Batch) error {
	if err := checkReadable(p, batch); err != nil {
		return err
	}
	records := batch.Records(c.Codecs)
	if p.Delay().Target != "" {
		if c.OnlyWithdraw(records) { // also while the registry is away
			return nil
		}
		records = c.Delivered(batch.Records(c.Codecs))
	}
	return c.ValidateSchemas(ctx, p.TopicPartition().Topic, rules, records, func(topic string) bool { return c.describes(w, topic) })
}

// describes tells whether whoever reads a writer's error may describe a topic. Only a producer's
// error goes to one known user. The others are shown in a status.
func (c *WriteCheck) describes(w *Writer, topic string) bool {
	return c.Authorizer == nil || w.Kind == Producer && c.Authorizer.Probe(w.User, acl.Describe, acl.Topic, topic)
}

// delayed checks a batch for a delay topic. It ends in the target, so the user needs Write there.
func (c *WriteCheck) delayed(ctx context.Context, w *Writer, p *replica.Partition, target string, batch record.Batch) error {
	if !c.allows(w, acl.Write, target) {
		return protocol.Errorf(protocol.TopicAuthorizationFailed, "Records of a delay topic also need the right to write to its target.")
	}
	if err := checkReadable(p, batch); err != nil {
		return err
	}
	return c.CheckDelayed(ctx, p, batch, func() bool { return c.allows(w, acl.Delete, p.TopicPartition().Topic) })
}

// checkReadable comes before a batch is unpacked.
func checkReadable(p *replica.Partition, batch record.Batch) error {
	if err := p.Leads(replica.NoEpoch); err != nil {
		return err
	}
	if len(batch) > p.MaxMessageBytes() {
		return protocol.MessageTooLarge
	}
	return batch.CheckCRC()
}

// writable is quota.Topics.Writable.
func (c *WriteCheck) writable(w *Writer) (names []string) {
	for t := range c.Image().Topics() {
		if !config.Internal(t.Name).BrokersWrite && c.Authorizer.Probe(w.User, acl.Write, acl.Topic, t.Name) {
			names = append(names, t.Name)
		}
	}
	return names
}

// measure is quota.Topics.Measure.
func (c *WriteCheck) measure(topic string) (u quota.Usage) {
	if t := c.Image().TopicByName(topic); t != nil {
		u.Partitions = t.NumPartitions()
	}
	for i := range int32(u.Partitions) {
		p, err := c.Replicas.Partition(topic, i)
		if err != nil {
			continue
		}
		overhead, delays := p.Overhead(), p.Delay().Target != ""
		switch {
		case p.Leader() == c.NodeID:
			u.Led, u.Bytes, u.Overhead = u.Led+1, u.Bytes+c.size(p)+overhead, u.Overhead+overhead
			if delays {
				u.Pending = u.Bytes
			}
		case !delays: // only the leader knows what is pending
			u.Followed += p.Size() + overhead
		}
	}
	return u
}

func (c *WriteCheck) size(p *replica.Partition) int64 {
	if p.Delay().Target != "" {
		return c.DelayedBytes(p)
	}
	return p.Size()
}

// Wrote takes the storage.Appended.Surplus of a write that Check has allowed. The next measurement
// would be too late: until then, compressed batches can become a thousand times their size.
func (c *WriteCheck) Wrote(w *Writer, p *replica.Partition, surplus int64) {
	if surplus > 0 && c.Quotas.AnyStorage() {
		c.Quotas.StoredMore(w.Account, p.TopicPartition().Topic, surplus)
	}
}
