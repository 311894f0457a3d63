package mirror

// This file keeps the newest consistent cut that has arrived whole, while this broker coordinates.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

const (
	cutInterval = time.Second
	// arrivalWait is how long the records of a cut usually take after it.
	arrivalWait = 250 * time.Millisecond
	// maxPendingCuts limits those that wait for their records.
	maxPendingCuts = 8
)

// pendingCut is one whose records may not all be here.
type pendingCut struct {
	*link.ConsistentCut
	asked moment
	// lacking has, by topic, the partitions that have not arrived.
	lacking map[string][]int32
}

// keptCut is what the other loops know of the cuts. mirror.mu guards it.
type keptCut struct {
	// stored is the newest that a failover would open, or nil.
	stored *link.ConsistentCut
	// shares are the positions of the share groups, as they were last read. At sharesMs none was missing.
	shares   link.Groups
	sharesMs int64
	// problem is why there is no newer one, and notice what it waits for.
	problem, notice string
	// heldBy is link.Sync.CutHeldBy.
	heldBy string
}

// cutKeeper has what lasts from one round to the next.
type cutKeeper struct {
	*mirror
	// src has connections of its own, because a request for a cut may wait.
	src     *source
	pending []*pendingCut
	loaded  bool
	// writtenMs is the time of the last cut that was written.
	writtenMs int64
	// The source has last answered at answeredAt, and a cut has last arrived at keptAt.
	answeredAt, keptAt time.Duration
}

func (m *mirror) runCuts(ctx context.Context) {
	k := &cutKeeper{mirror: m, answeredAt: m.host.Elapsed(), keptAt: m.host.Elapsed()}
	defer func() { k.src.close() }()
	for ctx.Err() == nil {
		began := m.host.Elapsed()
		switch v, err := m.load(); {
		case err == nil && v.coordinator() == m.host.NodeID && v.Consistent && !v.Promoted:
			k.round(ctx, v)
		case err == nil && v.coordinator() == m.host.NodeID && v.floors != nil && !v.Consistent:
			_ = m.storeFloors(ctx, v, nil) // the next round tries again
		default:
			k.src.close()
			m.updateCut(func(c *keptCut) { *c = keptCut{} })
			xsync.SleepOrWake(ctx, time.Minute, m.recut)
			k = &cutKeeper{mirror: m, answeredAt: m.host.Elapsed(), keptAt: m.host.Elapsed()}
			continue
		}
		xsync.Sleep(ctx, began+cutInterval-m.host.Elapsed())
	}
}

func (m *mirror) updateCut(change func(*keptCut)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.cut)
}

func (m *mirror) keptCut() (c keptCut) {
	m.updateCut(func(known *keptCut) { c = *known })
	return c
}

func (k *cutKeeper) round(ctx context.Context, v view) {
	if !k.loaded {
		stored, err := k.readCut(ctx, v)
		k.loaded = err == nil || errors.Is(err, errNoCut)
		k.updateCut(func(c *keptCut) { c.stored = stored })
		if stored != nil {
			k.setUsable(usable{groups: stored.Groups, readMs: stored.AtMs})
		}
	}
	if v.Paused {
		k.pending, k.answeredAt, k.keptAt = nil, k.host.Elapsed(), k.host.Elapsed() // a failover may truncate what has arrived
		if v.CutMs == 0 {
			k.updateCut(func(c *keptCut) { c.heldBy = "the mirror was paused" })
		}
		return
	}
	failure := k.ask(ctx, v)
	if failure == nil {
		k.answeredAt = k.host.Elapsed()
	} else if k.host.Elapsed()-k.answeredAt < patience {
		failure = nil
	}
	xsync.Sleep(ctx, arrivalWait)
	failure = cmp.Or(failure, k.keepArrived(ctx))
	age := k.host.Elapsed() - k.keptAt
	k.updateCut(func(c *keptCut) {
		if k.answeredAt-k.keptAt > cutInterval {
			c.heldBy = k.waitsFor()
		} else if failure != nil {
			c.heldBy = cmp.Or(c.heldBy, protocol.Cut(failure.Error(), maxProblem))
		}
		switch c.problem, c.notice = "", ""; {
		case failure != nil:
			c.problem = protocol.Cut("there is no new consistent cut: "+failure.Error(), maxProblem)
		case age > lagAfter:
			c.problem = k.waitsFor()
		case age > patience:
			c.notice = k.waitsFor()
		}
	})
}

