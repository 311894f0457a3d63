package link

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/words"
)

// Status is the state of a mirror. A broker knows only the partitions that it leads; Merge joins them.
type Status struct {
	Name string `json:"name"`
	Link
	Version int64   `json:"version"`
	Topics  []Topic `json:"mirrored_topics"`
	// Sync is known only to the broker that coordinates the mirror.
	Sync *Sync `json:"sync,omitempty"`
}

// Sync is the state of the work that is not a partition's: topics, configs, groups and ACLs.
type Sync struct {
	Broker int32 `json:"broker"`
	// Groups counts those whose offsets were copied at GroupsAt.
	Groups   int        `json:"groups"`
	GroupsAt *time.Time `json:"groups_copied_at,omitempty"`
	// GroupsWaiting counts the groups of the source whose offsets have not been copied yet.
	GroupsWaiting int `json:"groups_waiting,omitempty"`
	// CutAt is the time of the newest consistent cut that has arrived whole.
	CutAt         *time.Time `json:"consistent_cut_at,omitempty"`
	CutAgeSeconds float64    `json:"consistent_cut_age_seconds,omitempty"`
	// CutHeldBy is why no newer cut had arrived when the source last answered.
	CutHeldBy string `json:"consistent_cut_held_by,omitempty"`
	// Sites is nil until the broker has asked both. Watches is false if no coordinator has answered, so that none will ask.
	Sites   *Sites `json:"sites,omitempty"`
	Watches bool   `json:"watches_sites,omitempty"`
	// Problems need an operator. Notices name what differs from the source on purpose.
	Problems []string `json:"problems,omitempty"`
	Notices  []string `json:"notices,omitempty"`
	// TopicProblems are those of Problems that name topics. The plan of a failover repeats them.
	TopicProblems []string `json:"topic_problems,omitempty"`
	// LastSeen is what was wrong with groups when the source last answered.
	LastSeen []string `json:"groups_last_seen,omitempty"`
	// Committing has the topics of the groups that have just committed in the source, although they have no members.
	Committing map[string][]string `json:"committing_groups,omitempty"`
	// MissingUsers names a few of the users who have a password only in the source.
	MissingUsers []string `json:"missing_users,omitempty"`
	// Kept has the group configs and quotas that are this cluster's own. A reversal gives it to Hold.
	Kept map[string]map[string]string `json:"kept_values,omitempty"`
	// StandbyACLs has the ACLKey of each right that the standby had beside the copied ones, sorted. No reversal copies them.
	StandbyACLs []string `json:"standby_acls,omitempty"`
	// Late counts, by topic, the offsets that only the source has after a promotion. LateFrom has the first of each partition.
	Late     map[string]int64           `json:"late_offsets,omitempty"`
	LateFrom map[string]map[int32]int64 `json:"late_from,omitempty"`
}

// Promoted is the Topic.State of a topic that is no longer mirrored.
const Promoted config.MirrorPhase = "promoted"

// Topic is the state of a topic.
type Topic struct {
	Name  string             `json:"name"`
	State config.MirrorPhase `json:"state"`
	// ID is the topic's id here, and SourceID that in the source, if it has ids.
	ID       string `json:"topic_id"`
	SourceID string `json:"source_topic_id,omitempty"`
	// Count is the number of partitions that are mirrored: 0 after the promotion.
	Count      int32       `json:"partition_count"`
	Partitions []Partition `json:"partitions,omitempty"`
	// Cuts has one entry for each partition, once a promotion cannot be undone.
	Cuts []Cut `json:"cuts,omitempty"`
	// Promotion is nil before the promotion, and after one by release 0.4.0.
	Promotion *Promotion `json:"promotion,omitempty"`
	// Own tells that the topic was in this cluster before the mirror.
	Own bool `json:"own,omitempty"`
	// FailedOver tells that the promotion was a failover. Undoing is set while the topic is held to take a promotion back.
	FailedOver bool `json:"failed_over,omitempty"`
	Undoing    bool `json:"undoing,omitempty"`
	Compacted  bool `json:"compacted,omitempty"`
}

