package controller

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// FeatureStatus is registered by a broker that reports its status, and that as a leader keeps
// demoted followers out of the ISR. It is never finalized.
const FeatureStatus = "ottla.status"

const (
	// A broker stays sick for firstHold, twice as long each further time, and until it has shown
	// nothing for calmTime. After holdMemory in good health it begins again.
	firstHold, maxHold = 30 * time.Second, 15 * time.Minute
	calmTime           = 10 * time.Second
	holdMemory         = 30 * time.Minute
	// A sickness is acute for acuteTime after its last symptom. That spans the pauses of a flapping broker.
	acuteTime = 4 * time.Second
	// verdictTimeout limits the wait for a commit: the slow disk may be the controller's.
	verdictTimeout = 500 * time.Millisecond
	// verdictPause limits the work of many heartbeats.
	verdictPause = 100 * time.Millisecond
)

// hold keeps a broker sick for a while after its last symptom.
type hold struct {
	cause  metadata.Cause
	length time.Duration
	ends   time.Duration
	seen   time.Duration // the last symptom
}

// acute tells a broker that is sick now from one that only waits for the end of its hold.
func (h *hold) acute(now time.Duration) bool {
	return h.cause != metadata.Healthy && now-h.seen < acuteTime
}

// update takes a diagnosis and returns the verdict.
func (h *hold) update(found metadata.Cause, now time.Duration) metadata.Cause {
	switch {
	case found == metadata.Healthy:
		if now >= h.ends {
			h.cause = metadata.Healthy
		}
	case h.cause != metadata.Healthy:
		h.seen, h.ends = now, max(h.ends, now+calmTime)
	default:
		if now-h.ends > holdMemory {
			h.length = 0
		}
		h.cause, h.length = found, min(max(2*h.length, firstHold), maxHold)
		h.seen, h.ends = now, now+h.length
	}
	return h.cause
}

// inherit takes the verdict of an earlier controller. That is no symptom.
func (h *hold) inherit(cause metadata.Cause, now time.Duration) {
	if cause != metadata.StalledDisk { // that has no hold
		h.update(cause, now)
		h.seen = now - acuteTime
	}
}

// noteStatus takes the StatusTag of a heartbeat. The caller holds mu.
func (c *Controller) noteStatus(s *session, req *kmsg.BrokerHeartbeatRequest) {
	value, _ := protocol.Tag(&req.UnknownTags, protocol.StatusTag)
	status, ok := protocol.ParseBrokerStatus(value)
	if !ok {
		return
	}
	c.symptoms[req.BrokerID], s.symptoms.reportAge = &s.symptoms, c.o.Config.Metadata.BrokerSessionTimeout*3/5
	if now := c.o.Elapsed(); c.symptoms.note(req.BrokerID, status, now) {
		c.probeUntil = now + s.symptoms.reportAge
	}
	s.symptoms.stalled = req.WantFence
	if s.symptoms.suspect() || s.hold.cause != metadata.Healthy || c.Image().Broker(req.BrokerID).Sickness().Cause != metadata.Healthy {
		xsync.Signal(c.suspected)
	}
}

// standing returns the StatusTag for the response to a heartbeat.
func (c *Controller) standing(broker int32) []byte {
	img := c.Image()
	b := img.Broker(broker)
	s, fenced := b.Sickness(), b == nil || b.Fenced
	told := protocol.Standing{Committed: img.Offset, Sick: fenced || s.Cause != metadata.Healthy, Replaced: fenced || s.Demoted}
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.symptoms[broker]; last != nil && last.status.LongestFlush == 0 {
		told.Probe = c.o.Elapsed() < c.probeUntil
	}
	return told.AppendTo(nil)
}

