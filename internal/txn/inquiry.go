package txn

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// inquiry asks shards whether they will end some open transactions. A partition knows only the
// producer id, so every shard must answer.
//
// Between nodes it is the field InquiryTag of an empty AddPartitionsToTxn 5:
//
//	request:  proof bool, [shard int32], [producer int64, epoch int16, topic string, partition int32, leader epoch int32], exact bool
//	response: a verdict int32 for each suspect, then true, which release 0.8.0 expects
//
// Rejected: ListTransactions. It silently omits shards that have moved or failed, and ids that the
// broker may not describe.
type inquiry struct {
	// proof makes each shard commit a record before it answers. A deposed coordinator cannot. The
	// record is the tombstone of the empty id, which no producer can have.
	proof bool
	// exact selects judgeExactly, and answers for anyProducer. With proof it also aborts the ongoing
	// transactions that include a partition of the suspects.
	exact    bool
	shards   []int32
	suspects []suspect
}

const (
	// InquiryTag is a tagged field of AddPartitionsToTxn that only Ottla knows.
	InquiryTag = 10_024
	// maxSuspects keeps an inquiry below the frame limit of its API.
	maxSuspects = 2000
)

// suspect is a transaction that is open in a partition.
type suspect struct {
	topicPartition
	Producer
	leaderEpoch int32 // of the node that asks
}

// anyProducer makes a suspect stand for all transactions that include its partition. No id has it,
// not even as its previous one.
var anyProducer = Producer{ID: record.NoProducerID - 1}

// verdict is what a shard knows about a suspect. The highest verdict of all shards counts. From 0
// on the shard will end the transaction, and the verdict is the rest of its timeout in ms.
type verdict int32

const (
	unknown    verdict = -3
	ambiguous  verdict = -2 // an older client has committed: the marker is lost, or a batch came after it; see also inquireKafka
	lostCommit verdict = -1 // the transaction was committed, and the partition has lost its marker
	askAgain   verdict = 0  // in the next search
	included   verdict = 1  // for anyProducer: an ongoing transaction includes the partition
)

func (v verdict) hangs() bool { return v < 0 }

// judge returns the verdict on a suspect with the producer id of s.
func (s *state) judge(at coordinator.Moment, x suspect) verdict {
	switch {
	// A live producer may still add the partition and commit.
	case s.open() && (s.producer() == x.Producer || Partitions(s.Topics).has(x.topic, x.partition)), s.prepared() && s.ended(x.Producer):
		return verdict(s.timeLeft(at).Milliseconds())
	case s.State == completeCommit && s.ended(x.Producer):
		return lostCommit
	case s.State == completeCommit && s.ClientTransactionVersion < version2 && s.producer() == x.Producer:
		return ambiguous
	}
	return unknown
}

// judgeExactly is judge for a log that may lack any number of markers. Two things prove that the
// suspect was not aborted: an epoch of transaction version 2, and an epoch without any abort.
// A decision that is prepared counts at once: its marker may have gone to the last leader.
func (s *state) judgeExactly(_ coordinator.Moment, x suspect) verdict {
	sameEpoch := s.producer() == x.Producer
	switch {
	case sameEpoch && s.open() && s.ClientTransactionVersion >= version2, sameEpoch && s.neverAborted && s.ongoingIn(x):
		return askAgain
	case s.ended(x.Producer) && s.commits(), sameEpoch && s.neverAborted:
		return lostCommit
	}
	return unknown
}

func (s *state) ongoingIn(x suspect) bool {
	return s.State == ongoing && Partitions(s.Topics).has(x.topic, x.partition)
}

// inquire answers an inquiry. numbers are the indexes of its suspects by producer id.
func (m *Machine) inquire(at coordinator.Moment, to coordinator.Ticket, q *inquiry, numbers map[int64][]int) coordinator.Output {
	verdicts, judge := map[int]verdict{}, (*state).judge
	if q.exact {
		judge = (*state).judgeExactly
	}
	for _, t := range m.ids.all {
		for _, i := range numbers[t.ProducerID] {
			if m.fencing && t.ProducerEpoch <= lastEpoch && !t.committingV2() { // its state may be outdated
				return coordinator.Answer(to, &result{code: stillFencing})
			}
			verdicts[i] = judge(t.state, at, q.suspects[i])
		}
		for _, i := range numbers[t.PreviousProducerID] { // the last epoch of an id ends under the next id
			if judge(t.state, at, q.suspects[i]) == lostCommit {
				verdicts[i] = lostCommit
			}
		}
	}
	out := coordinator.Answer(to, &result{verdicts: verdicts})
	if q.proof {
		out.Records = []coordinator.Record{{Key: encodeKey("")}}
	}
	if q.exact && !m.fencing { // fenceAll aborts all transactions anyway
		if torn := m.including(at.Image, q.suspects, verdicts); q.proof {
			m.abortAll(at, torn, &out)
		}
	}
	return out
}

func (q *inquiry) allUnknown() []verdict { return slices.Repeat([]verdict{unknown}, len(q.suspects)) }

