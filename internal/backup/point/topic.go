package point

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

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

// WithErased ends a value of ottla.restore.from if erased keys shall come back too.
const WithErased = "+erased"

// ParseTopic is the inverse of Topic.String. It ignores WithErased.
func ParseTopic(text string) (Topic, error) {
	text = strings.TrimSuffix(text, WithErased)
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
func LastWith(ctx context.Context, root objstore.Store, names []Name, topic string, except metadata.UUID) (last Name, found bool, _ error) {
	for _, series := range slices.Backward(BySeries(names)) {
		for p, err := range Replay(ctx, root, series, topic) {
			if err != nil {
				return last, false, err
			}
			if t := p.Image.TopicByName(topic); t != nil && t.ID != except {
				last = p.Name
			}
		}
		if last != (Name{}) {
			return last, true, nil
		}
	}
	return last, false, nil
}

// LastBefore is LastWith for a topic that has probably never existed, and so reads few points:
// the newest two series, and the first point of each series of the two days before them.
func LastBefore(ctx context.Context, root objstore.Store, names []Name, topic string, except metadata.UUID) (Name, bool, error) {
	const wholeSeries, maxSeries = 2, 50
	all := BySeries(names)
	slices.Reverse(all)
	for age, series := range all[:min(len(all), maxSeries)] {
		tried := series[:1]
		if age < wholeSeries {
			tried = series
		}
		if _, found, err := LastWith(ctx, root, tried, topic, except); found || err != nil {
			return LastWith(ctx, root, series, topic, except)
		}
	}
	return Name{}, false, nil
}

// ReadAside returns a history that was set aside as a point with one topic, whose partition is k.
// The value of ottla.restore.from for it is extent.Asides and the name.
func ReadAside(ctx context.Context, root objstore.Store, name string) (_ *Point, k extent.Key, _ error) {
	head, err := extent.ReadAside(ctx, root, name)
	if err != nil {
		return nil, k, err
	}
	img, _, err := metadata.Empty().Replace([]metadata.Message{&metadata.TopicRecord{Name: head.Topic, TopicID: head.TopicID}}, 0, 0)
	if err != nil {
		return nil, k, err
	}
	return OfHeads(Name{}, img, []extent.Head{head}), head.Key, nil
}
