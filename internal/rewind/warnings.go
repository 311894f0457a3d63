package rewind

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/health"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

const (
	// noticeTime is how long health tells of an event. Nothing shows when its consequences are repaired.
	noticeTime = time.Hour
	// maxGroups limits the groups that health names. The log has all.
	maxGroups = 10
)

// notice is what health tells of the recent events of one kind.
type notice struct {
	until  time.Duration
	topics map[string]bool
	groups []string
	detail string
}

// renew forgets the events that are over.
func (n *notice) renew(now time.Duration) {
	if now >= n.until {
		*n = notice{topics: map[string]bool{}}
	}
	n.until = now + noticeTime
}

func (s *Service) noteRewound(rewound []coordinator.Rewound) {
	for _, r := range rewound {
		s.host.Log.Warn("a partition has lost records that a group had read; the group continues at its end",
			"group", r.Group, "topic", r.Topic, "partition", r.Partition, "from", r.From, "to", r.To)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := &s.rewound
	n.renew(s.host.Elapsed())
	for _, r := range rewound {
		if n.topics[r.Topic] = true; len(n.groups) < maxGroups && !slices.Contains(n.groups, r.Group) {
			n.groups = append(n.groups, r.Group)
		}
	}
	slices.Sort(n.groups)
	n.detail = fmt.Sprintf("the groups include %q", n.groups)
}

func (s *Service) noteShortened(l leader) {
	end, loss := l.Partition.Loss(l.Epoch)
	if loss == nil || loss.Disproved() {
		return
	}
	tp := l.Partition.TopicPartition()
	s.host.Log.Warn("a partition may have lost records; a consumer that is beyond its end will skip new ones",
		"topic", tp.Topic, "partition", tp.Partition, "end", end)
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.host.Elapsed()
	if now >= s.shortened.until {
		s.losses = map[storage.TopicPartition]*replica.Loss{}
	}
	if earlier, found := s.losses[tp]; found && !earlier.Disproved() {
		loss = nil
	}
	s.losses[tp] = loss
	s.shortened.renew(now)
}

func (s *Service) noteOverdue(leaders []leader) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overdue = slices.DeleteFunc(append(s.overdue, leaders...), decided)
}

func (s *Service) noteUnchecked(targets *coordinator.RewindTargets, reason error) {
	topics := slices.Sorted(maps.Keys(targets.Topics))
	s.host.Log.Warn("partitions take records although their groups could not be checked", "topics", topics, "error", reason)
	s.noteTopics(&s.unchecked, topics, reason.Error())
}

func (s *Service) noteTopics(n *notice, topics []string, detail string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, topic := range topics {
		n.renew(s.host.Elapsed())
		n.topics[topic], n.detail = true, detail
	}
}

// Warnings implements service.Service.
func (s *Service) Warnings() (all []health.Finding) {
	s.mu.Lock()
	defer s.mu.Unlock()
	add := func(n *notice, code health.Code, message, remedy string) {
		if s.host.Elapsed() < n.until && len(n.topics) > 0 {
			all = append(all, health.Finding{
				Code: code, Node: new(s.host.NodeID), Message: fmt.Sprintf(message, s.host.NodeID),
				Topics: slices.Sorted(maps.Keys(n.topics)), Detail: n.detail, Remedy: remedy,
				RefusesWrites: code == health.TransactionsUndecided,
			})
		}
	}
	clear(s.shortened.topics)
	for tp, loss := range s.losses {
		if !loss.Disproved() {
			s.shortened.topics[tp.Topic] = true
		}
	}
	var undecided notice
	s.overdue = slices.DeleteFunc(s.overdue, decided)
	for _, l := range s.overdue {
		undecided.renew(s.host.Elapsed())
		undecided.topics[l.Partition.TopicPartition().Topic] = true
	}
	add(&undecided, health.TransactionsUndecided, "broker %d cannot ask all transaction coordinators after an unclean election; the partitions take no transactions and no followers",
		"bring back or replace the replicas of __transaction_state, so that all its partitions have a leader and take writes")
	add(&s.shortened, health.UncleanElection, "broker %d leads partitions that may have lost records, including parts of committed transactions",
		"new records reuse the lost offsets, so set consumers outside groups, such as Flink and Spark, back to the ends in the broker's log")
	add(&s.rewound, health.GroupsRewound, "broker %d has set groups back, because records that they had read are lost",
		"check the consumers that ran meanwhile. The broker's log has the offsets")
	add(&s.unchecked, health.GroupsNotRewound, "broker %d may have lost records, and could not check whether groups are beyond its logs",
		"use 'ottla group reset-offsets' for the groups that had passed the ends in the broker's log")
	add(&s.aborted, health.TransactionsAborted, "broker %d has aborted transactions that were open at an unclean election",
		"start the fenced producers again. If the broker's log names offsets, check whether those records had been committed")
	return all
}