// Cut says where the records of the source end in a partition.
type Cut struct {
	Offset int64 `json:"offset"`
	// Missing is the number of offsets that the source was known to have beyond it.
	Missing int64 `json:"missing,omitempty"`
	// Aborted are the transactions that were open there.
	Aborted []Transaction `json:"aborted,omitempty"`
	// Markers is the number of those that a promotion has written there.
	Markers int64 `json:"markers,omitempty"`
}

// Transaction is one that is open in a partition.
type Transaction struct {
	ProducerID  int64 `json:"producer_id"`
	FirstOffset int64 `json:"first_offset"`
}

// Partition is the state of a partition, as its leader knows it.
type Partition struct {
	Partition int32 `json:"partition"`
	// Leader and LeaderEpoch are -1 if no leader has answered. Then nothing else is known.
	Leader      int32 `json:"leader"`
	LeaderEpoch int32 `json:"leader_epoch"`
	// End is the high watermark here. SourceStart and SourceEnd are the last known bounds of the source, or -1.
	Start       int64 `json:"start_offset"`
	End         int64 `json:"end_offset"`
	SourceStart int64 `json:"source_start_offset"`
	SourceEnd   int64 `json:"source_end_offset"`
	// LogEnd includes what is not committed yet. It may still rise without the source while Recovering is set.
	LogEnd     int64 `json:"log_end_offset"`
	Recovering bool  `json:"recovering,omitempty"`
	// LagSeconds is the time since the partition had all that the source had.
	LagSeconds float64 `json:"lag_seconds"`
	// CurrentMs is that moment, in milliseconds since 1970; 0 if it is not known.
	CurrentMs int64 `json:"current_at_ms"`
	// Matches tells that the log was compared with the source's, and is being continued.
	Matches bool `json:"matches"`
	// Written tells that records have arrived in the last seconds.
	Written bool `json:"written"`
	// Problem is why nothing is copied. Blocked is set when that has lasted. Diverged is set for good.
	Problem  string `json:"problem,omitempty"`
	Blocked  bool   `json:"blocked"`
	Diverged bool   `json:"diverged"`
	// Stop is the kind of the problem, if no retry can end it.
	Stop Stop `json:"stop,omitempty"`

	Open []Transaction `json:"open_transactions,omitempty"`
	// Stable is the last stable offset here.
	Stable int64 `json:"stable_offset"`
	// Gaps is set for a mirror with consistent cuts.
	Gaps []Gap `json:"gaps,omitempty"`
	// Settled tells that a promotion has stopped the copying, and that all of the log is committed.
	// Markers is the number of markers that the promotion must still write.
	Settled bool `json:"settled,omitempty"`
	Markers int  `json:"markers,omitempty"`
}

// Lag is the number of offsets that are known to be missing.
func (p *Partition) Lag() int64 { return max(0, p.SourceEnd-p.End) }

// Lag sums the lag of the partitions, and returns the longest in seconds.
func (t *Topic) Lag() (records int64, seconds float64) {
	for i := range t.Partitions {
		records, seconds = records+t.Partitions[i].Lag(), max(seconds, t.Partitions[i].LagSeconds)
	}
	return records, seconds
}

// Problem returns that of the first partition with one, and whether any has lasted.
func (t *Topic) Problem() (text string, blocked bool) {
	for i := range t.Partitions {
		if p := &t.Partitions[i]; p.Problem != "" && (text == "" || p.Blocked && !blocked) {
			text, blocked = fmt.Sprintf("partition %d: %s", p.Partition, p.Problem), p.Blocked
		}
	}
	return text, blocked
}

// Condition is State, unless a problem has lasted.
func (t *Topic) Condition() string {
	if _, blocked := t.Problem(); blocked {
		return "stopped"
	}
	return string(t.State)
}

// State says in a word what the whole mirror does.
func (s *Status) State() string {
	switch {
	case s.Promoted && !slices.ContainsFunc(s.Topics, func(t Topic) bool { return t.State != Promoted }):
		return string(Promoted)
	case s.Promoted:
		return "partly promoted"
	case s.Paused:
		return string(config.Paused)
	case len(s.Problems()) > 0:
		return "needs attention"
	}
	return string(config.Mirroring)
}

