package tier

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// leader changes the head of a partition that this node leads, in one leader epoch.
type leader struct {
	*Service
	partition *replica.Partition
	epoch     int32
	ctx       context.Context

	// head is the last committed head that matches the log, nil before the first.
	head atomic.Pointer[extent.Head]
	// uploadNow asks for all stable records. throttled is set while a timer will wake readers.
	uploadNow, throttled atomic.Bool
	// behindSince is the time since which closed segments wait for their upload, or never.
	behindSince atomic.Int64
	failure     atomic.Pointer[error]
	// reclaim asks for a new claim, and suspects for a repair. lost is what the last one has left.
	reclaim, repairing atomic.Bool
	suspects           atomic.Pointer[[]string]
	lost               atomic.Pointer[[]fault]

	// Whoever sets busy owns the fields below.
	busy atomic.Bool
	// claimed is the committed head. It is nil while the outcome of a commit is unknown: the next
	// claim tells it, and fences a request that is still on its way.
	claimed *extent.Head
	// endAtClaim is the log end at the claim. sequence numbers the next object.
	endAtClaim, sequence int64
	// producers is the state at the end of the extent producersOf.
	producers   []logfile.Producer
	producersOf extent.Name
	// passes is the number of local compactions that the head reflects.
	passes int64
	// seen is the end of the closed, stable segments at the last run.
	seen int64
	// next is the time of the next run, backoff the pause after its failure.
	next, backoff time.Duration
	// uploaded is the time of the last upload, or at which nothing was left to upload.
	uploaded time.Duration
	// checkedBackup is set once a repair was asked for before the head becomes tiered.
	checkedBackup bool
	// lastAside is the last extent of the head that it has set aside.
	lastAside extent.Name
	// faults wait for their repair, and unrepaired have had it in vain.
	faults, unrepaired []fault
}

const never = -1

func newLeader(s *Service, led *replica.Leadership) *leader {
	l := &leader{Service: s, partition: led.Partition, epoch: led.Epoch, ctx: led.Context, uploaded: s.options.Elapsed()}
	l.behindSince.Store(never)
	_, l.passes = l.log().Cleaning()
	return l
}

func (l *leader) log() *storage.Log { return l.partition.Log() }

func (l *leader) topic() string { return l.partition.TopicPartition().Topic }

// begin takes the answer to a claim.
func (l *leader) begin(h *extent.Head) {
	l.claimed, l.sequence, l.endAtClaim = h, 0, l.log().EndOffset()
	if l.fits(h) {
		l.publish(h)
	} else {
		l.head.Store(nil)
	}
}

// fits tells whether a head is right for the log, and the two have no hole between them.
func (l *leader) fits(h *extent.Head) bool {
	log := l.log()
	if len(h.Refs) == 0 && h.End > log.StartOffset() {
		return false // nothing shows that this start belongs to this log
	}
	return h.Matches(log) && log.LocalStartOffset() <= max(h.End, log.StartOffset())
}

func (l *leader) publish(h *extent.Head) {
	l.head.Store(h)
	l.partition.EndRecovery(l.epoch)
	l.partition.Downloaded()
}

// stable returns the offset below which records may be uploaded.
func (l *leader) stable() int64 {
	if log := l.log(); log.Config().Remote.Enable {
		return min(l.partition.LastStableOffset(), max(log.Floor(), log.StartOffset()))
	}
	return l.partition.LastStableOffset()
}

// closedEnd returns the end of the closed segments whose transactions are decided. On full disks
// a part of a segment counts too: the rest may wait for a follower that waits for space.
func (l *leader) closedEnd() int64 {
	log, stable := l.log(), l.stable()
	if log.DiskNearlyFull() {
		return min(stable, log.SegmentBase(math.MaxInt64))
	}
	return log.SegmentBase(stable)
}

func (l *leader) isDue(now time.Duration) bool {
	return now >= l.next || l.backoff == 0 && (l.uploadNow.Load() || l.suspects.Load() != nil || l.closedEnd() != l.seen)
}

// errLater means that a step must wait for the log. It is no failure.
var errLater = errors.New("transactions are still open, or records not yet replicated")

// run does one round of work, and tells whether more is left.
func (l *leader) run() (more bool) {
	l.seen, l.next = l.closedEnd(), l.options.Elapsed()+l.interval()
	more, err := l.work()
	if err == nil {
		l.backoff = 0
	} else {
		c := &l.options.Config().Remote
		l.backoff = xsync.Backoff{First: c.RetryBackoff, Max: c.RetryBackoffMax}.After(l.backoff)
		l.next = l.options.Elapsed() + l.backoff
	}
	if !errors.Is(err, errLater) && !errors.Is(err, ErrNoMarker) {
		l.note(err)
	}
	return more && l.claimed != nil
}

