package controller

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/placement"
	"ottla/internal/protocol"
)

// The batch that begins a move also notes its target in the topic config ottla.balance.moves.
// So any controller knows the move as the balancer's. If the partition is neither on its way
// there nor has arrived, an operator has cancelled or replaced the move.

const (
	// movesPerBroker limits the moves that a broker sends or receives.
	movesPerBroker = 2
	// lookAhead limits the steps among which a round seeks those whose brokers are free.
	lookAhead = 1000
)

// errOutdated refuses a decision whose grounds have changed since the round began.
var errOutdated = errors.New("the cluster has changed")

// note is one entry of ottla.balance.moves, written as partition:broker:broker….
type note struct {
	partition int32
	target    []int32
}

func (n note) String() string {
	fields := []string{strconv.Itoa(int(n.partition))}
	for _, id := range n.target {
		fields = append(fields, strconv.Itoa(int(id)))
	}
	return strings.Join(fields, ":")
}

func (v *view) notes(topic string) (notes []note) {
	value, _ := v.img.Config(metadata.ResourceTopic, topic, config.BalanceMoves)
	for entry := range strings.SplitSeq(value, ",") {
		var numbers []int32
		for field := range strings.SplitSeq(entry, ":") {
			if n, err := strconv.ParseUint(field, 10, 31); err == nil {
				numbers = append(numbers, int32(n))
			}
		}
		if len(numbers) > 1 {
			notes = append(notes, note{numbers[0], numbers[1:]})
		}
	}
	return notes
}

// BalancerMoves tells whether the balancer is moving a partition.
func BalancerMoves(img *metadata.Image, topic string, partition int32) bool {
	return slices.ContainsFunc((&view{img: img}).notes(topic), func(n note) bool { return n.partition == partition })
}

// setNote returns the record that notes the target of a partition, or with nil removes its note.
func (v *view) setNote(topic string, partition int32, target []int32) metadata.Message {
	var entries []string
	for _, n := range v.notes(topic) {
		if n.partition != partition {
			entries = append(entries, n.String())
		}
	}
	if target != nil {
		entries = append(entries, note{partition, target}.String())
	}
	m := &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: topic, Name: config.BalanceMoves}
	if len(entries) > 0 {
		m.Value = new(strings.Join(entries, ","))
	}
	return m
}

// ownMove is a running move of the balancer.
type ownMove struct {
	sender    int32
	receivers []int32
	bytes     int64
}

type copyID struct {
	topic             metadata.UUID
	partition, broker int32
}

// copyProgress is the size that a new replica has had since a time.
type copyProgress struct {
	bytes int64
	since time.Duration
}

// supervise ends the moves that are over or cannot go on, and returns the others.
func (b *Balancer) supervise(ctx context.Context, r *round) (running []ownMove) {
	copies := map[copyID]copyProgress{}
	for at, configs := range r.img.AllConfigs() {
		if configs[config.BalanceMoves] == "" || at.Type != metadata.ResourceTopic {
			continue
		}
		t := r.img.TopicByName(at.Name)
		if t == nil {
			continue
		}
		for _, n := range r.notes(t.Name) {
			p := t.Partition(n.partition)
			switch {
			case p == nil || !slices.Equal(without(p.Replicas, p.Removing), n.target):
				b.pause(r, "an operator has cancelled or changed a move")
				b.end(ctx, t, n, "an operator has ended a move of the balancer, which pauses", nil)
			case !p.Reassigning():
				b.end(ctx, t, n, "a move of the balancer is complete", electTarget)
				r.noteCopied(t, p)
			case b.standIn(r, p) != nil:
				b.end(ctx, t, n, "a move of the balancer keeps an old replica in place of a gone one", retarget(b.standIn(r, p)))
			default:
				if cause := b.hindrance(r, t, p, copies); cause == "" || !b.cancel(ctx, t, n, cause) {
					running = append(running, ownMove{p.Leader, p.Adding, r.size(t, p)})
				}
			}
		}
	}
	b.term.copies = copies
	return running
}

// size returns the largest size that a broker has reported for a partition.
func (r *round) size(t *metadata.Topic, p *metadata.Partition) (bytes int64) {
	for _, report := range r.reports {
		bytes = max(bytes, report.size(t.ID, p.ID))
	}
	return bytes
}

