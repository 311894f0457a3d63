package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/mirror/link"
	"ottla/internal/overdue"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

const (
	// syncInterval is the pause between two rounds. Every slowRounds-th also follows configs and ACLs.
	syncInterval = 2 * time.Second
	slowRounds   = 5
	// noteInterval is how often note.CurrentMs is renewed at least.
	noteInterval = time.Hour
)

// synced is what the coordinator knows of its work. mirror.mu guards it.
type synced struct {
	link.Sync
	// failingSince is the end of the last round without problems.
	failingSince time.Duration
	// undone is why the last promotion went back to mirroring.
	undone string
	// trims are the log starts that should follow the source.
	trims []overdue.Task
}

// syncer has what lasts from one round to the next.
type syncer struct {
	*mirror
	link.Sync
	rounds int
	// These are the results of the last slow round.
	slowProblems, slowNotices []string
	siteProblems              []string
	// topicProblems are those of slowProblems that name topics.
	topicProblems []string
	// acls is siteDifferences.ACLs. It is nil until the source has told its ACLs.
	acls        *section
	allRedrives bool

	snapshots snapshots
	seen      seenStarts
	trims     []overdue.Task
	forwarded forwarded
	unchanged unchanged
	// These watch the groups of the topics that are mirrored, and of those that are promoted.
	commits, lateCommits commitWatch
}

// runSync follows all but records, while this broker coordinates.
func (m *mirror) runSync(ctx context.Context) {
	s := syncer{mirror: m}
	for ; ctx.Err() == nil; xsync.SleepOrWake(ctx, syncInterval, m.resync) {
		if v, err := m.load(); err != nil || v.coordinator() != m.host.NodeID {
			s = syncer{mirror: m}
		} else if err := s.round(ctx, v); errors.Is(err, protocol.InvalidUpdateVersion) {
			continue // a command or a promotion was faster
		} else if err != nil {
			s.Problems = append(s.Problems, protocol.Cut(err.Error(), maxProblem))
		}
		m.mu.Lock()
		if m.synced.Sync, m.synced.trims = s.Sync, s.trims; len(s.Problems) == 0 {
			m.synced.failingSince = m.host.Elapsed()
		}
		m.mu.Unlock()
	}
}

func (s *syncer) round(ctx context.Context, v view) error {
	s.Problems, s.Notices, s.Committing = nil, link.Lines("topic", keptConfigs(v, v.in(readOnly...))), nil
	defer func() { s.Problems = append(s.Problems, kafkaBrokers(v)...) }()
	s.TopicProblems = nil
	s.trims = nil // a pause, and a source that does not answer, have their own findings
	if v.Paused {
		return nil
	}
	src, err := s.connect(v)
	if err != nil {
		return err
	}
	s.watchPromoted(ctx, v, src)
	if v.Promoted && len(v.in(config.Mirroring)) == 0 {
		return nil // the source may be gone for good
	}
	if err := s.followSource(ctx, v, src); err != nil {
		s.noteProgress(ctx)
		return err
	}
	if v, err = s.load(); err != nil {
		return err
	}
	s.followGroups(ctx, v, src)
	return nil
}

// kafkaBrokers names those that have joined since the mirror was created.
func kafkaBrokers(v view) (problems []string) {
	for b := range v.img.Brokers() {
		if !v.knowsMirrors(b) && len(v.in(readOnly...)) > 0 {
			problems = append(problems, fmt.Sprintf("broker %d runs Apache Kafka. It copies nothing, and lets clients write mirrored topics: replace it with Ottla", b.ID))
		}
	}
	return problems
}

// followSource follows topics, configs and ACLs.
func (s *syncer) followSource(ctx context.Context, v view, src *source) error {
	offset, err := src.metadataOffset(ctx)
	if err == nil && !s.unchanged.skips(offset, v.img.Offset) {
		err = s.compareSource(ctx, v, src, s.rounds%slowRounds == 0 || len(s.slowProblems) > 0 || s.unchanged.comparesAll())
	}
	if err != nil || len(s.slowProblems) > 0 {
		s.unchanged = unchanged{}
	}
	if err != nil {
		return err
	}
	s.rounds++
	s.Problems, s.Notices = append(s.Problems, s.slowProblems...), append(s.Notices, s.slowNotices...)
	s.TopicProblems = append(s.TopicProblems, s.topicProblems...)
	return nil
}

// compareSource follows configs and ACLs only in a slow round.
func (s *syncer) compareSource(ctx context.Context, v view, src *source, slow bool) error {
	sv, err := s.survey(ctx, v, src, slow)
	if err == nil {
		err = s.followTopics(ctx, v, src, sv)
	}
	if err != nil {
		return err
	}
	s.topicProblems = link.Lines("topic", sv.problems)
	if s.slowProblems = slices.Clone(s.topicProblems); !slow {
		return nil
	}
	s.slowNotices = link.Lines("topic", sv.notices)
	switch err = s.followACLs(ctx, src); {
	case err == nil:
		s.acls = new(section)
	case errors.Is(err, errACLs):
		s.acls = &section{Lines: []string{err.Error()}}
	}
	if err != nil {
		s.slowProblems = append(s.slowProblems, err.Error())
	}
	return nil
}