func (l *leader) work() (more bool, err error) {
	if err := errors.Join(l.ctx.Err(), l.partition.Leads(l.epoch)); err != nil {
		return false, err
	}
	if l.reclaim.Swap(false) {
		l.claimed = nil
		return false, errLater
	}
	if l.head.Load() == nil {
		err := l.reconcile()
		return err == nil, err
	}
	// A damaged page must not stop uploads, nor a damaged segment retention.
	expired := l.expire()
	if l.claimed != nil {
		more, err = l.upload()
	}
	if l.claimed != nil && err == nil {
		var repairs bool
		repairs, err = l.repair()
		more = more || repairs
	}
	if l.claimed != nil && err == nil && !more {
		err = l.compact()
	}
	return more, errors.Join(expired, err)
}

// note keeps the outcome of a run for Status, and logs the first of a series of failures.
func (l *leader) note(err error) {
	if err == nil || l.ctx.Err() != nil || l.partition.Leads(l.epoch) != nil {
		l.failure.Store(nil)
	} else if l.failure.Swap(&err) == nil && l.backoff > 0 {
		l.options.Log.Warn("cannot update a partition in the bucket, trying again", "topic", l.topic(), "partition", keyOf(l.partition).Partition, "error", err)
	}
}

var errFenced = errors.New("a newer leader of the partition has taken over its uploads")

// commit makes h the head.
func (l *leader) commit(h extent.Head) error { return l.commitAs(opCommit, h) }

func (l *leader) commitAs(op op, h extent.Head) error {
	if err := l.makePages(&h); err != nil {
		return err
	}
	h.Version, h.Sequence = l.claimed.Version+1, l.sequence
	// If the epoch is over, what was read may be from another leader's log.
	if err := errors.Join(h.Check(), l.partition.Leads(l.epoch)); err != nil {
		return err
	}
	l.claimed = nil
	heads, err := l.ask(l.ctx, request{op: op, items: []item{{Key: h.Key}}, head: &h})
	if err != nil {
		return err
	}
	if heads[0] == nil {
		return errFenced
	}
	l.claimed = &h
	l.publish(&h)
	return nil
}

// makePages keeps a head small.
func (l *leader) makePages(h *extent.Head) error {
	n := l.options.Config().Bucket.PageRefs
	for i := extent.NextPage(h.Refs, n); i >= 0; i = extent.NextPage(h.Refs, n) {
		page, data := extent.NewPage(h.Refs[i : i+n])
		page.Name = l.newName()
		if err := l.put(&page, bytes.NewReader(data)); err != nil {
			return err
		}
		h.Refs = slices.Concat(h.Refs[:i], []extent.Ref{page}, h.Refs[i+n:])
	}
	return nil
}

func (l *leader) newName() extent.Name {
	l.sequence++
	return extent.Name{Claim: l.claimed.Claim, Sequence: l.sequence - 1, Random: l.random()}
}

// putAttempts is how often an object is sent before the work that it belongs to is given up.
const putAttempts = 3

func (l *leader) put(r *extent.Ref, body io.ReaderAt) error {
	if err := l.MayWrite(); err != nil {
		return err
	}
	objects := l.objects(l.claimed)
	for attempt := 1; ; attempt++ {
		err := objects.Store.Put(l.ctx, objects.Path(r.Name), body, r.ObjectSize())
		if err == nil || attempt == putAttempts || !xsync.Sleep(l.ctx, l.options.Config().Remote.RetryBackoff) {
			return err
		}
	}
}

// pace waits for remote.log.manager.copy.max.bytes.per.second, and then counts bytes.
func (l *leader) pace(bytes int64) error {
	for d := l.copyRate.Delay(); d > 0; d = l.copyRate.Delay() {
		if !xsync.Sleep(l.ctx, d) {
			return context.Cause(l.ctx)
		}
	}
	l.copyRate.Add(int(bytes))
	return nil
}

// Head returns the committed head of a partition that this node leads, once it matches the log.
func (s *Service) Head(p *replica.Partition) (extent.Head, bool) {
	if _, h := s.headOf(p); h != nil {
		return *h, true
	}
	return extent.Head{}, false
}

func (s *Service) headOf(p *replica.Partition) (*leader, *extent.Head) {
	if l := s.leaderOf(p); l != nil {
		return l, l.head.Load()
	}
	return nil, nil
}

// UploadNow asks for an upload of all stable records, also from the active segment.
func (s *Service) UploadNow(p *replica.Partition) {
	if l := s.leaderOf(p); l != nil && !l.uploadNow.Swap(true) {
		xsync.Signal(s.scheduleSoon)
	}
}
