package backup

import (
	"context"
	"fmt"
	"strings"

	"ottla/internal/backup/point"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
	"ottla/internal/txn"
)

// fillSource is what config.RestoreFrom names: a topic in a point, or a history that was set aside.
type fillSource struct {
	point *point.Point
	// keys has the old partition for each new one.
	keys []extent.Key
	// commits decides a transaction that is open at the end of an old partition.
	commits func(k extent.Key, producerID int64) bool
	erased  point.Erased
}

// key returns one without records for a partition that the source lacks.
func (s *fillSource) key(partition int32) extent.Key {
	if int(partition) < len(s.keys) {
		return s.keys[partition]
	}
	return extent.Key{}
}

func (s *Service) readSource(ctx context.Context, root objstore.Store, from string) (*fillSource, error) {
	if name, aside := strings.CutPrefix(from, extent.Asides); aside {
		return readAsideSource(ctx, root, name)
	}
	topic, err := point.ParseTopic(from)
	if err != nil {
		return nil, err
	}
	names, err := point.List(ctx, root)
	if err != nil {
		return nil, err
	}
	p, err := point.Read(ctx, root, names, topic.Point, topic.Name, txn.Topic)
	if err != nil {
		return nil, err
	}
	if p.Image.TopicByName(topic.Name) == nil {
		return nil, fmt.Errorf("the point %s has no topic %s", topic.Point, topic.Name)
	}
	unfinished, err := s.unfinished(ctx, root, p)
	return &fillSource{point: p, keys: p.KeysOf(topic.Name), commits: func(k extent.Key, producerID int64) bool {
		_, stale := p.Change.Stale[k] // the log may decide a later transaction of the producer
		return !stale && unfinished.Commits(producerID)
	}}, err
}

// unfinished reads the transaction log of a point. A stale partition of it decides nothing.
func (s *Service) unfinished(ctx context.Context, root objstore.Store, p *point.Point) (txn.Unfinished, error) {
	u, from := txn.Unfinished{}, map[extent.Key]int64{}
	for _, k := range p.KeysOf(txn.Topic) {
		if _, stale := p.Change.Stale[k]; !stale {
			from[k] = 0
		}
	}
	return u, p.ReadAll(ctx, root, from, func(_ extent.Key, batches []byte) error { return u.Read(batches, s.o.Codecs) })
}

func readAsideSource(ctx context.Context, root objstore.Store, name string) (*fillSource, error) {
	p, k, err := point.ReadAside(ctx, root, name)
	if err != nil {
		return nil, err
	}
	head, footer := p.Heads[k], &extent.Footer{}
	if last, ok := head.Last(); ok {
		if footer, err = (extent.Objects{Store: root, Key: k}).Footer(ctx, last); err != nil {
			return nil, err
		}
	}
	commits := func(_ extent.Key, producerID int64) bool { return footer.Committed(head.End, producerID) }
	return &fillSource{point: p, keys: []extent.Key{k}, commits: commits}, nil
}
