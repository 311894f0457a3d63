package redrive

import (
	"cmp"
	"fmt"
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// Letters are in the order in which their records failed, and a copy has a new timestamp. So in a
// compacted topic that lacks its record, a copy has a header that tells the age of its value.
const sourceHeader = "ottla-redrive-source"

// recordSource is the place and the time of a failed record.
type recordSource struct {
	partition  int32
	offset, ms int64
	// topic is the id, or the name if the letter lacks that.
	topic string
}

const sourceFormat = "%d:%d:%d:%s"

func (l *letter) source() recordSource {
	return recordSource{l.from.Number, l.from.offset, l.written.UnixMilli(), cmp.Or(l.from.topicID, l.from.Topic)}
}

func (s recordSource) header() kgo.RecordHeader {
	return kgo.RecordHeader{Key: sourceHeader, Value: fmt.Appendf(nil, sourceFormat, s.partition, s.offset, s.ms, s.topic)}
}

func sourceOf(r *kgo.Record) (s recordSource, ok bool) {
	_, err := fmt.Sscanf(string(client.LastHeader(r, sourceHeader)), sourceFormat, &s.partition, &s.offset, &s.ms, &s.topic)
	return s, err == nil
}

func (s recordSource) isAfter(other recordSource) bool {
	if s.topic == other.topic && s.partition == other.partition {
		return s.offset > other.offset
	}
	return s.ms > other.ms
}

// newestSources has the newest record that a redrive has taken of each key, by a hash of target and key.
type newestSources struct {
	seed  maphash.Seed
	byKey map[uint64]recordSource
}

// maxSources is the number of keys after which only the target tells of earlier batches. A plan then counts too many copies.
const maxSources = 100_000

// mark gives the outcome letterReplaced to each letter that follows a newer one of its key.
func (n *newestSources) mark(letters []*letter) {
	if n.byKey == nil || len(n.byKey) > maxSources {
		n.seed, n.byKey = maphash.MakeSeed(), map[uint64]recordSource{}
	}
	for _, l := range letters {
		if l.outcome != letterToCopy || !l.hasSource {
			continue
		}
		key := maphash.Comparable(n.seed, [2]string{l.again.Topic, string(l.again.Key)})
		if newest, known := n.byKey[key]; known && newest.isAfter(l.source()) {
			l.outcome = letterReplaced
		} else {
			n.byKey[key] = l.source()
		}
	}
}
