package extent

import (
	"hash/crc32"

	"ottla/internal/record"
)

// Builder makes the footer of an extent from its batches. The caller keeps the batches, and sets
// Key, Topic, Base and Aborted.
type Builder struct {
	Footer
	// BlockBytes limits a block, unless it has only one batch.
	BlockBytes int64
	Codecs     *record.Codecs
}

// Add takes the next batch.
func (w *Builder) Add(b record.Batch) error {
	live, err := Live(b, w.Codecs)
	if err != nil {
		return err
	}
	if n := len(w.Blocks); n == 0 || w.Blocks[n-1].Size+int64(len(b)) > w.BlockBytes {
		w.Blocks = append(w.Blocks, Block{Part: Part{Pos: w.Bytes()}, MaxTimestamp: record.NoTimestamp})
	}
	block := &w.Blocks[len(w.Blocks)-1]
	block.Size += int64(len(b))
	block.CRC = crc32.Update(block.CRC, castagnoli, b)
	block.End, w.End = b.NextOffset(), b.NextOffset()
	if live > 0 {
		block.Live, block.MaxTimestamp = live, max(block.MaxTimestamp, b.MaxTimestamp())
	}
	return nil
}

// Finish returns the bytes that follow the batches. The caller sets Name, Decided and Epoch of
// the Ref.
func (w *Builder) Finish(state State, nowMs int64) (ref Ref, tail []byte) {
	ref = w.ref(nowMs)
	tail = state.append(nil)
	w.State = partOf(ref.Bytes, tail)
	tail = w.Footer.append(tail)
	ref.Index = partOf(ref.Bytes+w.State.Size, tail[w.State.Size:])
	return ref, appendTrailer(tail, &ref)
}

// Live returns the offset after the last record of a batch, 0 if it has none.
func Live(b record.Batch, codecs *record.Codecs) (live int64, err error) {
	if b.Count() > b.LastOffsetDelta() {
		return b.NextOffset(), nil
	}
	for r, err := range b.Records(codecs) {
		if err != nil {
			return 0, err
		}
		live = r.Offset + 1
	}
	return live, nil
}

// Compacted tells whether compaction has changed a batch, or removed one between the offset
// expected and it.
func Compacted(b record.Batch, expected int64) bool {
	return b.BaseOffset() > expected || b.Count() <= b.LastOffsetDelta() || b.HasDeleteHorizon()
}
