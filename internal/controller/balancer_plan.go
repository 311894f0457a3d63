package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/placement"
)

// survey sorts the brokers by what they mean for a plan.
type survey struct {
	running []int32
	// down and gone have replicas and do not run, the latter for ottla.balance.heal.after.ms.
	down, gone []int32
	// changed have just started. foreign cannot report their load, and silent have not.
	changed, foreign, silent []int32
	sick, behind, cordoned   []int32
	// full are beyond ottla.balance.disk.max.percent. drained are cordoned, and have no replica.
	full, drained []int32
	// othersMoves counts the reassignments that the balancer has not begun.
	othersMoves int
}

func (b *Balancer) survey(r *round, own []ownMove) *survey {
	s := &survey{othersMoves: -len(own)}
	for _, id := range slices.Sorted(maps.Keys(b.brokers)) {
		p, broker, replicas := b.brokers[id], r.img.Broker(id), r.img.ReplicasOn(id)
		add := func(list *[]int32, belongs bool) {
			if belongs {
				*list = append(*list, id)
			}
		}
		if !p.active {
			add(&s.gone, replicas.All > 0 && r.now-p.since >= r.HealAfter)
			add(&s.down, replicas.All > 0 && r.now-p.since < r.HealAfter)
			continue
		}
		sick := broker.Sickness().Cause != metadata.Healthy
		add(&s.running, true)
		add(&s.changed, r.now-p.since < r.rounds(settleRounds))
		add(&s.foreign, id != r.nodeID && !hasFeature(broker, FeatureBalance))
		add(&s.silent, r.reports[id] == nil && !sick)
		add(&s.sick, sick)
		add(&s.cordoned, allCordoned(broker))
		add(&s.drained, allCordoned(broker) && replicas.All == 0)
		add(&s.full, r.reports[id].allRoom(r.DiskPercent) < 0)
		add(&s.behind, replicas.Behind > 0)
	}
	for t := range r.img.Topics() {
		for p := range t.Partitions() {
			if p.Reassigning() {
				s.othersMoves++
			}
		}
	}
	return s
}

// obstacle returns why no move may begin, or "".
func (b *Balancer) obstacle(r *round, s *survey) string {
	away := len(s.down) + len(s.gone)
	all := away + len(s.running)
	switch {
	case len(s.foreign) > 0:
		return "Apache Kafka or an earlier release runs on " + health.Nodes("broker", s.foreign)
	case 2*away >= all || away > 1 && 3*away >= all:
		return fmt.Sprintf("%d of %d brokers are away", away, all)
	case r.now < b.term.pausedUntil:
		return b.term.pausedFor
	case len(s.down) > 0:
		return health.Nodes("broker", s.down) + " may come back"
	case len(s.changed) > 0:
		return health.Nodes("broker", s.changed) + " started a moment ago"
	case r.now-b.term.began < r.rounds(settleRounds):
		return "the active controller is new"
	case len(s.silent) > 0:
		return "the load of " + health.Nodes("broker", s.silent) + " is not known"
	}
	return ""
}

// unrest returns why only urgent moves may begin, or "".
func (s *survey) unrest() string {
	switch {
	case len(s.sick) > 0:
		return "health names " + health.Nodes("broker", s.sick) + " as sick"
	case len(s.behind) > 0:
		return "replicas are out of sync on " + health.Nodes("broker", s.behind)
	case s.othersMoves > 0:
		return "other reassignments are running"
	}
	return ""
}

// allows tells whether a move may begin beside the unrest. A full disk causes unrest, so its relief cannot wait.
func (s *survey) allows(reason placement.Reason) bool {
	return reason == placement.BrokerGone || reason == placement.DiskLimit && s.othersMoves == 0 || s.unrest() == ""
}

// dropOutdated drops a plan that may not go on, or that would put off the relief of a disk.
func (t *balancerTerm) dropOutdated(s *survey, obstacle string) {
	filled := missing(t.full, s.full)
	t.full = s.full
	if len(t.plan) > 0 && (obstacle != "" || !s.allows(t.plan[0].Reason) || filled && t.committed && !t.plan[0].Reason.Urgent()) {
		t.plan = nil
	}
}

