package broker

import (
	"context"
	"math"
	"math/rand/v2"
	"time"
)

// producerIDs allocates producer ids from a block granted by the controller, and
// requests a new block when it runs out. A restart discards the rest of the block, so
// no id is issued twice (T1).
//
// Ids increase with random gaps, because a partition identifies a new producer only by
// its id. An attacker who guessed the next id could write its first record. The
// owner's record would then be acknowledged as a duplicate and lost.
type producerIDs struct {
	allocate func(context.Context) (first int64, count int32, err error)

	turn       chan struct{} // a one-token lock for the fields below
	random     *rand.Rand
	next, last int64 // the unused ids of the block: [next, last)
	gap        int64 // the most ids that are skipped in this block
}

// producerIDGap sets the maximum gap: the remaining ids divided by producerIDGap,
// which is 2^28 in a new cluster. A block from the controller spans many gaps.
const producerIDGap = 1 << 35

// producerIDTimeout limits a caller's total wait for other callers and the controller.
const producerIDTimeout = 5 * time.Second

func newProducerIDs(random *rand.Rand, allocate func(context.Context) (first int64, count int32, err error)) *producerIDs {
	return &producerIDs{allocate: allocate, turn: make(chan struct{}, 1), random: random}
}

// Next allocates an id. Callers queue while a block is fetched, at most until ctx is
// done.
func (p *producerIDs) Next(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, producerIDTimeout)
	defer cancel()
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return -1, context.Cause(ctx)
	}
	skip := p.random.Int64N(1 + p.gap)
	if skip >= p.last-p.next {
		first, count, err := p.allocate(ctx)
		if err != nil {
			return -1, err
		}
		p.next, p.last = first, first+int64(count)
		if p.gap = (math.MaxInt64 - first) / producerIDGap; p.gap >= int64(count) {
			p.gap = 0 // Kafka's blocks of 1,000 ids are too small to hide one
		}
		skip = p.random.Int64N(1 + p.gap)
	}
	id := p.next + skip
	p.next = id + 1
	return id, nil
}
