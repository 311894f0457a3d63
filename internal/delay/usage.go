package delay

import (
	"slices"
	"time"

	"ottla/internal/replica"
)

// keptShare is the part of its log with which a partition counts at least.
// One pending record keeps all later ones on disk, and without this no quota would bound them.
const keptShare = 10

// Usage is service.WriteCheck.DelayedBytes: the size of the pending records, and of those that the leader has not read yet.
// If space is scarce, it is all that the partition has on disk, with its temporary files.
func (s *Service) Usage(p *replica.Partition) int64 {
	kept := p.SizeFrom(0)
	l := s.leaderOf(p)
	switch {
	case p.MirrorPhase() != "": // only the source knows what is pending
		return kept / keptShare
	case l == nil: // it is being restored
		return kept
	}
	l.mu.Lock()
	pending, seen, temporary := l.status.pendingBytes, l.status.seen, l.status.DiskBytes
	l.mu.Unlock()
	if p.SpaceIsScarce() {
		return p.Size() + temporary
	}
	return max(pending+p.SizeFrom(seen), kept/keptShare)
}

// Cancels and skips pass a storage quota while their partition has room for them.
// Each new record, which the quota has admitted, renews the room.
const (
	spareRoom     = 4 << 20
	roomPerRecord = 1 << 10 // besides its size, as a cancel repeats key and id
	// roomPerSecond lets a cancel through soon after useless ones have taken all.
	roomPerSecond = 256
)

// withdrawalRoom is the number of bytes that may still pass.
type withdrawalRoom struct {
	bytes int64
	// grown is the time up to which bytes has roomPerSecond.
	grown time.Duration
	// renewedBy is the backlog's added at the last renewal.
	renewedBy int64
}

func (r *withdrawalRoom) renew(b *backlog) {
	if r.renewedBy != b.added {
		r.bytes, r.renewedBy = spareRoom+roomPerRecord*b.pending()+b.pendingBytes(), b.added
	}
}

func (r *withdrawalRoom) take(bytes int64, now time.Duration) bool {
	passed := (now - r.grown).Truncate(time.Second)
	r.bytes = max(r.bytes, min(r.bytes+roomPerSecond*int64(passed/time.Second), spareRoom))
	r.grown += passed
	if bytes > r.bytes {
		return false
	}
	r.bytes -= bytes
	return true
}

// AdmitWithdrawal is service.WriteCheck.AdmitWithdrawal.
func (s *Service) AdmitWithdrawal(p *replica.Partition, bytes int) (admitted bool) {
	l := s.leaderOf(p)
	if l == nil { // it begins in a moment, or the append fails
		return true
	}
	l.update(func(st *status) { admitted = st.room.take(int64(bytes), s.host.Elapsed()) })
	return admitted
}

// leaderOf returns the newest leader of a partition, or nil.
func (s *Service) leaderOf(p *replica.Partition) *leader {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range slices.Backward(s.leaders) {
		if l.partition == p {
			return l
		}
	}
	return nil
}
