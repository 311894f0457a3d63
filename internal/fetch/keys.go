package fetch

import (
	"context"
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// maxKeys add about 200 MB to the process.
	maxKeys = 3_000_000
	// maxLookups limits how many earlier records of its repeated keys a range looks for.
	maxLookups = 30
)

// repeats is what a range knows of the records that Reader.NewKeysOnly has left out.
type repeats struct {
	first *int64
	// A key that was last read before doubtUntil may have had a newer record in a gap.
	doubtUntil int64
	lookups    int
}

// repeatsKey tells whether NewKeysOnly leaves a record out. If not, it remembers the key.
func (r *Reader) repeatsKey(ctx context.Context, p Partition, rec *kgo.Record) bool {
	plan := r.Left[p]
	if !r.NewKeysOnly || !plan.Movable {
		return false
	}
	key := r.keys.hashOf(rec)
	if plan.moves > 0 {
		if earlier, known := r.keys.places[key]; known || r.keys.full() {
			if plan.repeats.first == nil {
				plan.repeats.first = new(rec.Offset)
			}
			if known && earlier.partition == p.Number {
				r.checkOutdated(ctx, p, earlier.offset, rec)
			}
			return true
		}
		r.noteOnce(newKeysNote, p, rec.Offset)
	}
	r.keys.add(key, rec)
	return false
}

const (
	newKeysNote = "new keys are read from beyond the end, first in %s at offset %d, because compaction may have " +
		"removed their earlier records. To prevent that, raise the topic's min.compaction.lag.ms"
	outdatedNote = "some values may be outdated, first in %s: their keys were written again during the read, and compaction may have " +
		"removed the records in between. Use 'ottla topic export', or raise the topic's min.compaction.lag.ms"
)

// checkOutdated says so if a repeated key may have had a record between the one that was read and the end. Compaction
// goes from old to new. So while the record that was read exists, it has removed no later one in favour of rec or a newer record.
func (r *Reader) checkOutdated(ctx context.Context, p Partition, read int64, rec *kgo.Record) {
	state := &r.Left[p].repeats
	if read >= state.doubtUntil {
		return
	}
	state.lookups++
	switch {
	case state.lookups > maxLookups || !r.hasOffsets(ctx, p, read, read+1):
		r.noteOnce(outdatedNote, p)
		state.doubtUntil = 0
	case r.committed() || !rec.Attrs.IsTransactional(): // an aborted record replaces none, so it proves nothing of other keys
		state.doubtUntil = read
	}
}

// keySet has the last place of each key of a topic. Producers differ in the partition that they choose for a key.
type keySet struct {
	hash   maphash.Hash
	places map[uint64]place
}

type place struct {
	partition int32
	offset    int64
}

func (s *keySet) hashOf(rec *kgo.Record) uint64 {
	s.hash.Reset()
	_, _ = s.hash.WriteString(rec.Topic) // a hash never fails
	_ = s.hash.WriteByte(0)
	_, _ = s.hash.Write(rec.Key)
	return s.hash.Sum64()
}

func (s *keySet) full() bool { return len(s.places) >= maxKeys }

func (s *keySet) add(key uint64, rec *kgo.Record) {
	if s.places == nil {
		s.places = map[uint64]place{}
	}
	if !s.full() {
		s.places[key] = place{rec.Partition, rec.Offset}
	}
}