// replan keeps the plan up to date, and commits to it when it is due. It returns why it waits.
func (b *Balancer) replan(r *round, s *survey) (waiting string) {
	t := &b.term
	obstacle := b.obstacle(r, s)
	unrest := cmp.Or(obstacle, s.unrest())
	heals := func() bool { return len(t.plan) > 0 && t.plan[0].Reason == placement.BrokerGone }
	t.dropOutdated(s, obstacle)
	if t.committed = t.committed && len(t.plan) > 0 && permits(r.Mode, t.plan[0].Reason); t.committed {
		return ""
	}
	if r.now < t.nextPlan || obstacle != "" {
		return unrest
	}
	wasUneven := len(t.plan) > 0 && !heals()
	t.plan, t.nextPlan = makePlan(r, s), r.now+r.Interval
	if !wasUneven {
		t.unevenSince = r.now
	}
	switch {
	case len(t.plan) == 0:
		return unrest
	case !permits(r.Mode, t.plan[0].Reason):
		return ""
	case !heals() && r.now-t.unevenSince < r.rounds(unevenRounds):
		return "the cluster has not been uneven for long"
	}
	t.committed = true
	return ""
}

// makePlan returns the first of these that has a step: replace, relieve, even out.
func makePlan(r *round, s *survey) (steps []placement.Step) {
	cluster := sync.OnceValue(r.cluster)
	if len(s.gone) > 0 {
		steps = cluster().Replace(s.gone...)
	}
	if len(steps) == 0 && len(s.full) > 0 && s.allows(placement.DiskLimit) {
		steps = cluster().Relieve()
	}
	if len(steps) == 0 && s.allows(placement.DiskUse) {
		steps = cluster().Even()
	}
	return steps
}

// cluster returns the planner's input. A partition that is moving counts where it will be.
func (r *round) cluster() placement.Cluster {
	c := placement.Cluster{Partitions: make([]placement.Partition, 0, r.img.NumPartitions())}
	loads := r.loads()
	for t := range r.img.Topics() {
		rule := r.moveRule(t)
		for p := range t.Partitions() {
			part := placement.Partition{Topic: t.Name, Index: p.ID, Replicas: p.Replicas, Load: loads[t.ID][p.ID]}
			part.Load.Fixed = !rule.allows(p) || r.reports[p.Leader] == nil
			if p.Reassigning() {
				part.Replicas = without(p.Replicas, p.Removing)
			}
			c.Partitions = append(c.Partitions, part)
		}
	}
	pending := r.pending(loads)
	for b := range r.img.Brokers() {
		if report := r.reports[b.ID]; b.Active() {
			c.Brokers = append(c.Brokers, placement.Broker{
				ID: b.ID, Rack: *cmp.Or(b.Rack, new("")),
				Room: r.room(b.ID) - pending[b.ID], Spare: report.allRoom(r.DiskPercent) - report.room(r.DiskPercent),
				Cordoned: !r.takesReplicas(b.ID) || report == nil || len(report.Disks) == 0,
			})
		}
	}
	return c
}

// room returns the bytes that a broker still takes, without the moves that are running.
func (r *round) room(broker int32) int64 {
	report := r.reports[broker]
	if report == nil {
		return 0
	}
	return report.room(r.DiskPercent) - report.copied
}

// takesReplicas also reads the config of a cordon, which the registration has only a heartbeat later.
func (v *view) takesReplicas(id int32) bool {
	b := v.img.Broker(id)
	cordon, _ := v.img.Config(metadata.ResourceBroker, strconv.Itoa(int(id)), cordonKey)
	return v.active(id) && b.Sickness().Cause == metadata.Healthy && !allCordoned(b) && trimmed(cordon) != "*"
}

// moveRule is what a topic's configs say about moves of the balancer.
type moveRule struct {
	closed bool
	minISR int
}

func (v *view) moveRule(t *metadata.Topic) moveRule {
	return moveRule{StaysPut(v.img, t.Name), v.minISR(t)}
}

// StaysPut tells whether a topic has opted out of balancing, or is being restored.
func StaysPut(img *metadata.Image, topic string) bool {
	value, set := img.Config(metadata.ResourceTopic, topic, config.TopicBalance)
	return set && !strings.EqualFold(trimmed(value), "true") || Restoring(img, topic)
}

func (m moveRule) allows(p *metadata.Partition) bool {
	// min.insync.replicas counts only up to the number of replicas, so one more would stop the writes.
	stopsWrites := m.minISR > len(p.Replicas) && len(p.ISR) == len(p.Replicas)
	return !m.closed && !stopsWrites && !p.Reassigning() && p.Leader != metadata.NoLeader && !p.Recovering
}

const (
	// maxShownMoves limits the moves in a status.
	maxShownMoves = 100
	// Up to smallCluster brokers, health mentions uneven load only from notableBytes on.
	smallCluster = 3
	notableBytes = 1 << 30
)