func (k *cutKeeper) waitsFor() string {
	if len(k.pending) == 0 || len(k.pending[0].lacking) == 0 {
		return "there is no new consistent cut: the source removes records before they are copied"
	}
	name := slices.Min(slices.Collect(maps.Keys(k.pending[0].lacking)))
	return fmt.Sprintf("the next consistent cut waits for topic %s, partition %d", name, k.pending[0].lacking[name][0])
}

// ask adds a cut. Share groups get positions from before it, so they repeat jobs and skip none.
func (k *cutKeeper) ask(ctx context.Context, v view) error {
	if k.src == nil || k.src.login != v.login || !slices.Equal(k.src.from, v.From) {
		k.src.close()
		var err error
		if k.src, err = k.newSource(v.Link, v.login); err != nil {
			return err
		}
	}
	before, asked := k.keptCut(), k.now()
	cut, err := k.src.askForCut(ctx, &v.Settings)
	if err != nil {
		return err
	}
	maps.Copy(cut.Groups, before.shares)
	p := &pendingCut{ConsistentCut: cut, asked: asked, lacking: map[string][]int32{}}
	p.AtMs, p.SharesMs = asked.ms, before.sharesMs
	maps.DeleteFunc(p.Topics, func(name string, _ link.CutTopic) bool { return v.phase(name) == link.Promoted })
	p.leaveOutRecreated(v)
	for name, t := range p.Topics {
		for partition := range t.Cuts {
			p.lacking[name] = append(p.lacking[name], int32(partition))
		}
	}
	if k.pending = append(k.pending, p); len(k.pending) > maxPendingCuts {
		k.pending = thinned(k.pending, func(p *pendingCut) time.Duration { return p.asked.elapsed })
	}
	return nil
}

// leaveOutRecreated drops the topics that will not arrive without an operator, because this cluster has another
// topic of their name. The positions of groups in them do not fit the records here.
func (p *pendingCut) leaveOutRecreated(v view) {
	for _, topic := range slices.Sorted(maps.Keys(p.Topics)) {
		if v.img.TopicByName(topic) == nil || v.topic(topic) != nil && !v.notes[topic].recreated(p.Topics[topic].SourceID) {
			continue
		}
		p.Recreated = append(p.Recreated, topic)
		delete(p.Topics, topic)
		for name, g := range p.Groups {
			g.Topics = maps.Clone(g.Topics) // the next cut may have the same share groups
			delete(g.Topics, topic)
			p.Groups[name] = g
		}
	}
}

func (s *source) askForCut(ctx context.Context, of *link.Settings) (*link.ConsistentCut, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, s)
	if err != nil || len(meta.Brokers) == 0 {
		return nil, s.unreachable(cmp.Or(err, errors.New("it names no broker")))
	}
	if _, err := s.checkCluster(meta); err != nil {
		return nil, err
	}
	// All mirrors ask the same broker, which lets them take turns.
	first := slices.MinFunc(meta.Brokers, func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	req := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}}
	req.UnknownTags.Set(protocol.CutTag, []byte(encode(link.CutRequest{Topics: of.Topics, Exclude: of.Exclude, Groups: of.Groups, NoSchemas: of.NoSchemas})))
	resp, err := req.RequestWith(ctx, s.Broker(int(first.NodeID)))
	if err != nil {
		if served, unknown := readAPIs(ctx, s); unknown == nil && !served.has(kmsg.DescribeLogDirs, 0) {
			return nil, errForeignSource
		}
		return nil, s.unreachable(err)
	}
	var answer link.CutResponse
	switch text, offered := protocol.Tag(&resp.UnknownTags, protocol.CutTag); {
	case protocol.Code(resp.ErrorCode) == protocol.ClusterAuthorizationFailed:
		return nil, fmt.Errorf("%w: give the mirror's login Describe on the cluster there", errNoOffer)
	case !offered:
		return nil, errForeignSource
	case json.Unmarshal(text, &answer) != nil || answer.Cut == nil || answer.Cut.Groups == nil:
		return nil, errors.New("the source says: " + cmp.Or(answer.Error, "nothing that can be read"))
	}
	return answer.Cut, nil
}

var (
	errNoOffer       = errors.New("the source offers no consistent cut")
	errForeignSource = fmt.Errorf("%w: that needs Ottla there. Leave out --consistent for any other source", errNoOffer)
)

