package tier

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync"

	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

const (
	// parallelExtents is the number of extents of one partition that are sent at once.
	parallelExtents = 4
	// extentBlocks is the number of full blocks in a full extent.
	extentBlocks = 64
)

// draft is a head that grows, and is not committed yet.
type draft struct {
	leader *leader
	log    *storage.Log
	head   extent.Head
	// folded is the state of the producers after the last batch that was read. The log has no
	// snapshot at each offset. producers is the state at head.End.
	folded    logfile.Producers
	producers []logfile.Producer
	// original refuses batches that show traces of compaction, with errCompacted.
	original bool
}

var errCompacted = errors.New("records that are not uploaded yet have been compacted")

// emptied returns h without extents, at an offset.
func emptied(h extent.Head, at int64) extent.Head {
	_, extents := h.Size()
	h.Refs, h.Dropped = nil, h.Dropped+extents
	h.Start, h.End, h.Floor, h.Cleaned, h.CleanBytes = at, at, 0, 0, 0
	return h
}

func (l *leader) newDraft(h extent.Head) (*draft, error) {
	d := &draft{leader: l, log: l.log(), head: h}
	if last, ok := h.Last(); ok && last.Name == l.producersOf {
		d.producers = l.producers
	} else if ok {
		_, state, err := l.objects(&h).FooterAndState(l.ctx, last)
		// Uploads go on after damage, or the disks would fill up. Producers that write again are
		// known again.
		if err != nil && !l.confirmDamage(l.ctx, l.claimed, err) {
			return nil, err
		}
		d.producers = state.Producers
	}
	d.folded.Reset()
	for _, p := range d.producers {
		d.folded.Load(p)
	}
	return d, nil
}

func (d *draft) commit() error {
	l := d.leader
	if err := l.commit(d.head); err != nil {
		return err
	}
	last, _ := d.head.Last()
	l.producers, l.producersOf, l.uploaded = d.producers, last.Name, l.options.Elapsed()
	xsync.Signal(l.evictSoon)
	return nil
}

// copyAll copies the whole stable log, which must reach an offset that the bucket had: other
// replicas may have evicted up to there. One running pass of the cleaner does no harm, but a
// second could remove the tombstone of a value that was copied.
func (d *draft) copyAll(atLeast int64) error {
	defer d.log.LimitCleaning(0)()
	upTo := d.leader.partition.LastStableOffset()
	if upTo < atLeast {
		return errLater
	}
	for before := int64(-1); before < d.head.End; {
		before = d.head.End
		if err := d.copyExtents(upTo, parallelExtents); err != nil {
			return err
		}
	}
	return nil
}

// upload is an extent on its way.
type upload struct {
	ref       extent.Ref
	producers []logfile.Producer
	body      body
	err       error
}

// copyExtents appends at most n extents with the batches below upTo. After an error the draft
// has those before it, and must not grow any more.
func (d *draft) copyExtents(upTo int64, n int) (err error) {
	if err := d.leader.MayWrite(); err != nil {
		return err
	}
	var uploads []*upload
	var sending sync.WaitGroup
	for from := d.head.End; from < upTo && len(uploads) < n; {
		u := new(upload)
		if err = d.prepare(u, from, upTo); err == nil {
			err = d.leader.pace(u.ref.Bytes)
		}
		if err != nil || u.ref.Bytes == 0 {
			u.body.release()
			break
		}
		uploads, from = append(uploads, u), u.ref.End
		sending.Go(func() {
			defer u.body.release()
			if u.err = d.leader.put(&u.ref, &u.body); u.err == nil {
				u.err = u.body.unchanged()
			}
		})
	}
	sending.Wait()
	for _, u := range uploads {
		if u.err != nil {
			return u.err
		}
		d.append(u.ref, u.producers)
	}
	return err
}

// prepare verifies the batches of one extent, and makes its footer.
func (d *draft) prepare(u *upload, from, upTo int64) (err error) {
	defer d.log.LimitCleaning(0)() // the aborted transactions must be those of the batches
	w := d.leader.newBuilder(from)
	err = u.body.fill(d.log, from, upTo, d.leader.options.Config().Bucket.ExtentBytes, func(b record.Batch) error {
		if d.original && extent.Compacted(b, w.End) {
			return errCompacted
		}
		return d.add(w, b)
	})
	if err != nil || w.Bytes() == 0 {
		return err
	}
	if w.Aborted, err = d.log.AbortedBetween(w.Base, w.End); err != nil {
		return err
	}
	u.ref, u.body.tail, u.producers = d.finish(w)
	return nil
}

func (l *leader) newBuilder(base int64) *extent.Builder {
	return &extent.Builder{
		Footer:     extent.Footer{Key: l.claimed.Key, Topic: l.topic(), Base: base, End: base},
		BlockBytes: min(blockBytes, l.options.Config().Bucket.ExtentBytes/extentBlocks), Codecs: l.options.Codecs,
	}
}

// add adds a batch to an extent and to the state of its producer.
func (d *draft) add(w *extent.Builder, b record.Batch) error {
	switch {
	case !b.HasProducer():
	case !b.IsControl():
		d.folded.Apply(b, nil, 0)
	default:
		marker, timestamp, err := logfile.EndTxnMarker(b, w.Codecs)
		if err != nil {
			return err
		}
		if marker != nil {
			d.folded.Apply(b, marker, timestamp)
			d.folded.Replicated(math.MaxInt64)
		}
	}
	return w.Add(b)
}

// finish names an extent, and returns what follows its batches.
func (d *draft) finish(w *extent.Builder) (ref extent.Ref, tail []byte, producers []logfile.Producer) {
	d.forgetProducers()
	state := extent.State{Producers: d.folded.Sorted()}
	state.Epochs = slices.DeleteFunc(slices.Clone(d.log.Epochs()), func(e logfile.EpochEntry) bool { return e.Start >= w.End })
	ref, tail = w.Finish(state, d.leader.options.Now().UnixMilli())
	last, _ := d.head.Last()
	ref.Name, ref.Decided = d.leader.newName(), max(d.log.HighWatermark(), last.Decided)
	ref.Epoch = extent.EpochBefore(d.log, ref.Decided)
	return ref, tail, state.Producers
}

// forgetProducers applies the log's limits on the age and number of producers.
func (d *draft) forgetProducers() {
	known := d.log.Producers()
	for id, p := range d.folded.ByID {
		_, found := slices.BinarySearchFunc(known, id, func(s storage.ProducerState, id int64) int { return cmp.Compare(s.ProducerID, id) })
		if !found && p.TxnFirst == logfile.NoOffset {
			delete(d.folded.ByID, id)
		}
	}
}

func (d *draft) append(ref extent.Ref, producers []logfile.Producer) {
	d.head.Refs, d.head.End, d.producers = append(slices.Clip(d.head.Refs), ref), ref.End, producers
}
