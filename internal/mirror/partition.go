package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

const (
	// patience is how long a problem may last before it is a warning. A failover takes less.
	patience = 10 * time.Second
	// quiet is how long a partition must have got no records before its promotion.
	quiet = 2 * time.Second
	// The pause after a failure grows from firstRetry to lastRetry.
	firstRetry = 100 * time.Millisecond
	lastRetry  = 3 * time.Second
	maxProblem = 600
)

// partition is a mirrored partition while this broker leads it.
type partition struct {
	*replica.Leadership
	service *Service
	tp      storage.TopicPartition
	beganMs int64

	mu sync.Mutex
	// route is nil while nothing is fetched. A response for another one is dropped.
	route *route
	// busy is set while the log is being changed.
	busy bool
	// problem is the last failure since the log has advanced, which it did up to reached.
	problem           string
	stop              link.Stop
	reached           int64
	matches, diverged bool
	failures          int
	// These are times of Host.Elapsed. The failures reach from failingSince to failedAt. heardAt is when
	// the last fetch that was answered was sent, or the end of a pause that a rate or a quota asks for.
	failingSince, failedAt, retryAt, heardAt, quietAt time.Duration
	sourceStart, sourceEnd                            int64
	// throttledUntil is the end of a pause above maxRefusal that the source has demanded for a quota.
	throttledUntil time.Duration
	// At currentMs the log had all that the source had. The same holds for goal.ms once it reaches goal.end.
	currentMs int64
	goal      struct{ ms, end int64 }
	// emptyMs is when the log got its first records, if that was in this leadership.
	emptyMs int64
	gaps    gaps
	// toldStart is the log start that limitRetention has last seen.
	toldStart int64
}

func (s *Service) newPartition(l *replica.Leadership) *partition {
	_, end := l.Partition.Bounds()
	context.AfterFunc(l.Context, func() { l.Partition.KeepFrom(0) })
	return &partition{
		Leadership: l, service: s, tp: l.Partition.TopicPartition(), beganMs: s.host.Now().UnixMilli(),
		reached: end, sourceStart: -1, sourceEnd: -1, failingSince: s.host.Elapsed(),
	}
}

func (p *partition) ended() bool { return p.Context.Err() != nil }

func (p *partition) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

// write runs change, unless the log is being changed or allowed is false. A promotion that finds
// the partition stopped and not busy therefore knows the last offset.
func (p *partition) write(allowed func() bool, change func() error) error {
	p.mu.Lock()
	enters := !p.busy && allowed()
	p.busy = p.busy || enters
	p.mu.Unlock()
	if !enters {
		return errDropped
	}
	defer p.update(func() { p.busy = false })
	return change()
}

var errDropped = errors.New("the partition has changed meanwhile")

// divergence means that the source has other records at offsets that are here.
type divergence struct{ offset int64 }

func (d divergence) Error() string {
	return fmt.Sprintf("the source has other records at offset %d, as after a loss of its data. The records here stay", d.offset)
}

// stopError is a problem that only an operator can end.
type stopError struct {
	error
	kind link.Stop
}

func stopf(kind link.Stop, format string, args ...any) error {
	return stopError{fmt.Errorf(format+". The records here stay", args...), kind}
}

// fail ends a route, which is nil before the partition has one.
func (p *partition) fail(r *route, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.route != r {
		return
	}
	first := p.failures == 0
	p.setBack(err)
	p.route, p.matches, p.diverged = nil, false, errors.As(err, new(divergence))
	p.retryAt = p.failedAt + xsync.Backoff{First: firstRetry, Max: lastRetry}.Pause(p.failures)
	p.failures++
	if log := p.service.host.Log; p.diverged || p.failures == 8 {
		log.Warn("a partition is not mirrored", "topic", p.tp.Topic, "partition", p.tp.Partition, "error", p.problem)
	} else if first {
		log.Debug("a partition is mirrored later", "topic", p.tp.Topic, "partition", p.tp.Partition, "error", p.problem)
	}
}

// stall notes an answer that has not helped. The route stays.
func (p *partition) stall(r *route, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.route == r {
		p.setBack(err)
	}
}

// setBack is called with mu held.
func (p *partition) setBack(err error) {
	if p.failedAt = p.service.host.Elapsed(); p.problem == "" {
		p.failingSince = max(p.failingSince, min(p.heardAt, p.failedAt)) // a silence before it counts
	}
	stop, _ := errors.AsType[stopError](err)
	p.problem, p.stop = protocol.Cut(err.Error(), maxProblem), stop.kind
}

// rest ends the fetching without a failure.
func (p *partition) rest() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.route, p.matches, p.failures, p.retryAt, p.failingSince = nil, false, 0, 0, p.service.host.Elapsed(); !p.diverged {
		p.problem = ""
	}
}