// noteCopied counts what the reports of a partition's brokers do not show yet.
func (r *round) noteCopied(t *metadata.Topic, p *metadata.Partition) {
	bytes := r.size(t, p)
	for _, id := range p.Replicas {
		if report := r.reports[id]; report != nil {
			report.copied += bytes - report.size(t.ID, p.ID)
		}
	}
}

func (b *Balancer) pause(r *round, cause string) {
	b.term.pausedUntil, b.term.pausedFor = r.now+r.rounds(pauseRounds), cause
}

// hindrance returns why a move should be cancelled, or "". It adds the move's progress to copies.
func (b *Balancer) hindrance(r *round, t *metadata.Topic, p *metadata.Partition, copies map[copyID]copyProgress) string {
	for _, id := range without(p.Adding, p.ISR) {
		key, report := copyID{t.ID, p.ID, id}, r.reports[id]
		progress, known := b.term.copies[key]
		if bytes := report.size(t.ID, p.ID); !known || report != nil && bytes != progress.bytes {
			progress = copyProgress{bytes, r.now}
		}
		copies[key] = progress
		broker := "broker " + strconv.Itoa(int(id))
		switch state := b.brokers[id]; {
		case !state.active && r.now-state.since >= r.rounds(settleRounds):
			return broker + " is down"
		case !state.active:
		case !r.takesReplicas(id):
			return broker + " is sick or cordoned"
		case report.room(r.DiskPercent) < 0:
			return "a disk of " + broker + " is nearly full"
		case r.now-progress.since >= r.rounds(stalledRounds) && p.Leader != metadata.NoLeader:
			b.pause(r, "a move to "+broker+" has stalled")
			return broker + " copies nothing"
		}
	}
	return ""
}

// standIn returns another target for a move that has copied everything, and cannot complete
// because a broker that should keep its replica is gone. Otherwise it returns nil.
func (b *Balancer) standIn(r *round, p *metadata.Partition) []int32 {
	gone := func(id int32) bool { return !b.brokers[id].active && r.now-b.brokers[id].since >= r.HealAfter }
	spare := without(p.Removing, without(p.Replicas, p.ISR))
	target := without(p.Replicas, p.Removing)
	stay := slices.DeleteFunc(slices.Clone(target), gone)
	if lack := len(target) - len(stay); lack > 0 && lack <= len(spare) && !missing(p.ISR, stay) {
		return append(stay, spare[:lack]...)
	}
	return nil
}

// ending adds to the last change of a move.
type ending func(*metadata.Topic, *metadata.Partition, *partitionChange) error

func electTarget(_ *metadata.Topic, p *metadata.Partition, change *partitionChange) error {
	if p.Reassigning() {
		return errOutdated
	}
	change.election = electPreferred
	return nil
}

func retarget(target []int32) ending {
	return func(_ *metadata.Topic, p *metadata.Partition, change *partitionChange) error {
		if missing(p.ISR, target) {
			return errOutdated
		}
		return beginReassignment(change.view, p, target, false, change)
	}
}

// revert keeps a move whose new replicas may be needed for the committed records.
func revert(t *metadata.Topic, p *metadata.Partition, change *partitionChange) error {
	if !p.Reassigning() || p.Leader == metadata.NoLeader || slices.Contains(p.Adding, p.Leader) || len(without(p.ELR, p.Adding)) < len(p.ELR) {
		return errOutdated
	}
	return cancelReassignment(change.view, t, p, change)
}

func (b *Balancer) cancel(ctx context.Context, t *metadata.Topic, n note, cause string) bool {
	if !b.end(ctx, t, n, "the balancer cancels a move", revert, "reason", cause) {
		return false
	}
	b.term.plan = nil
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counts.Cancelled++
	return true
}

// end removes a note, together with the last change of its partition if there is one.
func (b *Balancer) end(ctx context.Context, t *metadata.Topic, n note, message string, last ending, attrs ...any) bool {
	ended := b.decide(ctx, func(v *view) ([]metadata.Message, error) {
		t := v.img.TopicByID(t.ID)
		if t == nil {
			return nil, errOutdated
		}
		records, p := []metadata.Message{v.setNote(t.Name, n.partition, nil)}, t.Partition(n.partition)
		if last == nil {
			return records, nil
		}
		if !slices.Equal(without(p.Replicas, p.Removing), n.target) {
			return nil, errOutdated
		}
		change := v.change(t, p)
		if err := last(t, p, change); err != nil {
			return nil, err
		}
		if m := change.build(); m != nil {
			records = append(records, m)
		}
		return records, nil
	})
	if ended {
		b.c.o.Log.Info(message, append([]any{"topic", t.Name, "partition", n.partition, "to", n.target}, attrs...)...)
	}
	return ended
}

