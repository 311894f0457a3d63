package point

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"

	"ottla/internal/objstore"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
)

// maxSkip is the most unwanted bytes between two pieces that one request reads.
const maxSkip = 1 << 20

// Sink takes verified batches of a partition, in order. They are valid until it returns.
type Sink func(k extent.Key, batches []byte) error

// ReadHead reads a partition's batches that end above from and lie below Tail.
func (p *Point) ReadHead(ctx context.Context, root objstore.Store, k extent.Key, from int64, sink Sink) error {
	objects := extent.Objects{Store: root, Key: k}
	from = max(from, p.Partitions[k].Start)
	var buf []byte
	for ref, err := range objects.Extents(ctx, p.Refs(k), from) {
		if err != nil {
			return err
		}
		footer, err := objects.Footer(ctx, ref)
		if err != nil {
			return err
		}
		var parts []wanted
		from := max(from, ref.Base)
		for _, block := range footer.Blocks[footer.Search(from):] {
			parts = append(parts, wanted{block.Part, k, from})
		}
		cut := func(k extent.Key, batches []byte) error { // the object may have more than ref
			return sink(k, batches[:len(batches)-len(above(batches, ref.End))])
		}
		if err := readParts(ctx, root, objects.Path(ref.Name), parts, &buf, cut); err != nil {
			return err
		}
	}
	return nil
}

// ReadTails reads the batches in packs that end above an offset for each partition. It reads pack
// by pack, so that many small partitions need few requests.
func (p *Point) ReadTails(ctx context.Context, root objstore.Store, from map[extent.Key]int64, sink Sink) error {
	packs := map[int64][]wanted{}
	for k, offset := range from {
		offset = max(offset, p.Partitions[k].Tail)
		for _, piece := range p.Partitions[k].Pieces {
			if piece.End > offset {
				packs[piece.Pack] = append(packs[piece.Pack], wanted{piece.Part, k, offset})
			}
		}
	}
	var buf []byte
	for _, pack := range slices.Sorted(maps.Keys(packs)) {
		if err := readParts(ctx, root, p.Name.Series.PackKey(pack), packs[pack], &buf, sink); err != nil {
			return err
		}
	}
	return nil
}

// ReadAll is ReadHead and ReadTails.
func (p *Point) ReadAll(ctx context.Context, root objstore.Store, from map[extent.Key]int64, sink Sink) error {
	for _, k := range SortedKeys(from) {
		if err := p.ReadHead(ctx, root, k, from[k], sink); err != nil {
			return err
		}
	}
	return p.ReadTails(ctx, root, from, sink)
}

// EmptyBatch returns a batch without records that makes a log end at an offset. A partition may
// have no batch there, after retention or compaction.
func EmptyBatch(end int64, leaderEpoch int32) (record.Batch, error) {
	var b record.Builder
	b.Reset(record.BuilderOptions{BaseOffset: end - 1, LeaderEpoch: leaderEpoch, MaxTimestamp: record.NoTimestamp})
	return b.Build()
}

// Marker returns the batch that ends the open transaction of a producer. It has the producer's last
// timestamp, so that a search by time finds what it found before.
func Marker(offset int64, leaderEpoch int32, open storage.ProducerState, commit bool) (record.Batch, error) {
	producer := record.ProducerInfo{ID: open.ProducerID, Epoch: open.Epoch, BaseSequence: record.NoSequence}
	return record.EndTxnBatch(record.BuilderOptions{BaseOffset: offset, LeaderEpoch: leaderEpoch, Producer: &producer}, open.LastTimestamp,
		record.EndTxnMarker{Commit: commit, CoordinatorEpoch: max(open.CoordinatorEpoch, 0)})
}

// CheckParts verifies parts of an object.
func CheckParts(ctx context.Context, root objstore.Store, object string, parts []extent.Part) error {
	all := make([]wanted, len(parts))
	for i, part := range parts {
		all[i].Part = part
	}
	return readParts(ctx, root, object, all, new([]byte), func(extent.Key, []byte) error { return nil })
}

var errEnough = errors.New("the loop has ended")

// Batches reads a partition batch by batch. An error ends the loop.
func (p *Point) Batches(ctx context.Context, root objstore.Store, k extent.Key, from int64) iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		err := p.ReadAll(ctx, root, map[extent.Key]int64{k: from}, func(_ extent.Key, batches []byte) error {
			for _, b := range extent.Split(batches) {
				if !yield(b, nil) {
					return errEnough
				}
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnough) {
			yield(nil, err)
		}
	}
}

// wanted is a part of an object, of which the batches that end above from are needed.
type wanted struct {
	extent.Part
	key  extent.Key
	from int64
}

// readParts reads parts of one object. Those that lie close together share a request.
func readParts(ctx context.Context, root objstore.Store, object string, parts []wanted, buf *[]byte, sink Sink) error {
	slices.SortFunc(parts, func(a, b wanted) int { return cmp.Compare(a.Pos, b.Pos) })
	for len(parts) > 0 {
		n, end := 0, parts[0].Pos
		for ; n < len(parts) && parts[n].Pos-end <= maxSkip; n++ {
			end = parts[n].Pos + parts[n].Size
		}
		if err := readRun(ctx, extent.NewReader(root, object, end), parts[:n], buf, sink); err != nil {
			return err
		}
		parts = parts[n:]
	}
	return nil
}

func readRun(ctx context.Context, r *extent.Reader, parts []wanted, buf *[]byte, sink Sink) error {
	defer r.Close()
	for _, part := range parts {
		*buf = slices.Grow((*buf)[:0], int(part.Size))[:part.Size]
		if err := r.Read(ctx, part.Part, *buf); err != nil {
			return err
		}
		if err := sink(part.key, above(*buf, part.from)); err != nil {
			return err
		}
	}
	return nil
}

// above returns the batches that end above an offset.
func above(batches []byte, offset int64) []byte {
	for pos, b := range extent.Split(batches) {
		if b.NextOffset() > offset {
			return batches[pos:]
		}
	}
	return nil
}