// MaxLines limits a list of problems or notices.
const MaxLines = 20

// Lines lists texts by the name of their subject, which is of a kind such as "topic".
func Lines(kind string, texts map[string]string) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		all = append(all, fmt.Sprintf("%s %.249s: %s", kind, name, texts[name]))
	}
	return words.Lines(all, MaxLines, "and %d more "+kind+"s")
}

// HeldProblem is that of a topic in the phase config.Held.
const HeldProblem = "it is held for a reversal or a resume that has not ended, and is neither copied nor writable"

// Problems lists what needs an operator.
func (s *Status) Problems() []string {
	stopped := map[string]string{}
	for i := range s.Topics {
		t := &s.Topics[i]
		problem, blocked := t.Problem()
		if t.State == config.Held {
			problem, blocked = HeldProblem, true
		}
		if blocked {
			stopped[t.Name] = problem
		}
	}
	if s.Sync == nil {
		return Lines("topic", stopped)
	}
	problems := slices.Concat(Lines("topic", stopped), s.Sync.Problems, s.Sync.LateLines())
	if s.BothWritable() {
		problems = append(problems, "both sites are writable since the failover, and neither has a standby")
	}
	return problems
}

// BothWritable tells whether the source runs beside a standby that has failed over. A planned move needs no way back.
func (s *Status) BothWritable() bool {
	seen := s.Sites()
	return s.Promoted && seen != nil && seen.Contact == Answers && !seen.Foreign && seen.Back == nil &&
		slices.ContainsFunc(s.Topics, func(t Topic) bool { return t.FailedOver && t.State == Promoted })
}

// LateLines has Late in words.
func (s *Sync) LateLines() []string {
	texts := map[string]string{}
	for topic, offsets := range s.Late {
		texts[topic] = fmt.Sprintf("the source has offsets beyond the promotion (%d in all)", offsets)
	}
	return Lines("topic", texts)
}

// Topic returns the state of a topic, or nil.
func (s *Status) Topic(name string) *Topic {
	if i, found := slices.BinarySearchFunc(s.Topics, name, func(t Topic, name string) int { return cmp.Compare(t.Name, name) }); found {
		return &s.Topics[i]
	}
	return nil
}

// Merge joins what brokers have said of mirrors, and sorts the result by name. Each topic that is
// mirrored then has all its partitions. Merge changes its argument.
func Merge(parts []Status) (all []Status) {
	slices.SortStableFunc(parts, func(a, b Status) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Version, a.Version)) })
	for _, part := range parts {
		if n := len(all); n == 0 || all[n-1].Name != part.Name {
			all = append(all, part.unanswered())
		}
		all[len(all)-1].add(&part)
	}
	return all
}

func (s *Status) unanswered() Status {
	blank := *s
	blank.Topics = append([]Topic{}, s.Topics...)
	for i := range blank.Topics {
		t := &blank.Topics[i]
		t.Partitions = nil
		for id := range t.Count {
			t.Partitions = append(t.Partitions, Partition{
				Partition: id, Leader: -1, LeaderEpoch: -1, SourceStart: -1, SourceEnd: -1, Blocked: true,
				Problem: "it has no leader here that answers: see 'ottla cluster health'",
			})
		}
	}
	return blank
}

// add takes what a broker with the same or older metadata knows.
func (s *Status) add(other *Status) {
	s.Sync = cmp.Or(s.Sync, other.Sync)
	for _, from := range other.Topics {
		to := s.Topic(from.Name)
		if to == nil || to.ID != from.ID {
			continue
		}
		for _, p := range from.Partitions {
			if p.Partition >= 0 && p.Partition < to.Count && p.LeaderEpoch > to.Partitions[p.Partition].LeaderEpoch {
				p.Settled = p.Settled && from.State == to.State
				to.Partitions[p.Partition] = p
			}
		}
	}
}