// RunDemotions leaves sick brokers behind until ctx is done, whenever this controller is active:
//
//  1. Heartbeats bring the symptoms, and are compared (symptoms.go).
//  2. The verdict goes into the broker's registration, where health and placement find it.
//  3. A demoted broker leaves each ISR that has min.insync.replicas others, and at least two. So
//     another member is elected by the usual rules, and an acknowledgement means what it meant.
//  4. Leaders take it back only while an ISR is too small (replica.Partition.eligible).
//  5. If it is this node and still shows symptoms, another voter becomes the controller.
//
// Rejected: fencing it. That takes away the partitions that need it, too.
func (c *Controller) RunDemotions(ctx context.Context) {
	decided := int64(-1) // the offset of the last decision
	resigned := -calmTime
	for xsync.Sleep(ctx, verdictPause) {
		select {
		case <-ctx.Done():
			return
		case <-c.suspected:
		}
		img := c.Image()
		verdicts := c.verdicts(img)
		if slices.ContainsFunc(verdicts, func(v verdict) bool { return v.differs(img) || v.Demoted && img.Offset != decided }) {
			if c.demote(ctx, verdicts) {
				decided = img.Offset
			}
		}
		self := slices.ContainsFunc(verdicts, func(v verdict) bool { return v.broker == c.o.NodeID && v.Demoted && v.acute })
		if now := c.o.Elapsed(); self && c.o.Resign != nil && now-resigned >= calmTime {
			resigned = now
			c.o.Resign(ctx)
		}
	}
}

// verdict is what the registration of an incarnation should say.
type verdict struct {
	broker int32
	epoch  int64
	metadata.Sickness
	acute bool
	// status is for the log.
	status protocol.BrokerStatus
}

func (v *verdict) differs(img *metadata.Image) bool {
	return img.Broker(v.broker).Sickness() != v.Sickness
}

// verdicts does step 1.
func (c *Controller) verdicts(img *metadata.Image) (verdicts []verdict) {
	allowed := c.demotionsAllowed(img)
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.o.Elapsed()
	found := c.symptoms.diagnose(now, func(id int32) bool { return c.sessions[id].hold.acute(now) })
	for b := range img.Brokers() {
		s := c.sessions[b.ID]
		if s == nil || s.epoch != b.Epoch {
			continue
		}
		v := verdict{broker: b.ID, epoch: b.Epoch, status: s.symptoms.status}
		if v.Cause = s.hold.cause; s.symptoms.current(now) {
			v.Cause = s.hold.update(found[b.ID], now)
		}
		if v.acute = s.hold.acute(now); v.Cause == metadata.Healthy && s.symptoms.stalled {
			v.Cause = metadata.StalledDisk
		}
		verdicts = append(verdicts, v)
	}
	chooseDemoted(img, verdicts, allowed)
	return verdicts
}

// chooseDemoted demotes at most allowed sick brokers: first the acute ones, and among
// equals those that are demoted already.
func chooseDemoted(img *metadata.Image, verdicts []verdict, allowed int) {
	for _, turn := range []struct{ acute, already bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		for i := range verdicts {
			v := &verdicts[i]
			held := v.Cause != metadata.Healthy && v.Cause != metadata.StalledDisk
			if held && allowed > 0 && v.acute == turn.acute && img.Broker(v.broker).Sickness().Demoted == turn.already {
				v.Demoted, allowed = true, allowed-1
			}
		}
	}
}

// demotionsAllowed is half of the brokers. It is zero while a broker runs Kafka or an older
// release, which would add demoted brokers to ISRs again.
func (c *Controller) demotionsAllowed(img *metadata.Image) int {
	brokers := 0
	for b := range img.Brokers() {
		brokers++
		if !b.Fenced && !hasFeature(b, FeatureStatus) {
			return 0
		}
	}
	if c.o.Demotes != nil && !c.o.Demotes() {
		return 0
	}
	return brokers / 2
}

// demote does steps 2 and 3, and tells whether they are committed.
func (c *Controller) demote(ctx context.Context, verdicts []verdict) bool {
	ctx, cancel := context.WithTimeout(ctx, verdictTimeout)
	defer cancel()
	_, err := submit(ctx, c, func(v *view) (out outcome[struct{}], err error) {
		for i := range verdicts {
			c.logVerdict(v.img, &verdicts[i])
		}
		out.records, err = demotions(v, verdicts, c.reporting())
		return out, err
	})
	if err != nil && !errors.Is(err, protocol.NotController) && !errors.Is(err, protocol.RequestTimedOut) {
		c.o.Log.Warn("a sick broker cannot be demoted", "error", err)
	}
	return err == nil
}