// decide tells whether the records of a decision were committed.
func (b *Balancer) decide(ctx context.Context, decide func(*view) ([]metadata.Message, error)) bool {
	_, err := submitWithNotice(ctx, b.c, func(v *view) (out outcome[struct{}], err error) {
		out.records, err = decide(v)
		return out, err
	})
	if err != nil && !errors.Is(err, errOutdated) && !errors.Is(err, protocol.NotController) && ctx.Err() == nil {
		b.c.o.Log.Warn("the balancer cannot change a partition", "error", err)
	}
	return err == nil
}

// begin takes the first steps whose brokers are free out of the plan. It drops those that
// have become wrong.
func (b *Balancer) begin(ctx context.Context, r *round, running []ownMove) []ownMove {
	plan := b.term.plan
	for i, tried := 0, 0; i < min(len(plan), lookAhead) && tried < r.MaxMoves && len(running) < r.MaxMoves; {
		step := plan[i]
		t := r.img.TopicByName(step.Topic)
		if t == nil || t.Partition(step.Index) == nil {
			plan = slices.Delete(plan, i, i+1)
			continue
		}
		move := ownMove{t.Partition(step.Index).Leader, step.Added(), step.Load.Bytes}
		if move.waitsFor(running) {
			i++
			continue
		}
		plan, tried = slices.Delete(plan, i, i+1), tried+1
		move.bytes = max(move.bytes, r.size(t, t.Partition(step.Index)))
		if !r.hasRoom(move, running) || !b.decide(ctx, func(v *view) ([]metadata.Message, error) { return beginStep(v, t.ID, step) }) {
			continue
		}
		b.c.o.Log.Info("the balancer moves a partition", "topic", step.Topic, "partition", step.Index,
			"from", step.From, "to", step.Replicas, "bytes", move.bytes*int64(len(move.receivers)), "reason", string(step.Reason))
		b.mu.Lock()
		b.counts.Begun[step.Reason]++
		b.mu.Unlock()
		if len(move.receivers) > 0 {
			running = append(running, move)
		}
	}
	b.term.plan = plan
	return running
}

// waitsFor tells whether one of the move's brokers is busy with the running ones.
func (m ownMove) waitsFor(running []ownMove) bool {
	return len(m.receivers) > 0 && slices.ContainsFunc(append([]int32{m.sender}, m.receivers...), func(id int32) bool {
		n := 0
		for _, other := range running {
			if other.sender == id || slices.Contains(other.receivers, id) {
				n++
			}
		}
		return n >= movesPerBroker
	})
}

func (r *round) hasRoom(m ownMove, running []ownMove) bool {
	return !slices.ContainsFunc(m.receivers, func(id int32) bool {
		room := r.room(id)
		for _, other := range running {
			if slices.Contains(other.receivers, id) {
				room -= other.bytes
			}
		}
		return m.bytes >= room
	})
}

// beginStep decides a step of a plan that was made on older metadata.
func beginStep(v *view, topic metadata.UUID, step placement.Step) ([]metadata.Message, error) {
	t := v.img.TopicByID(topic)
	if t == nil || !stepHolds(v, t, step) {
		return nil, errOutdated
	}
	p, added := t.Partition(step.Index), step.Added()
	change := v.change(t, p)
	if err := beginReassignment(v, p, step.Replicas, false, change); err != nil {
		return nil, err
	}
	if len(added) == 0 {
		change.election = electPreferred
		return []metadata.Message{change.build()}, nil
	}
	return []metadata.Message{change.build(), v.setNote(t.Name, p.ID, step.Replicas)}, v.admitReplicas(t.Name, added)
}

func stepHolds(v *view, t *metadata.Topic, step placement.Step) bool {
	p := t.Partition(step.Index)
	closed := func(id int32) bool { return !v.takesReplicas(id) }
	switch {
	case !permits(v.configured(v.dynamic()).Balance.Mode, step.Reason), !v.moveRule(t).allows(p):
		return false
	case !slices.Equal(p.Replicas, step.From), slices.ContainsFunc(step.Added(), closed):
		return false
	case step.Reason == placement.BrokerGone:
		return !slices.ContainsFunc(without(step.From, step.Replicas), v.active)
	}
	return step.Reason.Urgent() || len(p.ISR) == len(p.Replicas)
}