func (b *Balancer) describe(r *round, s *survey, waiting string, running int) *health.Balance {
	plan := b.term.plan
	status := &health.Balance{Mode: string(r.Mode), Waiting: waiting, Running: running, Planned: len(plan)}
	reasons := map[placement.Reason]int{}
	for i, step := range plan {
		bytes := step.Load.Bytes * int64(len(step.Added()))
		status.PlannedBytes += bytes
		reasons[step.Reason]++
		if i < maxShownMoves {
			status.Moves = append(status.Moves, health.PlannedMove{
				Topic: step.Topic, Partition: step.Index, From: step.From, To: step.Replicas, Bytes: bytes, Reason: string(step.Reason),
			})
		}
	}
	warn := func(code health.Code, message, detail, remedy string) {
		status.Warnings = []health.Finding{{Code: code, Message: message, Detail: detail, Remedy: remedy}}
	}
	acts, advises := r.Mode != config.BalanceAdvise, len(plan) > 0 && !permits(r.Mode, plan[0].Reason)
	switch {
	case advises && reasons[placement.BrokerGone] > 0:
		warn(health.BalanceDrainAdvised, "balancing has a plan to replace "+health.Nodes("broker", s.gone), summary(reasons, status.PlannedBytes),
			"run "+health.DrainCommand(s.gone)+", or set "+config.BalanceModeKey+"=heal")
	case acts && len(s.foreign) > 0:
		warn(health.BalanceUnsupported, "balancing moves nothing", waiting, "run this release on all brokers, or set "+config.BalanceModeKey+"=advise")
	case acts && len(s.silent) > 0 && r.now-b.term.heard >= r.rounds(silentRounds):
		warn(health.BalanceLoadUnknown, "balancing moves nothing, because no load is reported by "+health.Nodes("broker", s.silent), "",
			"look for 'the load is not reported' in the debug log there, and check its link to the active controller, or restart it")
	case acts && len(s.gone) > 0 && running+reasons[placement.BrokerGone] == 0:
		more := "add one"
		if len(s.cordoned) > 0 {
			more += ", " + health.CordonRemedy(s.cordoned)
		}
		warn(health.BalanceDrainBlocked, "balancing does not replace "+health.Nodes("broker", s.gone),
			cmp.Or(b.obstacle(r, s), "no other broker has room for the replicas, or their partitions have no leader or are excluded from balancing"),
			"start the missing brokers, "+more+", or run "+health.DrainCommand(s.gone))
	case advises && reasons[placement.LeaderTraffic] == len(plan):
		if len(s.running) > smallCluster {
			warn(health.BalanceLeadersAdvised, "balancing has a plan to even out the leaders", summary(reasons, 0), "set "+config.BalanceModeKey+"=full")
		}
	case advises && (len(s.running) > smallCluster || status.PlannedBytes >= notableBytes || reasons[placement.RackSpread]+reasons[placement.DiskLimit] > 0):
		warn(health.BalanceMovesAdvised, "balancing has a plan to even out the cluster", summary(reasons, status.PlannedBytes),
			"run 'ottla cluster balance --bytes --execute', or set "+config.BalanceModeKey+"=full")
	}
	if r.Mode == config.BalanceFull {
		status.Warnings = append(status.Warnings, s.leftUndone(r, running+reasons[placement.DiskLimit] > 0, waiting)...)
	}
	return status
}

// leftUndone names what an operator may expect of the mode full in vain.
func (s *survey) leftUndone(r *round, relieving bool, waiting string) (warnings []health.Finding) {
	if len(s.full) > 0 && !relieving {
		warnings = append(warnings, health.Finding{
			Code:    health.BalanceDisksFull,
			Message: fmt.Sprintf("balancing does not relieve %s, whose disks are over %d %% full", health.Nodes("broker", s.full), r.DiskPercent),
			Detail:  cmp.Or(waiting, "no other broker has room for the replicas, or their partitions cannot move"),
			Remedy:  "lower the retention, enlarge the disks, or add a broker",
		})
	}
	if len(s.drained) > 0 {
		warnings = append(warnings, health.Finding{
			Code:    health.BalanceCordoned,
			Message: "a cordon keeps balancing from filling " + health.Nodes("broker", s.drained),
			Remedy:  "stop and remove the brokers that you have drained, or " + health.CordonRemedy(s.drained),
		})
	}
	return warnings
}

// summary returns a text such as "3 moves for disk_use, 20 MiB to copy".
func summary(reasons map[placement.Reason]int, bytes int64) string {
	var text strings.Builder
	for _, reason := range placement.Reasons {
		switch n := reasons[reason]; {
		case n == 1:
			fmt.Fprintf(&text, "1 move for %s, ", reason)
		case n > 1:
			fmt.Fprintf(&text, "%d moves for %s, ", n, reason)
		}
	}
	return fmt.Sprintf("%s%d MiB to copy", text.String(), mebibytes(bytes))
}
