package txn

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/meter"
	"ottla/internal/pattern"
	"ottla/internal/protocol"
)

type (
	described = kmsg.DescribeTransactionsResponseTransactionState
	listed    = kmsg.ListTransactionsResponseTransactionState
)

// Describe answers DescribeTransactions (KIP-664). It charges reqMeter, which may be nil. If that
// fails, the response is incomplete and must not be sent.
func (c *Coordinator) Describe(ctx context.Context, reqMeter *meter.Meter, req *kmsg.DescribeTransactionsRequest) *kmsg.DescribeTransactionsResponse {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	ids := req.TransactionalIDs
	if reqMeter.Charge(len(ids)*meter.Size[described]()) != nil {
		return resp
	}
	resp.TransactionStates = make([]described, len(ids))
	begin := func(i int) *coordinator.Call[*Machine] {
		return c.begin(ctx, ids[i], func(m *Machine, _ coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return coordinator.Answer(to, &kmsg.DescribeTransactionsResponse{TransactionStates: []described{m.describe(reqMeter, ids[i])}})
		})
	}
	coordinator.AskEach(reqMeter, len(ids), begin, func(i int, answer *kmsg.DescribeTransactionsResponse, err error) {
		if err != nil {
			resp.TransactionStates[i] = described{TransactionalID: ids[i], ErrorCode: int16(c.options.Code(err))}
			return
		}
		resp.TransactionStates[i] = answer.TransactionStates[0]
	})
	return resp
}

func (m *Machine) describe(reqMeter *meter.Meter, id string) described {
	t := m.ids.find(id)
	if t == nil || reqMeter.Add(Partitions(t.Topics).size()) != nil {
		return described{TransactionalID: id, ErrorCode: int16(protocol.TransactionalIDNotFound)}
	}
	d := described{
		TransactionalID: id, State: t.State.String(), ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch,
		TimeoutMillis: t.TimeoutMillis, StartTimestamp: t.StartTimestamp,
	}
	for _, topic := range t.Topics {
		d.Topics = append(d.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic(topic))
	}
	return d
}

// List answers ListTransactions with the ids of all shards here, sorted. A shard that loads fails
// the request. See Describe for reqMeter.
func (c *Coordinator) List(ctx context.Context, reqMeter *meter.Meter, req *kmsg.ListTransactionsRequest) *kmsg.ListTransactionsResponse {
	resp := kmsg.NewPtrListTransactionsResponse()
	f, code := newFilter(req)
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp
	}
	led := c.runtime.Led()
	begin := func(i int) *coordinator.Call[*Machine] {
		return c.runtime.Begin(ctx, led[i], func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return coordinator.Answer(to, m.list(at, reqMeter, f))
		})
	}
	var all []listed
	coordinator.AskEach(reqMeter, len(led), begin, func(_ int, answer *kmsg.ListTransactionsResponse, err error) {
		if err == nil {
			all = append(all, answer.TransactionStates...)
		} else if code := c.options.Code(err); code != protocol.NotCoordinator {
			resp.ErrorCode = int16(code)
		}
	})
	if resp.ErrorCode != 0 {
		return resp
	}
	if f.pattern != nil { // here, so that a costly pattern delays no shard
		all = slices.DeleteFunc(all, func(l listed) bool {
			return reqMeter.Add(int(f.pattern.Cost(l.TransactionalID)/stepsPerByte)) != nil || !f.pattern.Match(l.TransactionalID)
		})
	}
	slices.SortFunc(all, func(a, b listed) int { return cmp.Compare(a.TransactionalID, b.TransactionalID) })
	resp.TransactionStates, resp.UnknownStateFilters = all, f.unknown
	return resp
}

// stepsPerByte converts the worst case of a match to the unit of a meter.
const stepsPerByte = 8

// filter is what ListTransactions asks for.
type filter struct {
	states    [kmsg.TransactionStatePrepareEpochFence + 1]bool
	unknown   []string // names that are no states
	producers []int64  // sorted; empty: all
	olderThan int64    // in ms; negative: all (KIP-994)
	pattern   *pattern.Pattern
}

func newFilter(req *kmsg.ListTransactionsRequest) (*filter, protocol.Code) {
	f := &filter{producers: slices.Sorted(slices.Values(req.ProducerIDFilters)), olderThan: req.DurationFilterMillis}
	f.unknown = slices.Clone(req.StateFilters)
	for i := range f.states {
		name := kmsg.TransactionState(i).String()
		f.states[i] = len(req.StateFilters) == 0 || slices.Contains(f.unknown, name)
		f.unknown = slices.DeleteFunc(f.unknown, func(s string) bool { return s == name })
	}
	if expr := req.TransactionalIDPattern; expr != nil && *expr != "" { // KIP-1152
		var err error
		if f.pattern, err = pattern.Compile(*expr); err != nil {
			return nil, protocol.InvalidRegularExpression
		}
	}
	return f, protocol.None
}

func (m *Machine) list(at coordinator.Moment, reqMeter *meter.Meter, f *filter) *kmsg.ListTransactionsResponse {
	resp := kmsg.NewPtrListTransactionsResponse()
	for id, t := range m.ids.all {
		_, named := slices.BinarySearch(f.producers, t.ProducerID)
		if !f.states[t.State] || len(f.producers) > 0 && !named || f.olderThan >= 0 && at.Wall-t.StartTimestamp <= f.olderThan {
			continue
		}
		if reqMeter.Add(2*meter.Size[listed]()+len(id)) != nil {
			break
		}
		resp.TransactionStates = append(resp.TransactionStates, listed{TransactionalID: string(id), ProducerID: t.ProducerID, TransactionState: t.State.String()})
	}
	return resp
}
