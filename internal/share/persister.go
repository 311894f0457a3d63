package share

import (
	"context"
	"sync"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/share/state"
	"ottla/internal/xsync"
)

// Persister brings operations to their share coordinators.
//
//  1. The metadata tells the coordinator. This node's own is called directly.
//  2. An operation for another node joins the queue of its route: one node, verb and
//     group. A route has one request under way. What arrives meanwhile forms the
//     next request, so many share partitions share a round trip and a flush.
//  3. An operation is repeated while its coordinator moves or loads, for at most
//     share.coordinator.write.timeout.ms. All operations are safe to repeat.
type Persister struct {
	options *Options
	local   *Coordinator
	ctx     context.Context // ends when the node closes
	running sync.WaitGroup

	mu     sync.Mutex
	queues map[route][]*remoteOp // has a key while its goroutine runs
}

type route struct {
	node  int32
	verb  state.Verb
	group string
}

// remoteOp is an operation in a queue. The queue owns op until done is closed.
type remoteOp struct {
	ctx  context.Context
	node int32
	op   state.Op
	done chan struct{}
}

// The pause between two tries doubles from firstPause to longestPause.
const (
	firstPause   = 5 * time.Millisecond
	longestPause = 250 * time.Millisecond
)

// Do does operations and sets their results. COORDINATOR_NOT_AVAILABLE means
// that the time is up and the outcome is unknown. Any goroutine may call it.
func (p *Persister) Do(ctx context.Context, verb state.Verb, ops []state.Op) {
	if len(ops) == 0 {
		return
	}
	if p.options.Image().TopicByName(Topic) == nil {
		p.options.CreateInternalTopic(ctx, Topic)
	}
	ctx, cancel := context.WithTimeout(ctx, p.options.Config().ShareGroups.WriteTimeout)
	defer cancel()
	open := make([]*state.Op, len(ops))
	for i := range ops {
		open[i] = &ops[i]
		ops[i].Err = protocol.CoordinatorNotAvailable
	}
	for range (xsync.Backoff{First: firstPause, Max: longestPause}).Attempts(ctx) {
		if open = p.try(ctx, verb, open); len(open) == 0 {
			return
		}
	}
}

// try sends each operation once. It returns those to repeat, unchanged.
func (p *Persister) try(ctx context.Context, verb state.Verb, ops []*state.Op) (again []*state.Op) {
	img := p.options.Image()
	var local []state.Op
	remote := make([]*remoteOp, len(ops))
	for i, op := range ops {
		if node := coordinatorOf(img, op.Key); node == metadata.NoLeader || node == p.options.NodeID {
			local = append(local, *op) // without a leader the answer is NOT_COORDINATOR
		} else {
			remote[i] = p.enqueue(ctx, route{node, verb, op.Group}, *op)
		}
	}
	p.local.do(ctx, verb, local)
	for i, op := range ops {
		result := *op
		if r := remote[i]; r == nil {
			result, local = local[0], local[1:]
		} else if p.wait(r, op.Key) {
			result = r.op
		}
		if retriable(img, &result) {
			again = append(again, op)
		} else {
			*op = result
		}
	}
	return again
}

// wait reports whether the route answered. It gives up when the coordinator has
// moved: a machine without power does not close its connections.
func (p *Persister) wait(r *remoteOp, key state.Key) bool {
	look := time.NewTicker(longestPause)
	defer look.Stop()
	for {
		select {
		case <-r.done:
			return true
		default:
		}
		if r.ctx.Err() != nil || coordinatorOf(p.options.Image(), key) != r.node {
			return false
		}
		select {
		case <-r.done:
		case <-r.ctx.Done():
		case <-look.C:
		}
	}
}

func coordinatorOf(img *metadata.Image, key state.Key) int32 {
	if at := coordinator.Locate(img, Topic, key.String()); at != nil {
		return at.Leader
	}
	return metadata.NoLeader
}

func retriable(img *metadata.Image, op *state.Op) bool {
	switch protocol.CodeOf(op.Err) {
	case protocol.NotCoordinator, protocol.CoordinatorNotAvailable, protocol.CoordinatorLoadInProgress:
		return true
	case protocol.UnknownTopicOrPartition:
		return op.In(img) != nil // the coordinator's metadata may be behind
	default:
		return false
	}
}

func (p *Persister) enqueue(ctx context.Context, l route, op state.Op) *remoteOp {
	r := &remoteOp{ctx: ctx, node: l.node, op: op, done: make(chan struct{})}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		close(r.done)
		return r
	}
	queue, running := p.queues[l]
	p.queues[l] = append(queue, r)
	if !running {
		p.running.Go(func() {
			for next := p.dequeue(l); len(next) > 0; next = p.dequeue(l) {
				p.send(l, next)
			}
		})
	}
	return r
}

// dequeue takes the operations of a route's next request. It drops those whose
// callers have left. Without any the route ends.
func (p *Persister) dequeue(l route) (next []*remoteOp) {
	p.mu.Lock()
	defer p.mu.Unlock()
	queue := p.queues[l]
	for batches := 0; len(queue) > 0 && len(next) < maxOps && batches < maxBatches; queue = queue[1:] {
		if r := queue[0]; r.ctx.Err() == nil {
			next, batches = append(next, r), batches+len(r.op.Batches)
		}
	}
	if p.queues[l] = queue; len(next) == 0 {
		delete(p.queues, l)
	}
	return next
}

// send makes one request. An operation without an answer keeps the error
// COORDINATOR_NOT_AVAILABLE.
func (p *Persister) send(l route, queued []*remoteOp) {
	ctx, cancel := context.WithTimeout(p.ctx, p.options.Config().ShareGroups.WriteTimeout)
	defer cancel()
	ops := make([]state.Op, len(queued))
	for i, r := range queued {
		ops[i] = r.op
	}
	var results []state.Op
	if resp, err := p.options.Request(ctx, l.node, state.Request(l.verb, ops)); err == nil {
		results = state.Results(resp)
	}
	for i, r := range queued {
		if i < len(results) && results[i].TopicPartition == r.op.TopicPartition {
			r.op.State, r.op.Err = results[i].State, results[i].Err
		}
		close(r.done)
	}
}