// followGroups asks the leaders after it has read the offsets. So they vouch for the logs to which those refer.
func (s *syncer) followGroups(ctx context.Context, v view, src *source) {
	began, topics := s.now(), v.in(config.Mirroring, config.Paused)
	groups := readGroups(ctx, v, src, topics, false)
	s.commits.observe(groups, topics, began, (*sourceGroups).hasMembers)
	s.Committing = s.commits.since(began.elapsed - commitQuiet)
	var problems []string
	if groups.unlisted != nil {
		problems = append(problems, protocol.Cut(groups.unlisted.Error(), maxProblem))
	}
	if err := s.addSnapshot(ctx, v, src, groups.offsets, began); err != nil {
		problems = append(problems, protocol.Cut("group offsets do not advance: "+err.Error(), maxProblem))
	}
	status := s.noteProgress(ctx)
	s.snapshots.advance(status)
	if v.Consistent {
		s.followCut(groups, began)
	}
	result := s.advanceGroups(ctx, v, &s.forwarded, s.snapshots.groups(), groups.offsets, status)
	maps.Copy(groups.problems, result.problems)
	s.followSite(ctx, src, groups, s.noteGroups(ctx, groups))
	s.noteUsable(groups)
	problems = slices.Concat(problems, link.Lines("group", groups.problems), link.Lines("group", result.own))
	var notices []string
	if held := s.snapshots.heldBack(status, s.host.Elapsed()); held.stuck {
		problems = append(problems, held.text)
	} else if held.text != "" {
		notices = append(notices, held.text)
	}
	s.Problems, s.Notices = append(s.Problems, problems...), append(s.Notices, notices...)
	waiting := unused(groups.offsets, s.snapshots.groups())
	s.GroupsWaiting, s.LastSeen = len(waiting), slices.Concat(problems, notices, link.Lines("group", waiting))
	s.followStarts(ctx, v, src, groups, status)
}

// noteUsable follows the commit of the usable positions.
func (s *syncer) noteUsable(groups *sourceGroups) {
	last := s.snapshots.usable
	if last == nil {
		return
	}
	complete := groups.complete()
	if complete && last.oldestMs > 0 {
		s.Groups, s.GroupsAt = len(last.groups), new(time.UnixMilli(last.oldestMs))
	}
	if complete || s.GroupsAt == nil { // a source that has just failed must not take away what is known
		s.setUsable(usable{last.groups, last.read.ms, complete && s.allRedrives})
	}
}

// followSite follows group configs and quotas, and stores what differs. It does so in slow rounds, and for a new group.
func (s *syncer) followSite(ctx context.Context, src *source, groups *sourceGroups, newGroup bool) {
	v, err := s.load()
	if err != nil {
		return
	}
	d := v.differences
	if groups.unlisted == nil && (newGroup || (s.rounds-1)%slowRounds == 0 || len(s.siteProblems) > 0) {
		s.allRedrives = groups.hasAllRedrives(ctx, src)
		d, s.siteProblems = s.compareSites(ctx, v, src, groups, true)
	}
	d.ACLs = *cmp.Or(s.acls, &v.differences.ACLs)
	if v, err = s.load(); err == nil && encode(d) != encode(v.differences) {
		if _, err := s.change(ctx, v, controller.MirrorChange{Notes: map[string]string{differencesNote: encode(d)}}); err != nil {
			s.host.Log.Debug("what differs from the source of a mirror is stored later", "mirror", s.name, "error", err)
		}
	}
	s.Problems, s.Notices = append(s.Problems, s.siteProblems...), append(s.Notices, d.GroupConfigs.Lines...)
	if err == nil && v.Quotas {
		s.Notices = append(s.Notices, d.Quotas.Lines...)
	}
}

func (s *syncer) addSnapshot(ctx context.Context, v view, src *source, groups link.Groups, began moment) (err error) {
	var needs map[string]need
	if len(groups) > 0 && !v.Consistent {
		needs, err = readNeeds(ctx, v, src)
	}
	if err == nil {
		s.snapshots.add(newSnapshot(groups, began, needs))
	}
	return err
}

// unused names the groups that have no usable positions yet.
func unused(newest, usable link.Groups) map[string]string {
	notices := map[string]string{}
	for name := range newest {
		if !usable.Has(name) {
			notices[name] = "its offsets could not be used yet. Unless it has earlier ones here, it reads its topics from their first records"
		}
	}
	return notices
}

// noteProgress stores what a later leader must know, and returns what the leaders have said.
func (m *mirror) noteProgress(ctx context.Context) *link.Status {
	v, err := m.load()
	if err != nil {
		return new(link.Status)
	}
	status := m.gather(ctx, v, v.in(readOnly...), false)
	var c controller.MirrorChange
	for _, name := range v.in(config.Mirroring) {
		if t := status.Topic(name); t == nil {
			continue
		} else if n, changed := progressOf(*v.notes[name], t); changed {
			c.Topics = append(c.Topics, controller.MirrorTopic{Name: name, ID: v.topic(name).ID, Notes: n.as(name)})
		}
	}
	if _, err := m.change(ctx, v, c); err != nil {
		m.host.Log.Debug("the progress of a mirror is stored later", "mirror", m.name, "error", err)
	}
	return status
}

func progressOf(n note, t *link.Topic) (_ *note, changed bool) {
	current := currentMs(t)
	n.Diverged = maps.Clone(n.Diverged)
	for _, p := range t.Partitions {
		if p.Diverged && n.Diverged[p.Partition] == "" {
			if n.Diverged == nil {
				n.Diverged = map[int32]string{}
			}
			n.Diverged[p.Partition], changed = p.Problem, true
		}
	}
	interval := noteInterval.Milliseconds()
	if n.compacts() {
		interval = min(interval, max(n.deleteRetentionMs()/4, syncInterval.Milliseconds()))
	}
	if recovered := n.AcceptMs != 0 && current >= n.AcceptMs; recovered || current >= n.CurrentMs+interval {
		if n.CurrentMs, changed = current, true; recovered {
			n.AcceptMs = 0
		}
	}
	return &n, changed
}
