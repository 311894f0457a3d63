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

// Erased has the keys that a restore leaves out, by the topic's id in the point.
type Erased map[metadata.UUID]map[protocol.KeyHash]bool

// ErasedSince returns the keys of the point's topics that newer metadata knows to be erased.
func (p *Point) ErasedSince(newer *metadata.Image) Erased {
	erased := Erased{}
	for e := range newer.Erasures() {
		t := p.Image.TopicByName(e.Topic)
		if t == nil || !p.Precedes(e) {
			continue
		}
		if erased[t.ID] == nil {
			erased[t.ID] = map[protocol.KeyHash]bool{}
		}
		erased[t.ID][e.Hash] = true
	}
	return erased
}

// Count returns the number of keys.
func (e Erased) Count() (n int) {
	for _, keys := range e {
		n += len(keys)
	}
	return n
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
			b, err := without(keys, b, codecs, builder)
			if err != nil {
				return err
			}
			kept = append(kept, b...)
		}
		return sink(k, kept)
	}
}

func without(keys map[protocol.KeyHash]bool, b record.Batch, codecs *record.Codecs, builder *record.Builder) (record.Batch, error) {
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
		if r.Key == nil || !keys[protocol.HashKey(r.Key)] {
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
