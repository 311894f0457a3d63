package point

import (
	"context"
	"fmt"
	"path"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// Topic is a topic in a point. Its text is the value of the topic config ottla.restore.from.
type Topic struct {
	Point Name
	Name  string
}

func (t Topic) String() string { return t.Point.String() + "/" + t.Name }

// ParseTopic is the inverse of Topic.String.
func ParseTopic(text string) (Topic, error) {
	name, ok := ParseName(path.Dir(text))
	if !ok {
		return Topic{}, fmt.Errorf("%q is not POINT/TOPIC", text)
	}
	return Topic{name, path.Base(text)}, nil
}

// KeysOf returns the partitions of a topic, in order.
func (p *Point) KeysOf(topic string) []extent.Key {
	t := p.Image.TopicByName(topic)
	return slices.DeleteFunc(p.Keys(), func(k extent.Key) bool { return t == nil || k.TopicID != t.ID })
}

// LastWith returns the last point of a list that has a topic with that name and another id than
// except.
func LastWith(ctx context.Context, root objstore.Store, names []Name, topic string, except metadata.UUID) (*Point, bool, error) {
	for _, series := range slices.Backward(BySeries(names)) {
		var last Name
		for p, err := range Replay(ctx, root, series, topic) {
			if err != nil {
				return nil, false, err
			}
			if t := p.Image.TopicByName(topic); t != nil && t.ID != except {
				last = p.Name
			}
		}
		if last != (Name{}) {
			p, err := Read(ctx, root, series, last, topic)
			return p, err == nil, err
		}
	}
	return nil, false, nil
}