// heard notes a response of the source, to a fetch that was sent at a time. Only progress ends a
// problem: a retry may get answers, and then fail at the same offset.
func (p *partition) heard(r *route, sent moment, sourceStart, sourceEnd int64) {
	_, end := p.Partition.Bounds()
	committed := p.Partition.HighWatermark()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.route != r {
		return
	}
	if p.heardAt, p.sourceStart, p.sourceEnd = sent.elapsed, sourceStart, sourceEnd; !r.matches {
		return
	}
	if p.matches = true; end > p.reached || committed >= sourceEnd {
		p.reached, p.problem, p.failures = end, "", 0
	}
	if p.goal.ms != 0 && end >= p.goal.end {
		p.currentMs, p.goal.ms = p.goal.ms, 0
	}
	if end >= sourceEnd {
		p.currentMs = sent.ms
	} else if p.goal.ms == 0 {
		p.goal.ms, p.goal.end = sent.ms, sourceEnd
	}
}

// moment is a time on both clocks.
type moment struct {
	elapsed time.Duration
	ms      int64
}

func (s *Service) now() moment { return moment{s.host.Elapsed(), s.host.Now().UnixMilli()} }

// describe computes the times itself, so that they grow while a fetch hangs.
func (p *partition) describe(v view) link.Partition {
	now, n := p.service.now(), v.notes[p.tp.Topic]
	p.mu.Lock()
	phase := p.Partition.MirrorPhase()
	d := link.Partition{
		Partition: p.tp.Partition, Leader: p.service.host.NodeID, LeaderEpoch: p.Epoch,
		SourceStart: p.sourceStart, SourceEnd: p.sourceEnd, CurrentMs: max(p.currentMs, n.CurrentMs),
		Matches: p.matches, Written: now.elapsed < p.quietAt, Problem: p.problem, Diverged: p.diverged,
		Settled: (slices.Contains(stopping, phase) || phase == config.Paused && v.CutMs != 0 || n.Undone != nil) && phase == v.phase(p.tp.Topic) && !p.busy,
	}
	if p.problem != "" && phase == config.Mirroring {
		d.Stop = p.stop
	}
	answers, blocked := p.judge(now.elapsed)
	throttled := p.throttledUntil - now.elapsed
	if v.Consistent {
		d.Gaps = p.gaps.describe(now.elapsed)
	}
	p.mu.Unlock()
	switch noted := n.Diverged[p.tp.Partition]; {
	case noted != "":
		d.Problem, d.Diverged, d.Matches = noted, true, false
	case d.Diverged:
	case phase != config.Mirroring:
		d.Problem, d.Matches = "", false
	case throttled > 0 && d.Stop == "":
		d.Problem, blocked = throttledFor(throttled), true
	case d.Matches && !answers:
		d.Problem, d.Matches, blocked = cmp.Or(d.Problem, "the source does not answer"), false, true
	case !d.Matches && d.Problem == "":
		d.Problem = "the log is being compared with the source's"
	}
	if d.Blocked = d.Diverged || d.Problem != "" && blocked; d.Diverged {
		d.Stop = link.Differs
	}
	p.describeLog(v, &d)
	// During a long pause for a rate or a quota, the source may have got records that the lag does not show.
	if d.Lag() > 0 || !d.Matches || now.ms-d.CurrentMs > patience.Milliseconds() {
		d.LagSeconds = max(0, float64(now.ms-max(d.CurrentMs, p.beganMs))/1000)
	}
	return d
}

func throttledFor(left time.Duration) string {
	return fmt.Sprintf("the source has paused the copy for a quota, for another %v: raise the quota of the mirror's login, which applies after this pause",
		left.Round(time.Second))
}

// judge is called with mu held. A partition is blocked if its failures have lasted, or if it has no
// answers. A comparison or a wait for its turn may take any time.
func (p *partition) judge(now time.Duration) (answers, blocked bool) {
	answers = p.route != nil && now-p.heardAt <= patience
	if answers {
		return true, p.problem != "" && p.failedAt-p.failingSince >= patience
	}
	return false, now-p.failingSince >= patience
}

func (p *partition) describeLog(v view, d *link.Partition) {
	d.Stable = p.Partition.LastStableOffset()
	for _, open := range p.Partition.OpenTransactions() {
		d.Open = append(d.Open, link.Transaction{ProducerID: open.ProducerID, FirstOffset: open.TxnFirstOffset})
	}
	if d.Settled {
		producers, err := p.unfenced(v)
		d.Markers, d.Settled = len(producers), err == nil
	}
	start, end := p.Partition.Bounds() // after the markers, so that those which are written count
	d.Start, d.End, d.LogEnd, d.Recovering = start, p.Partition.HighWatermark(), end, p.Partition.Recovering()
	d.Settled = d.Settled && d.End == end && p.Partition.AllEndAt(end)
}
