package point

import (
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/tier/extent"
)

// Precedes tells whether the point may be older than an erasure. A point's metadata is newer than the
// ends of its partitions, so it can have the erasure and yet lack the tombstone.
func (p *Point) Precedes(e metadata.Erasure) bool {
	part, has := p.Partitions[extent.Key{TopicID: e.TopicID, Partition: e.Partition}]
	return !p.Image.HasErasure(e) || has && part.End <= e.Offset
}

// Erased has the records that a restore leaves out, by the topic's id in the point.
type Erased map[metadata.UUID]*ErasedKeys

// ErasedKeys are the erased keys of one topic.
type ErasedKeys struct {
	// Later were erased after the point, so all their records go.
	Later map[protocol.KeyHash]bool
	// tombstones has the offsets of those that the point has. The records below them may await compaction.
	tombstones map[placedKey]int64
}

type placedKey struct {
	hash      protocol.KeyHash
	partition int32
}

// ErasedIn returns the erased keys of the point's topics, as far as the point or newer metadata knows them.
func (p *Point) ErasedIn(newer *metadata.Image) Erased {
	erased := Erased{}
	for _, img := range []*metadata.Image{p.Image, newer} {
		for e := range img.Erasures() {
			t := p.Image.TopicByName(e.Topic)
			if t == nil {
				continue
			}
			if erased[t.ID] == nil {
				erased[t.ID] = &ErasedKeys{map[protocol.KeyHash]bool{}, map[placedKey]int64{}}
			}
			if p.Precedes(e) {
				erased[t.ID].Later[e.Hash] = true
			} else if e.TopicID == t.ID {
				erased[t.ID].tombstones[placedKey{e.Hash, e.Partition}] = e.Offset
			}
		}
	}
	return erased
}

// Count returns the number of keys that were erased after the point.
func (e Erased) Count() (n int) {
	for _, keys := range e {
		n += len(keys.Later)
	}
	return n
}

func (keys *ErasedKeys) have(partition int32, r *record.Record) bool {
	hash := protocol.HashKey(r.Key)
	return r.Key != nil && (keys.Later[hash] || r.Offset < keys.tombstones[placedKey{hash, partition}])
}

// Filter returns a sink that passes the batches on without the records of erased keys. Each batch stays,
// even without records, because it has the state of its producer.
func (e Erased) Filter(codecs *record.Codecs, sink Sink) Sink {
	return func(k extent.Key, batches []byte) error {
		keys := e[k.TopicID]
		if keys == nil {
			return sink(k, batches)
		}
		kept, builder := make([]byte, 0, len(batches)), new(record.Builder)
		for _, b := range extent.Split(batches) {
			b, err := keys.remove(k.Partition, b, codecs, builder)
			if err != nil {
				return err
			}
			kept = append(kept, b...)
		}
		return sink(k, kept)
	}
}

func (keys *ErasedKeys) remove(partition int32, b record.Batch, codecs *record.Codecs, builder *record.Builder) (record.Batch, error) {
	if b.IsControl() {
		return b, nil
	}
	o := record.OptionsOf(b)
	o.MaxTimestamp, o.Compression, o.Level, o.Codecs = b.MaxTimestamp(), b.Compression(), record.DefaultLevel, codecs
	builder.Reset(o)
	for r, err := range b.Records(codecs) {
		if err != nil {
			return nil, err
		}
		if !keys.have(partition, &r) {
			builder.AppendAt(r.OffsetDelta, r.Timestamp, r.Key, r.Value, r.Headers...)
		}
	}
	switch builder.Count() {
	case int(b.Count()):
		return b, nil
	case 0: // clients expect no compressed data in an empty batch
		o.Compression = record.None
		builder.Reset(o)
	}
	return builder.Build()
}
