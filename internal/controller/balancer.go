package controller

import (
	"context"
	"maps"
	"sync"
	"time"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/placement"
	"ottla/internal/xsync"
)

// FeatureBalance is registered by the brokers that report their load, and by the controllers
// that take the reports. It is never finalized.
const FeatureBalance = "ottla.balance"

// The waits of the balancer, in units of ottla.balance.interval.ms.
const (
	// settleRounds follow each start of a broker, and a change of controller.
	settleRounds = 2
	// reportRounds is how long a broker's report counts.
	reportRounds = 3
	// silentRounds is how long reports may be missing before health warns.
	silentRounds = 5
	// unevenRounds is how long an undisturbed cluster must be uneven. It spans the gaps of a roll.
	unevenRounds = 10
	// stalledRounds is how long a new replica may stay the same size.
	stalledRounds = 20
	// pauseRounds follow an operator's cancel, and a move that has stalled.
	pauseRounds = 30
)

// movePoll is the longest pause between two looks at running moves.
const movePoll = time.Second

// Balancer keeps the cluster whole and even, as far as ottla.balance.mode allows. In each round it
//
//  1. notes which brokers run,
//  2. ends its moves that are complete or cannot be (balancer_moves.go),
//  3. plans on the committed Image, without a lock (balancer_plan.go), from the brokers' reports
//     (balancer_load.go),
//  4. begins a few moves, each of which is decided again on the tip.
//
// Only its running moves are stored. The next controller makes a new plan.
//
// It sets no throttle. Rejected: a fixed rate, which is too slow for an idle cluster and too fast
// for a busy one. Brokers serve a replica that catches up after their producers.
type Balancer struct {
	c      *Controller
	config func() *config.Broker

	mu      sync.Mutex
	reports map[int32]*received
	status  *health.Balance // nil unless the controller is active
	counts  BalanceCounts

	// The rest belongs to Run.
	brokers map[int32]presence
	term    balancerTerm
}

// BalanceCounts are the numbers of moves since the start of the node.
type BalanceCounts struct {
	Begun     map[placement.Reason]int64
	Cancelled int64
}

// presence is the state of a broker since a time on the clock of Options.Elapsed. Every controller
// keeps it, so that a change of controller does not put off a replacement.
type presence struct {
	epoch  int64
	active bool
	since  time.Duration
}

// balancerTerm is what the balancer knows while its controller is active in one epoch.
type balancerTerm struct {
	epoch           int32
	began, nextPlan time.Duration
	// plan has the steps that have not begun. Once the first has, it is committed, and runs to its
	// end unless something disturbs the cluster.
	plan      []placement.Step
	committed bool
	// unevenSince is when the first of an unbroken series of plans was made.
	unevenSince time.Duration
	// full are the brokers that were beyond the limit in the last round.
	full []int32
	// heard is when no report was last missing.
	heard       time.Duration
	pausedUntil time.Duration
	pausedFor   string
	copies      map[copyID]copyProgress
}

// round is the input of one round.
type round struct {
	config.Balance
	*view
	now     time.Duration
	reports map[int32]*received // those that count
}

func (r *round) rounds(n int) time.Duration { return time.Duration(n) * r.Interval }

// NewBalancer returns the balancer of a controller. cfg returns the configuration in force.
func NewBalancer(c *Controller, cfg func() *config.Broker) *Balancer {
	return &Balancer{
		c: c, config: cfg, reports: map[int32]*received{}, brokers: map[int32]presence{},
		counts: BalanceCounts{Begun: map[placement.Reason]int64{}}, term: balancerTerm{epoch: -1},
	}
}

// Run balances until ctx is done, whenever the controller is active.
func (b *Balancer) Run(ctx context.Context) {
	for {
		r := b.newRound()
		status := b.balance(ctx, r)
		b.mu.Lock()
		b.status = status
		b.mu.Unlock()
		pause := r.Interval
		if status != nil && (status.Running > 0 || b.term.committed) {
			pause = min(pause, movePoll)
		}
		if !xsync.Sleep(ctx, pause) {
			return
		}
	}
}

// Status returns the result of the last round, which must not be changed. It is nil unless the
// controller is active.
func (b *Balancer) Status() (*health.Balance, BalanceCounts) {
	_, active := b.c.Active()
	b.mu.Lock()
	defer b.mu.Unlock()
	counts := BalanceCounts{maps.Clone(b.counts.Begun), b.counts.Cancelled}
	if !active {
		return nil, counts
	}
	return b.status, counts
}

func (b *Balancer) newRound() *round {
	o := &b.c.o
	r := &round{Balance: b.config().Balance, view: &view{img: b.c.Image(), nodeID: o.NodeID, cfg: o.Config}, now: o.Elapsed()}
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.reports, func(id int32, report *received) bool {
		broker := r.img.Broker(id)
		return broker == nil || broker.Epoch != report.Epoch || r.now-report.at > r.rounds(reportRounds)
	})
	r.reports = maps.Clone(b.reports)
	return r
}

func (b *Balancer) balance(ctx context.Context, r *round) *health.Balance {
	b.watchBrokers(r)
	epoch, active := b.c.Active()
	if !active || epoch != r.img.Epoch {
		b.term = balancerTerm{epoch: -1}
		return nil
	}
	if epoch != b.term.epoch {
		b.term = balancerTerm{epoch: epoch, began: r.now, heard: r.now}
	}
	running := b.supervise(ctx, r)
	if r.Mode == config.BalanceOff || len(b.brokers) < 2 {
		b.term.plan, b.term.committed, b.term.heard = nil, false, r.now
		return &health.Balance{Mode: string(r.Mode), Running: len(running)}
	}
	s := b.survey(r, running)
	if len(without(s.silent, s.changed)) == 0 {
		b.term.heard = r.now
	}
	waiting := b.replan(r, s)
	if b.term.committed {
		running = b.begin(ctx, r, running)
	}
	return b.describe(r, s, waiting, len(running))
}

// watchBrokers also keeps a broker that is not registered, while it has replicas.
func (b *Balancer) watchBrokers(r *round) {
	next := map[int32]presence{}
	note := func(id int32, epoch int64, active bool) {
		p, known := b.brokers[id]
		if !known || p.active != active || p.epoch != epoch {
			p = presence{epoch, active, r.now}
		}
		next[id] = p
	}
	for id := range r.img.ReplicaHolders() {
		note(id, b.brokers[id].epoch, false)
	}
	for broker := range r.img.Brokers() {
		note(broker.ID, broker.Epoch, broker.Active())
	}
	b.brokers = next
}

// permits tells whether a mode allows a move without a command.
func permits(mode config.BalanceMode, reason placement.Reason) bool {
	return mode == config.BalanceFull || mode == config.BalanceHeal && reason == placement.BrokerGone
}
