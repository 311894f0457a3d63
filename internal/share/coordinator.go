package share

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/meter"
	"ottla/internal/record"
	"ottla/internal/share/state"
)

// Coordinator is the share coordinator. It runs a machine for each partition of
// Topic that this node leads.
type Coordinator struct {
	options  *Options
	runtime  *coordinator.Runtime[*machine]
	refusals atomic.Int64 // for lack of memory

	mu    sync.Mutex
	bytes map[int32]*atomic.Int64 // machine.bytes by partition
}

func newCoordinator(o *Options) *Coordinator {
	c := &Coordinator{options: o, bytes: map[int32]*atomic.Int64{}}
	c.runtime = coordinator.New(coordinator.Options[*machine]{
		Topic: Topic, NodeID: o.NodeID, Open: coordinator.Replicas(o.Replicas, Topic), New: c.newMachine, Act: c.act,
		Now: o.Now, Elapsed: o.Elapsed, Codecs: o.Codecs, Log: o.Log,
		Timeout:     func() time.Duration { return o.Config().ShareGroups.WriteTimeout },
		Compression: func() record.Compression { return record.Compression(o.Config().ShareGroups.Compression) },
	})
	return c
}

func (c *Coordinator) newMachine(partition int32) *machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes[partition] = new(atomic.Int64)
	return &machine{config: c.options.Config, full: c.full, bytes: c.bytes[partition], states: map[state.Key]*stored{}}
}

// full counts a refusal if it returns true.
func (c *Coordinator) full(key state.Key) bool {
	used, limit := c.kept(), c.memory()
	if used < limit || c.options.Reserve.Admit(key.Group, new(stored).bytes(key), used, limit, c.holders) {
		return false
	}
	c.refusals.Add(1)
	return true
}

func (c *Coordinator) memory() int64 {
	return config.MemoryShareStates.Of(c.options.Config().Ottla.MemoryMax)
}

// kept returns the memory of the states of all shards.
func (c *Coordinator) kept() (sum int64) {
	led := c.runtime.Led()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, partition := range led {
		if n := c.bytes[partition]; n != nil {
			sum += n.Load()
		}
	}
	return sum
}

func (c *Coordinator) act(ctx context.Context, shard coordinator.Shard[*machine], action coordinator.Action) {
	switch a := action.(type) {
	case pruneBelow:
		c.prune(ctx, shard, a)
	case remind:
		c.remind(ctx, a)
	}
}

// prune deletes old state. After a failure the next one deletes more.
func (c *Coordinator) prune(ctx context.Context, shard coordinator.Shard[*machine], below pruneBelow) {
	p, err := c.options.Replicas.Partition(Topic, shard.Partition)
	if err == nil && int64(below) > p.Log().StartOffset() {
		_, err = p.DeleteRecords(int64(below))
	}
	if err != nil && ctx.Err() == nil {
		c.options.Log.Warn("old share state was not deleted", "partition", shard.Partition, "error", err)
	}
}

// Answer answers a request of the APIs 83 to 87. It fails only if reqMeter does.
func (c *Coordinator) Answer(ctx context.Context, reqMeter *meter.Meter, req kmsg.Request) (kmsg.Response, error) {
	verb, ops := state.Verb(req.Key()), state.Requested(req)
	if len(ops) > 0 && ops[0].Group == "" {
		ops = nil // as Kafka answers
	}
	if err := reqMeter.Charge(len(ops) * (meter.Lookup + 2*meter.Size[state.Op]())); err != nil {
		return nil, err
	}
	c.do(ctx, verb, ops)
	for i := range ops {
		if ops[i].Err != nil {
			ops[i].State = state.State{Complete: state.Unset}
		}
		if err := reqMeter.Charge(len(ops[i].Batches) * 2 * batchBytes); err != nil {
			return nil, err
		}
	}
	return state.Response(verb, ops), nil
}

// maxOps is the number of operations that one caller has under way, and the
// size of a request to another node. They share a flush.
const maxOps = 512

// do has the shards of this node decide ops, and waits until that is committed.
func (c *Coordinator) do(ctx context.Context, verb state.Verb, ops []state.Op) {
	for len(ops) > 0 {
		calls := make([]*coordinator.Call[*machine], min(len(ops), maxOps))
		for i := range calls {
			op := &ops[i]
			calls[i] = c.runtime.Begin(ctx, c.runtime.Partition(op.String()), func(m *machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
				out := coordinator.Answer(to, nil)
				out.Records = m.decide(at, verb, op)
				return out
			})
		}
		for i, call := range calls {
			if _, err := call.Wait(); err != nil {
				ops[i].Err = c.options.Code(err)
			}
		}
		ops = ops[len(calls):]
	}
}

// summaries returns at most n of the states of the wanted groups in this node's shards, and how many
// there are. It leaves out a shard that does not answer.
func (c *Coordinator) summaries(ctx context.Context, n int, wanted func(group string) bool) (all []state.Op, total int) {
	for _, partition := range c.runtime.Led() {
		before, count := len(all), 0
		_, err := c.runtime.Do(ctx, partition, func(m *machine, _ coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			for key, s := range m.states {
				if s.StartOffset == state.Unset || !wanted(key.Group) {
					continue
				}
				count++
				if len(all) < n {
					all = append(all, state.Op{Key: key, State: s.State})
				}
			}
			return coordinator.Answer(to, nil)
		})
		if err != nil {
			all = all[:before]
			continue
		}
		total += count
	}
	return all, total
}