// keepArrived stores the newest cut that is whole.
func (k *cutKeeper) keepArrived(ctx context.Context) error {
	v, err := k.load()
	if err != nil || len(k.pending) == 0 || v.Paused || v.Promoted {
		return err
	}
	status, now := k.gather(ctx, v, v.in(readOnly...), false), k.host.Elapsed()
	k.pending = slices.DeleteFunc(k.pending, func(p *pendingCut) bool { return !p.advance(v, status, now) })
	for i, p := range slices.Backward(k.pending) {
		if len(p.lacking) == 0 {
			k.pending, k.keptAt = slices.Delete(k.pending, 0, i+1), now
			return k.store(ctx, v, p.ConsistentCut)
		}
	}
	return nil
}

// advance notes the partitions that have arrived. It returns false if the cut will never be whole.
func (p *pendingCut) advance(v view, status *link.Status, now time.Duration) bool {
	for name, t := range p.Topics {
		here := v.topic(name)
		switch {
		case t.ID == "" && (here == nil || t.SourceID != v.notes[name].SourceID):
			continue
		case here == nil:
			return false
		case t.ID == "":
			t.ID, t.SinceMs = metadata.FormatUUID(here.ID), v.notes[name].SinceMs
			p.Topics[name] = t
		case t.ID != metadata.FormatUUID(here.ID):
			return false
		}
		var lacking []int32
		for _, partition := range p.lacking[name] {
			switch got, end := partitionOf(status, name, partition), t.Cuts[partition].Offset; {
			case got != nil && hasGap(got.Gaps, end, now-p.asked.elapsed):
				return false
			case got == nil || got.End < end || got.Diverged || !got.Matches && end > 0:
				lacking = append(lacking, partition)
			}
		}
		if p.lacking[name] = lacking; len(lacking) == 0 {
			delete(p.lacking, name)
		}
	}
	return true
}

// hasGap tells whether the source had removed records below an offset when they were copied, within some time.
// It may have done so because of what came after the cut: a later value of their key, or their delivery.
func hasGap(gaps []link.Gap, below int64, within time.Duration) bool {
	return slices.ContainsFunc(gaps, func(g link.Gap) bool { return g.From < below && g.AgeMs <= within.Milliseconds() })
}

// store writes a cut, unless it equals the last one.
func (k *cutKeeper) store(ctx context.Context, v view, cut *link.ConsistentCut) error {
	last := k.keptCut().stored
	same := last != nil && encode(last.Topics) == encode(cut.Topics) && encode(last.Groups) == encode(cut.Groups) && slices.Equal(last.Recreated, cut.Recreated)
	if !same || v.floors == nil || cut.AtMs-k.writtenMs >= floorInterval.Milliseconds() {
		if err := k.writeCut(ctx, cut); err != nil {
			return fmt.Errorf("writing the consistent cut to the topic %s has failed: %w", config.MirrorTopic, err)
		}
		k.writtenMs = cut.AtMs
		if err := k.raiseFloors(ctx, cut); err != nil {
			return err
		}
	}
	k.updateCut(func(c *keptCut) { c.stored, c.heldBy = cut, "" })
	return nil
}

// describe adds the cuts to what the coordinator knows.
func (c keptCut) describe(s *link.Sync, now time.Time) {
	if c.stored != nil {
		s.CutAt, s.CutHeldBy = new(time.UnixMilli(c.stored.AtMs)), c.heldBy
		s.CutAgeSeconds = max(0, now.Sub(*s.CutAt).Seconds())
	}
	if c.problem != "" {
		s.Problems = append(slices.Clip(s.Problems), c.problem)
	}
	if c.notice != "" {
		s.Notices = append(slices.Clip(s.Notices), c.notice)
	}
}

// followCut lets the groups advance only to the stored cut, and offers the share groups to the next one.
func (s *syncer) followCut(groups *sourceGroups, read moment) {
	shares := maps.Clone(groups.offsets)
	maps.DeleteFunc(shares, func(_ string, g link.Group) bool { return !g.Share })
	s.snapshots = snapshots{}
	s.updateCut(func(c *keptCut) {
		if c.shares = shares; groups.complete() {
			c.sharesMs = read.ms
		}
		if c.stored != nil {
			s.snapshots.usable = &snapshot{groups: c.stored.Groups, read: moment{ms: c.stored.AtMs}, oldestMs: c.stored.SharesMs}
		}
	})
}

// checkOffer is for a new mirror. A cut that only fails now is no obstacle.
func checkOffer(ctx context.Context, v view, src *source) error {
	if err := v.checkBrokers(); err != nil {
		return fmt.Errorf("consistent cuts cannot be kept here: %w", err)
	}
	if _, err := src.askForCut(ctx, &v.Settings); errors.Is(err, errNoOffer) {
		return err
	}
	return nil
}
