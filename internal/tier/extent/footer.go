package extent

import (
	"errors"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// Footer is the index of an extent. The object has the blocks, the State, the footer and a
// trailer, in this order.
type Footer struct {
	// Key and Topic say where the extent was written.
	Key
	Topic     string
	Base, End int64
	State     Part
	Blocks    []Block
	// Aborted has the aborted transactions that overlap the extent, even if their marker comes
	// later. So a read needs one footer.
	Aborted []logfile.AbortedTxn
}

// Block is a run of whole batches. It has a checksum of its own, because that of a batch omits
// offset and leader epoch.
type Block struct {
	Part
	// End is the offset after its last batch. Live is the offset after its last record, which is
	// lower after a compaction; 0 without records.
	End, Live    int64
	MaxTimestamp int64
}

// Search returns the index of the first block that ends above offset, or len(f.Blocks).
func (f *Footer) Search(offset int64) int {
	return sort.Search(len(f.Blocks), func(i int) bool { return f.Blocks[i].End > offset })
}

// Committed tells how the transaction ended that a producer has open at an offset of the extent.
// An extent is uploaded only when its transactions are decided.
func (f *Footer) Committed(offset, producerID int64) bool {
	return !slices.ContainsFunc(f.Aborted, func(t logfile.AbortedTxn) bool {
		return t.ProducerID == producerID && t.First < offset && offset <= t.Last
	})
}

// Bytes is the size of the batches.
func (f *Footer) Bytes() int64 {
	if len(f.Blocks) == 0 {
		return 0
	}
	last := &f.Blocks[len(f.Blocks)-1]
	return last.Pos + last.Size
}

// ref sums up the blocks. Records without timestamps count from nowMs.
func (f *Footer) ref(nowMs int64) Ref {
	ref := Ref{Base: f.Base, End: f.End, Bytes: f.Bytes(), Extents: 1, MaxTimestamp: record.NoTimestamp, Time: nowMs}
	for i := range f.Blocks {
		ref.MaxTimestamp = max(ref.MaxTimestamp, f.Blocks[i].MaxTimestamp)
	}
	if ref.MaxTimestamp >= 0 {
		ref.Time = ref.MaxTimestamp
	}
	return ref
}

func (f *Footer) append(dst []byte) []byte {
	dst = kbin.AppendString(f.Key.Append(kbin.AppendInt16(dst, version)), f.Topic)
	dst = f.State.append(appendNumbers(dst, &f.Base, &f.End))
	dst = appendList(dst, f.Blocks, func(b *Block, dst []byte) []byte {
		return appendNumbers(b.append(dst), &b.End, &b.Live, &b.MaxTimestamp)
	})
	return appendList(dst, f.Aborted, func(t *logfile.AbortedTxn, dst []byte) []byte {
		return appendNumbers(dst, &t.ProducerID, &t.First, &t.Last, &t.LastStable)
	})
}

// parseFooter decodes the footer at pos of its object.
func parseFooter(src []byte, pos int64) (*Footer, error) {
	f := new(Footer)
	err := parse(src, func(r *kbin.Reader) {
		f.Key, f.Topic = ReadKey(r), r.String()
		readNumbers(r, &f.Base, &f.End)
		f.State.read(r)
		f.Blocks = readList(r, func(b *Block, r *kbin.Reader) {
			b.read(r)
			readNumbers(r, &b.End, &b.Live, &b.MaxTimestamp)
		})
		f.Aborted = readList(r, func(t *logfile.AbortedTxn, r *kbin.Reader) {
			readNumbers(r, &t.ProducerID, &t.First, &t.Last, &t.LastStable)
		})
	})
	if err == nil && !f.fills(pos) {
		err = errors.New("its parts do not follow each other")
	}
	return f, err
}

// fills tells whether blocks and state cover exactly the bytes below end.
func (f *Footer) fills(end int64) bool {
	var pos int64
	for _, b := range f.Blocks {
		if b.Pos != pos || b.Size <= 0 || b.Size > end-pos {
			return false
		}
		pos += b.Size
	}
	return f.State.Pos == pos && f.State.Size == end-pos
}

// State is what a log that begins at the end of an extent must know of the batches before.
type State struct {
	// Epochs reaches back to the log start at the time of the upload.
	Epochs    []logfile.EpochEntry
	Producers []logfile.Producer
}

func (s *State) append(dst []byte) []byte {
	dst = appendList(kbin.AppendInt16(dst, version), s.Epochs, func(e *logfile.EpochEntry, dst []byte) []byte {
		return kbin.AppendVarlong(kbin.AppendInt32(dst, e.Epoch), e.Start)
	})
	return kbin.AppendBytes(dst, logfile.EncodeSnapshot(s.Producers))
}

func parseState(src []byte) (s State, err error) {
	var why string
	err = parse(src, func(r *kbin.Reader) {
		s.Epochs = readList(r, func(e *logfile.EpochEntry, r *kbin.Reader) { e.Epoch, e.Start = r.Int32(), r.Varlong() })
		s.Producers, why = logfile.DecodeSnapshot(r.Bytes())
	})
	if err == nil && why != "" {
		err = errors.New(why)
	}
	return s, err
}
