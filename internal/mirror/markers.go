package mirror

import (
	"math"
	"slices"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
)

// nearIDs is the distance from this cluster's next producer id within which it may have assigned
// one. A new cluster begins at a random id below 2^60, but one that was Kafka's begins at 0.
const nearIDs = 1 << 50

// unfenced returns the producers of the source that need a marker before clients may write:
//
//   - those with an open transaction, which no coordinator here would end;
//   - those whose id a producer here may have, too. Its first records would be taken for repetitions,
//     and its markers for those of an old coordinator.
func (p *partition) unfenced(v view) ([]storage.ProducerState, error) {
	producers, err := p.Partition.Producers()
	next := v.img.NextProducerID()
	return slices.DeleteFunc(producers, func(s storage.ProducerState) bool {
		near := next > 0 && s.Epoch < math.MaxInt16 && max(s.ProducerID-next, next-s.ProducerID) < nearIDs
		return s.TxnFirstOffset == logfile.NoOffset && (!near || s.LastSequence < 0 && s.CoordinatorEpoch <= 0)
	}), err
}

// fence writes those markers. The log shows which are missing, so any leader can go on.
func (p *partition) fence(v view) error {
	return p.write(func() bool { return p.Partition.MirrorPhase() == config.Ending }, func() error {
		producers, err := p.unfenced(v)
		if err != nil {
			return err
		}
		return p.abort(producers, true)
	})
}

// abort appends a marker for each producer. With fence it begins a new epoch of those that have written in theirs.
func (p *partition) abort(producers []storage.ProducerState, fence bool) error {
	var markers []byte
	_, end := p.Partition.Bounds()
	for i, s := range producers {
		producer := record.ProducerInfo{ID: s.ProducerID, Epoch: s.Epoch, BaseSequence: record.NoSequence}
		if fence && s.LastSequence >= 0 && s.Epoch < math.MaxInt16 {
			producer.Epoch++
		}
		// The producer's own time keeps what a search by time finds.
		marker, err := record.EndTxnBatch(record.BuilderOptions{BaseOffset: end + int64(i), Producer: &producer}, s.LastTimestamp, record.EndTxnMarker{})
		if err != nil {
			return err
		}
		markers = append(markers, marker...)
	}
	if len(markers) == 0 {
		return nil
	}
	return p.Partition.AppendMirrored(p.Epoch, markers, int64(len(producers)))
}

// onlyMarkers tells whether some offsets of the source have nothing but those of its promotion.
// They have old times, so its retention may delete them at once.
func (n *note) onlyMarkers(partition int32, from, until int64) bool {
	cut := n.Marked[partition]
	return from >= cut.Offset && until <= cut.Offset+cut.Markers
}