// inquireAll asks every shard of the cluster. It fails unless all answer.
func (c *Coordinator) inquireAll(ctx context.Context, q inquiry) ([]verdict, error) {
	verdicts, shards := q.allUnknown(), map[int32][]int32{}
	topic := c.options.Image().TopicByName(Topic)
	if topic != nil {
		for p := range topic.Partitions() {
			shards[p.Leader] = append(shards[p.Leader], p.ID)
		}
	}
	// Without verification a batch can be faster than the metadata of its coordinator.
	if len(shards[metadata.NoLeader]) > 0 || len(shards) == 0 && !c.options.Config().Transactions.Verify {
		return nil, protocol.CoordinatorNotAvailable
	}
	for _, leader := range slices.Sorted(maps.Keys(shards)) {
		found, err := c.inquireAt(ctx, leader, &inquiry{q.proof, q.exact, shards[leader], q.suspects}, int32(topic.NumPartitions()))
		if err != nil {
			return nil, err
		}
		for i, v := range found {
			verdicts[i] = max(verdicts[i], v)
		}
	}
	return verdicts, nil
}

func (c *Coordinator) inquireAt(ctx context.Context, leader int32, q *inquiry, partitions int32) ([]verdict, error) {
	if leader == c.options.NodeID {
		return c.inquireHere(ctx, q)
	}
	to := peer{c.options.Ask, c.options.Image, leader, Partitions{}.Append(Topic, q.shards...)}
	if c.options.RunsKafka != nil && c.options.RunsKafka(leader) {
		return inquireKafka(ctx, to, q, partitions)
	}
	return inquireOttla(ctx, to, q)
}

func inquireOttla(ctx context.Context, to kmsg.Requestor, q *inquiry) ([]verdict, error) {
	req := &kmsg.AddPartitionsToTxnRequest{Version: 5}
	req.UnknownTags.Set(InquiryTag, q.encode())
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	if resp.ErrorCode != 0 {
		return nil, protocol.Code(resp.ErrorCode)
	}
	body, _ := protocol.Tag(&resp.UnknownTags, InquiryTag)
	r, verdicts := kbin.Reader{Src: body}, make([]verdict, len(q.suspects))
	for i := range verdicts {
		verdicts[i] = verdict(r.Int32())
	}
	return verdicts, r.Complete()
}

func (c *Coordinator) inquireHere(ctx context.Context, q *inquiry) (verdicts []verdict, failed error) {
	verdicts, numbers := q.allUnknown(), map[int64][]int{}
	for i, x := range q.suspects {
		numbers[x.ID] = append(numbers[x.ID], i)
	}
	begin := func(i int) *coordinator.Call[*Machine] {
		return c.runtime.Begin(ctx, q.shards[i], func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return m.inquire(at, to, q, numbers)
		})
	}
	coordinator.AskEach(nil, len(q.shards), begin, func(_ int, answer *result, err error) {
		if err == nil && answer.code != protocol.None {
			err = answer.code
		}
		if err != nil {
			failed = err
			return
		}
		for i, v := range answer.verdicts {
			verdicts[i] = max(verdicts[i], v)
		}
	})
	// A deposed leader has missed the marker. The node that sent it knows the new leader.
	img := c.options.Image()
	for i, x := range q.suspects {
		if x.deposed(img) {
			verdicts[i] = max(verdicts[i], askAgain)
		}
	}
	return verdicts, failed
}

// deposed tells whether the partition has a later leader epoch than the node that asks.
func (x suspect) deposed(img *metadata.Image) bool {
	topic := img.TopicByName(x.topic)
	if topic == nil {
		return false
	}
	p := topic.Partition(x.partition)
	return p != nil && p.LeaderEpoch > x.leaderEpoch
}

// Inquire answers a node that searches for hanging transactions. body is the value of its
// InquiryTag. Each shard is asked at most once.
func (c *Coordinator) Inquire(ctx context.Context, body []byte) *kmsg.AddPartitionsToTxnResponse {
	q, ok := parseInquiry(body)
	if !ok {
		return &kmsg.AddPartitionsToTxnResponse{ErrorCode: int16(protocol.InvalidRequest)}
	}
	verdicts, err := c.inquireHere(ctx, q)
	if err != nil {
		return &kmsg.AddPartitionsToTxnResponse{ErrorCode: int16(c.options.Code(err))}
	}
	var answer []byte
	for _, v := range verdicts {
		answer = kbin.AppendInt32(answer, int32(v))
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	resp.UnknownTags.Set(InquiryTag, kbin.AppendBool(answer, true))
	return resp
}

func (q *inquiry) encode() []byte {
	b := kbin.AppendArrayLen(kbin.AppendBool(nil, q.proof), len(q.shards))
	for _, shard := range q.shards {
		b = kbin.AppendInt32(b, shard)
	}
	b = kbin.AppendArrayLen(b, len(q.suspects))
	for _, x := range q.suspects {
		b = kbin.AppendInt16(kbin.AppendInt64(b, x.ID), x.Epoch)
		b = kbin.AppendInt32(kbin.AppendString(b, x.topic), x.partition)
		b = kbin.AppendInt32(b, x.leaderEpoch)
	}
	return kbin.AppendBool(b, q.exact)
}

func parseInquiry(body []byte) (q *inquiry, ok bool) {
	r := kbin.Reader{Src: body}
	q = &inquiry{proof: r.Bool()}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		q.shards = append(q.shards, r.Int32())
	}
	slices.Sort(q.shards)
	q.shards = slices.Compact(q.shards)
	n := r.ArrayLen()
	for range min(n, maxSuspects) {
		p := Producer{r.Int64(), r.Int16()}
		q.suspects = append(q.suspects, suspect{topicPartition{r.String(), r.Int32()}, p, r.Int32()})
	}
	q.exact = r.Bool()
	return q, n <= maxSuspects && r.Ok()
}
