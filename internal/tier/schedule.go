package tier

import (
	"context"
	"slices"

	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// schedule hands the leaders that have work to the copiers.
func (s *Service) schedule() {
	s.survey()
	s.blocks.expire()
	s.indexes.expire()
	now := s.options.Elapsed()
	s.streams.expire(now)
	var due []*leader
	for _, l := range s.take(true) {
		if l.isDue(now) {
			due = append(due, l)
		} else {
			l.busy.Store(false)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.due = append(s.due, due...)
	for range min(len(s.due), s.options.Config().Remote.Copiers-s.copiers) {
		s.copiers++
		s.tasks.Go(s.copier)
	}
}

// survey finds the members after a change of the metadata. It also looks now
// and then, for logs that could not be opened at first.
func (s *Service) survey() {
	img, now := s.image(), s.options.Elapsed()
	if img == s.surveyed && now < s.nextSurvey {
		return
	}
	var members []*replica.Partition
	for p := range s.options.Replicas.All() {
		if usesBucket(img, p.TopicPartition().Topic) || p.Log().HasEvicted() {
			members = append(members, p)
		}
	}
	s.counters.forgetDeleted(img)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members, s.surveyed, s.nextSurvey = members, img, now+s.interval()
}

// beginLeader is the hook of the replicas. The leader waits for admitLeaders.
func (s *Service) beginLeader(led *replica.Leadership) {
	l := newLeader(s, led)
	l.endRecoveryLater()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.begun = append(s.begun, l)
}

// admitLeaders lets the new leaders work, once the service has their metadata.
func (s *Service) admitLeaders() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.begun {
		s.leaders[keyOf(l.partition)] = l
		xsync.Signal(s.claimSoon)
	}
	s.begun = nil
}

// leaderOf returns nil unless this node leads the partition, and its topic uses the bucket.
func (s *Service) leaderOf(p *replica.Partition) *leader {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.leaders[keyOf(p)]; l != nil && l.ctx.Err() == nil {
		return l
	}
	return nil
}

// take returns the idle leaders with or without a claim. The caller owns them until it clears busy.
func (s *Service) take(claimed bool) (taken []*leader) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, l := range s.leaders {
		if l.ctx.Err() != nil {
			delete(s.leaders, key)
		} else if !l.busy.Load() && claimed == (l.claimed != nil) {
			l.busy.Store(true)
			taken = append(taken, l)
		}
	}
	return taken
}

// copier works for the due leaders in turn, so that a long backlog delays no other partition.
func (s *Service) copier() {
	for l := s.nextDue(nil); l != nil; {
		if l.run() {
			l = s.nextDue(l)
		} else {
			l.busy.Store(false)
			l = s.nextDue(nil)
		}
	}
}

// nextDue queues again, unless it is nil, and returns the first leader. nil ends the copier.
func (s *Service) nextDue(again *leader) *leader {
	s.mu.Lock()
	defer s.mu.Unlock()
	if again != nil {
		s.due = append(s.due, again)
	}
	if len(s.due) == 0 || s.ctx.Err() != nil || s.copiers > s.options.Config().Remote.Copiers {
		s.copiers--
		return nil
	}
	l := s.due[0]
	s.due[0], s.due = nil, s.due[1:]
	return l
}

// claim claims the heads of new leaders. Reads wait for it, so it does not queue behind uploads.
func (s *Service) claim() {
	unclaimed := s.take(false)
	if s.root() == "" && (len(unclaimed) > 0 || controller.BackupEnabled(s.image())) {
		ctx, cancel := context.WithTimeout(s.ctx, catalogTimeout)
		s.options.CreateInternalTopic(ctx, metadata.TierTopic)
		cancel()
	}
	var err error
	for leaders := range slices.Chunk(unclaimed, maxItems) {
		req := request{op: opClaim}
		for _, l := range leaders {
			req.items = append(req.items, item{keyOf(l.partition), l.epoch})
		}
		var heads []*extent.Head
		if err == nil {
			heads, err = s.ask(s.ctx, req)
		}
		for i, l := range leaders {
			if err != nil {
				l.note(err)
			} else if heads[i] != nil {
				l.begin(heads[i])
			}
			l.busy.Store(false)
		}
		xsync.Signal(s.scheduleSoon)
	}
}