// reporting returns the brokers that have just been heard.
func (c *Controller) reporting() map[int32]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	heard := map[int32]bool{}
	for id, s := range c.symptoms {
		heard[id] = s.current(c.o.Elapsed())
	}
	return heard
}

func (c *Controller) logVerdict(img *metadata.Image, v *verdict) {
	switch b := img.Broker(v.broker); {
	case b == nil || b.Epoch != v.epoch || !v.differs(img):
	case v.Cause == metadata.Healthy:
		c.o.Log.Info("a broker is healthy again", "broker", v.broker)
	default:
		c.o.Log.Warn("a broker is sick", "broker", v.broker, "cause", v.Cause, "demoted", v.Demoted,
			"flush", v.status.LongestFlush, "metadata_lag", v.status.MetadataLag, "remedy", "see 'ottla cluster health'")
	}
}

// demotions decides the verdicts. Only brokers that are heard count as the others of an ISR.
func demotions(v *view, verdicts []verdict, heard map[int32]bool) (records []metadata.Message, err error) {
	var demoted []int32
	for i := range verdicts {
		w := &verdicts[i]
		b := v.img.Broker(w.broker)
		if b == nil || b.Epoch != w.epoch {
			continue
		}
		if w.differs(v.img) {
			records = append(records, b.WithSickness(w.Sickness))
		}
		if on := v.img.ReplicasOn(b.ID); w.Demoted && on.Behind < on.All {
			demoted = append(demoted, b.ID)
		}
	}
	if len(demoted) == 0 {
		return records, nil
	}
	if v, err = v.after(records); err != nil {
		return nil, err
	}
	return append(records, leaveBehind(v, demoted, heard)...), nil
}

// leaveBehind does step 3.
func leaveBehind(v *view, demoted []int32, heard map[int32]bool) (records []metadata.Message) {
	for t := range v.img.Topics() {
		var common partitionChange
		for p := range t.Partitions() {
			if !slices.ContainsFunc(demoted, func(id int32) bool { return slices.Contains(p.ISR, id) }) {
				continue
			}
			if common.view == nil {
				common = v.changes(t)
			}
			change := common.of(p)
			for _, id := range demoted {
				change.leaveIfSpare(id, heard)
			}
			if change.yieldIfDemoted(heard) || len(change.isr) < len(p.ISR) {
				records = append(records, change.build())
			}
		}
	}
	return electionsFirst(records)
}

func (c *partitionChange) leaveIfSpare(broker int32, heard map[int32]bool) {
	others, able := without(c.isr, []int32{broker}), 0
	for _, id := range others {
		if heard[id] && c.acceptable(id) {
			able++
		}
	}
	if able >= metadata.OthersToSpare(min(c.minISR, len(c.replicas))) {
		c.isr = others
	}
}

// yieldIfDemoted replaces a demoted leader even if the ISR needs it. Only then can another
// replica catch up and take its place.
func (c *partitionChange) yieldIfDemoted(heard map[int32]bool) bool {
	next := slices.IndexFunc(c.replicas, c.shouldLead)
	if !c.view.demoted(c.old.Leader) || next < 0 || !heard[c.replicas[next]] {
		return false
	}
	c.leaving = c.old.Leader
	return true
}

// demoted reports whether a broker leads only where no other can.
func (v *view) demoted(broker int32) bool { return v.img.Broker(broker).Sickness().Demoted }

// unfit reports whether a broker should get no new replicas: it is sick, or has said that it is full.
func (c *Controller) unfit(b *metadata.Broker) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.symptoms[b.ID]
	return b.Sickness().Cause != metadata.Healthy || s != nil && s.status.Full
}
