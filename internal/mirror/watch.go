package mirror

// This file keeps link.Sites, while this broker coordinates.

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/advice"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

const (
	// A request for the status shortens watchInterval, down to watchPause.
	watchInterval = 5 * time.Second
	watchPause    = 250 * time.Millisecond
	// producerQuiet is how long after its last record a topic counts as having producers.
	producerQuiet = 30 * time.Second
)

// watched is the result of a round. mirror.mu guards it.
type watched struct {
	// sites is nil before the first round.
	sites *link.Sites
	// late and lateFrom are those of link.Sync.
	late     map[string]int64
	lateFrom map[string]map[int32]int64
	// The round began at askedAt, with a view of these roles.
	askedAt, answeredAt time.Duration
	roles               uint64
	// step is for health.
	step advice.Step
}

// watcher has what lasts from one round to the next.
type watcher struct {
	*mirror
	last watched
	// These watch the source's topics before and after their promotion, and the topics here.
	copied, left, opened growth
}

// Answer is Describe for a client. With refresh the mirrors ask both sites now, for a later answer.
func (s *Service) Answer(refresh bool) []link.Status {
	for _, m := range s.all() {
		if refresh {
			xsync.Signal(m.rewatch)
		}
	}
	return s.Describe()
}

func (m *mirror) runWatch(ctx context.Context) {
	w := &watcher{mirror: m, last: watched{answeredAt: m.host.Elapsed()}}
	for ; ctx.Err() == nil; xsync.SleepOrWake(ctx, watchInterval-watchPause, m.rewatch) {
		if v, err := m.load(); err == nil && v.coordinator() == m.host.NodeID {
			w.round(ctx, v)
		} else {
			w = &watcher{mirror: m, last: watched{answeredAt: m.host.Elapsed()}}
		}
		w.publish()
		xsync.Sleep(ctx, watchPause)
	}
}

func (w *watcher) round(ctx context.Context, v view) {
	sites := new(link.Sites)
	if before := w.last.sites; before != nil {
		sites.Foreign, sites.Unpaired = before.Foreign, before.Unpaired
	}
	w.last.askedAt, w.last.roles = w.host.Elapsed(), v.roles()
	w.askSource(ctx, v, sites)
	sites.Here = w.askHere(ctx, v)
	if len(sites.Here.Own) > 0 && w.opened.tooNew(w.host.Elapsed()) {
		sites.Outdated = true
	}
	if cut := w.keptCut().stored; cut != nil {
		if _, err := truncationsOf(v, cut); err != nil {
			sites.CutUnusable = err.Error()
		}
	}
	w.last.sites = sites
	w.publish()
	w.last.step = advice.Next(w.gather(ctx, v, v.in(readOnly...), false))
}

func (w *watcher) publish() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.watched = w.last
}

// describe adds the round to what the coordinator knows.
func (w *watched) describe(v view, s *link.Sync, now time.Duration) {
	if w.sites == nil {
		return
	}
	s.Sites, s.Late, s.LateFrom = new(*w.sites), maps.Clone(w.late), maps.Clone(w.lateFrom)
	for _, name := range v.in(readOnly...) { // an undo may be newer than the round
		delete(s.Late, name)
		delete(s.LateFrom, name)
	}
	s.Sites.AgeSeconds, s.Sites.Outdated = (now - w.askedAt).Seconds(), w.sites.Outdated || w.roles != v.roles()
	if s.Sites.Contact != link.Answers {
		s.Sites.SilentSeconds = (now - w.answeredAt).Seconds()
	}
}

// roles is a hash that changes when a topic of the mirror is created, deleted, opened or closed.
func (v view) roles() uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, v.Promoted)
	for _, name := range v.names {
		if t := v.img.TopicByName(name); t != nil {
			h.Write(t.ID[:])
			fmt.Fprint(h, v.notes[name].promoted(), v.notes[name].SinceMs)
		}
	}
	return h.Sum64()
}

// growth finds the topics that get records. Its times are those of Host.Elapsed.
type growth map[string]topicGrowth

type topicGrowth struct {
	offsets, gained int64
	since, grewAt   time.Duration
}

// observe takes the next reading, and forgets the topics that it lacks.
func (g *growth) observe(offsets map[string]int64, now time.Duration) {
	next := growth{}
	for name, n := range offsets {
		t, known := (*g)[name]
		switch {
		case !known || n < t.offsets:
			t = topicGrowth{since: now}
		case n > t.offsets:
			t.grewAt, t.gained = now, t.gained+n-t.offsets
		}
		t.offsets = n
		next[name] = t
	}
	*g = next
}

// after returns the topics that have grown after a time, sorted.
func (g *growth) after(at time.Duration) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(*g)), func(name string) bool { return (*g)[name].gained == 0 || (*g)[name].grewAt <= at })
}

// tooNew tells whether the readings are too close to show a producer.
func (g *growth) tooNew(now time.Duration) bool {
	for _, t := range *g {
		if t.gained > 0 || now-t.since >= quiet {
			return false
		}
	}
	return len(*g) > 0
}

func firstNames(names []string) []string {
	slices.Sort(names)
	return names[:min(len(names), link.MaxLines)]
}

// listActiveGroups returns a request that leaves out the dead members of a restarted site, if that site can tell them.
func listActiveGroups() *kmsg.ListGroupsRequest {
	req := kmsg.NewPtrListGroupsRequest()
	req.UnknownTags.Set(protocol.ActiveTag, nil)
	return req
}

// consumersAmong returns the groups that have members, and may read the mirror's topics.
func (v view) consumersAmong(groups []kmsg.ListGroupsResponseGroup) (names []string) {
	allTopics := len(v.Exclude) == 0 && (len(v.Topics) == 0 || slices.Contains(v.Topics, "*"))
	for _, g := range groups {
		_, followed := slices.BinarySearch(v.groups, g.Group)
		if stateHasMembers(g.GroupState) && (followed || allTopics && v.SelectsGroup(g.Group)) {
			names = append(names, g.Group)
		}
	}
	return firstNames(names)
}
