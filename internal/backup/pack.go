package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"golang.org/x/sync/errgroup"

	"ottla/internal/backup/point"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
)

// packer fulfils the orders of one request.
//
//  1. It checks that head and earlier packs match the log, and so finds where to begin.
//  2. If there is too much to pack, the largest backlogs are left to their heads.
//  3. It reads and verifies the batches, and keeps only where they are. Compacted batches are left
//     to the head too: after older data they could lack the tombstone of a value.
//  4. It uploads the packs from the logs.
type packer struct {
	*Service
	packRequest
	packs []*pack
	// files are the segments that stay open, and so outlast retention and eviction.
	files map[segment]bool
	buf   []byte
}

type segment struct {
	log  *storage.Log
	base int64
}

// job is the work on an order.
type job struct {
	order
	partition *replica.Partition
	log       *storage.Log
	from      int64
	backlog   int64 // about the bytes that the head could take instead
	epoch     int32 // of the offset before End
	pieces    []point.Piece
	err       error
}

const (
	// The sizes of a pack and of all packs of a request, in extents.
	packExtents, backlogExtents = 4, 32
	pieceBytes                  = 1 << 20
	maxUploads                  = 4
	maxFiles                    = 64
)

var errHeadIsBehind = errors.New("its older records are still being uploaded")

func (s *Service) servePack(ctx context.Context, r *kbin.Reader) ([]byte, error) {
	p := &packer{Service: s, packRequest: readValue[packRequest](r), files: map[segment]bool{}}
	orders := readList[order](r)
	if err := r.Complete(); err != nil {
		return nil, err
	}
	jobs := make([]*job, len(orders))
	for i, o := range orders {
		jobs[i] = &job{order: o}
		jobs[i].err = p.begin(jobs[i])
	}
	p.shed(slices.Clone(jobs))
	for _, j := range jobs {
		for j.err == nil && j.from < j.End {
			j.err = cmp.Or(ctx.Err(), p.addPiece(j))
		}
		if errors.Is(j.err, errHeadIsBehind) {
			s.tier.UploadNow(j.partition)
		}
	}
	if err := p.upload(ctx); err != nil {
		return nil, fmt.Errorf("upload a pack: %w", err)
	}
	return p.answer(jobs), nil
}

// begin is step 1.
func (p *packer) begin(j *job) (err error) {
	if j.partition, err = p.led(j.Key, j.LeaderEpoch); err != nil {
		return err
	}
	j.log, j.from = j.partition.Log(), j.Tail
	if j.Start < j.Tail && !j.Head.in(j.log, j.End) {
		return errors.New("the bucket still has records that the partition's leader lacks")
	}
	if j.Packed.Offset > j.Tail && j.Packed.in(j.log, j.End) {
		j.from = j.Packed.Offset
	}
	j.epoch = extent.EpochBefore(j.log, j.End)
	p.limitCleaning(j, j.from)
	if stable := min(j.partition.LastStableOffset(), j.End); stable > j.from {
		all, _ := j.log.BytesFrom(j.from)
		rest, _ := j.log.BytesFrom(stable)
		j.backlog = all - rest
	}
	return nil
}

// extents returns the size of n extents. The tiny ones of tests do not count.
func (s *Service) extents(n int64) int64 { return n * max(s.o.Config.Bucket.ExtentBytes, 16<<10) }

// shed is step 2.
func (p *packer) shed(jobs []*job) {
	slices.SortStableFunc(jobs, func(a, b *job) int { return cmp.Compare(a.backlog, b.backlog) })
	left := p.extents(backlogExtents)
	for _, j := range jobs {
		if left -= j.backlog; left < 0 {
			j.err = errHeadIsBehind
		}
	}
}

// addPiece is step 3 for the next batches.
func (p *packer) addPiece(j *job) error {
	s := source{log: j.log, Piece: point.Piece{Base: j.from}}
	err := s.scan(j.End, &p.buf)
	if n := len(p.packs); err == nil && (n == 0 || n < maxPacks && p.packs[n-1].size >= p.extents(packExtents)) {
		p.packs = append(p.packs, &pack{})
	}
	if err != nil || !p.keepOpen(j) {
		s.slice.Release()
	}
	if err != nil {
		return err
	}
	last := p.packs[len(p.packs)-1]
	s.Pack, s.Pos = p.FirstPack+int64(len(p.packs)-1), last.size
	last.sources, last.size = append(last.sources, s), last.size+s.Size
	j.pieces, j.from = append(j.pieces, s.Piece), s.End
	return nil
}

// keepOpen tells whether the segment of the next piece may stay open. Most places are for busy
// partitions, whose segments go soonest.
func (p *packer) keepOpen(j *job) bool {
	limit := min(maxFiles, int(cmp.Or(p.o.Config.Ottla.OpenFilesMax, storage.DefaultOpenFiles))/16)
	if j.backlog < pieceBytes {
		limit /= 2
	}
	file := segment{j.log, j.log.SegmentBase(j.from)}
	if len(p.files) < limit {
		p.files[file] = true
	}
	return p.files[file]
}

// upload is step 4.
func (p *packer) upload(ctx context.Context) error {
	uploads, ctx := errgroup.WithContext(ctx)
	uploads.SetLimit(maxUploads)
	for i, pack := range p.packs {
		uploads.Go(func() error {
			defer pack.release()
			store := p.tier.Store()
			if store == nil {
				return errNoCatalog
			}
			if err := p.tier.MayWrite(); err != nil {
				return err
			}
			return store.Put(ctx, p.Series.PackKey(p.FirstPack+int64(i)), pack, pack.size)
		})
	}
	return uploads.Wait()
}

var errNoCatalog = errors.New("the broker does not know the catalog yet")

func (p *packer) answer(jobs []*job) (dst []byte) {
	var problem string
	for _, j := range jobs {
		if j.err == nil {
			j.err = j.partition.Leads(j.LeaderEpoch) // or it may have read the records of another leader
		}
		switch dst = kbin.AppendBool(dst, j.err == nil); {
		case j.err == nil:
			dst = appendList(kbin.AppendInt32(dst, j.epoch), j.pieces)
			p.limitCleaning(j, j.End)
		case j.log == nil:
			problem = cmp.Or(problem, j.err.Error())
		case problem == "":
			problem = fmt.Sprintf("%s-%d: %v", j.log.TP().Topic, j.Key.Partition, j.err)
		}
	}
	p.forgetLimits()
	return append(dst, problem...)
}
