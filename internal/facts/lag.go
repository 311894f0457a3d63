package facts

import (
	"cmp"
	"slices"
	"time"
)

const (
	// LagInterval is the usual time between two samples of a LagHistory.
	LagInterval = 10 * time.Second
	// lagHistoryLength is how far a LagSeries reaches back.
	lagHistoryLength = time.Hour
	// Unknown stands for an offset or a lag that is not known.
	Unknown = -1
)

// LagHistory is what a coordinator remembers of a group's progress.
type LagHistory struct {
	Lag LagSeries `json:"lag"`
	// Active is the total time for which the group has had members.
	Active time.Duration `json:"active_ns"`
	// Partitions are sorted by topic and number.
	Partitions []Progress `json:"partitions"`

	hadMembers bool
}

// GroupOffsets say where a group stands in a partition. Committed and End may be Unknown.
type GroupOffsets struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	// Done counts the offsets after Committed that a share group has finished. Committed is then its start offset.
	Done int64 `json:"done,omitempty"`
}

// Compare orders by topic and partition.
func (o GroupOffsets) Compare(other GroupOffsets) int {
	return cmp.Or(cmp.Compare(o.Topic, other.Topic), cmp.Compare(o.Partition, other.Partition))
}

// Next is the offset at which the group resumes.
func (o GroupOffsets) Next() int64 { return max(o.Committed, o.Start) }

// Reached grows by one for each offset that the group finishes.
func (o GroupOffsets) Reached() int64 { return o.Committed + o.Done }

// Lag does not count deleted records. It is 0 if an offset is unknown.
func (o GroupOffsets) Lag() int64 {
	if o.Committed == Unknown {
		return 0
	}
	return max(0, o.End-max(o.Reached(), o.Start))
}

// Progress says how a group's committed offset has moved in one partition.
type Progress struct {
	GroupOffsets
	// Waited is how long the offset has stood before unread records. Only the time in which the
	// group had members counts, so a batch job does not begin its run with a day of waiting.
	Waited time.Duration `json:"waited_ns"`
	// Written counts the offsets that the log has gained while the group had members, but no commit in this partition.
	Written int64 `json:"written,omitempty"`
	// UsualWait is about the longest recent wait that a commit has ended.
	UsualWait time.Duration `json:"usual_wait_ns"`
	// Moves counts the samples in which the offset had moved. MovedAt is the last one, in seconds since 1970.
	Moves   int   `json:"moves"`
	MovedAt int64 `json:"moved_at"`
	// MovePause is the time between the last two moves.
	MovePause time.Duration `json:"move_pause_ns"`
	// KeptUp means that the last move reached the end that the sample before had seen.
	KeptUp bool `json:"kept_up"`
	// KeptUpSince is the first of the moves in a row that have kept up, in seconds since 1970.
	KeptUpSince int64 `json:"kept_up_since"`
}

// Add takes a sample, in which the offsets are sorted by topic and partition. elapsed is the time since
// the last sample. Add reports whether the lag or a committed offset has changed.
func (h *LagHistory) Add(now time.Time, elapsed time.Duration, hasMembers bool, sample []GroupOffsets) (changed bool) {
	if !hasMembers || !h.hadMembers {
		elapsed = 0
	}
	h.hadMembers = hasMembers
	h.Active += elapsed

	point := LagPoint{Unix: now.Unix()}
	partitions := make([]Progress, len(sample))
	for i, o := range sample {
		partitions[i] = Progress{GroupOffsets: o}
		if before, ok := h.Find(o); ok && (before.Committed == Unknown) == (o.Committed == Unknown) {
			partitions[i] = before.followedBy(o, now, elapsed)
			point.Read += max(0, o.Reached()-before.Reached())
		}
		point.Lag += o.Lag()
	}
	committed := slices.ContainsFunc(sample, func(o GroupOffsets) bool { return o.Committed != Unknown })
	if !committed || slices.ContainsFunc(sample, func(o GroupOffsets) bool { return o.End == Unknown }) {
		point.Lag = Unknown
	}
	h.Partitions = partitions
	return h.Lag.Add(point)
}

// Find returns the progress in the partition of o.
func (h *LagHistory) Find(o GroupOffsets) (Progress, bool) {
	i, found := slices.BinarySearchFunc(h.Partitions, o, Progress.Compare)
	if !found {
		return Progress{}, false
	}
	return h.Partitions[i], true
}

func (p Progress) followedBy(o GroupOffsets, now time.Time, elapsed time.Duration) Progress {
	// Without a commit, only new records count, because the consumer may have started behind the others.
	if p.Committed == Unknown && p.End != Unknown {
		p.Written += max(0, o.End-p.End)
	}
	if p.Lag() > 0 || p.Written > 0 {
		p.Waited += elapsed
	}
	if o.Reached() != p.Reached() {
		p.UsualWait = max(p.Waited, p.UsualWait-p.UsualWait/20)
		p.Waited = 0
		if p.Moves > 0 {
			p.MovePause = now.Sub(time.Unix(p.MovedAt, 0))
		}
		p.Moves++
		p.MovedAt = now.Unix()
		if !p.KeptUp {
			p.KeptUpSince = now.Unix()
		}
		p.KeptUp = p.End != Unknown && o.Reached() >= p.End-1 // the last offset may be a transaction's marker
	}
	p.GroupOffsets = o
	return p
}
