package schemaregistry

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/former"
)

// This file keeps ids apart when Topic is a copy that a failover has opened.

// idGap is the number of ids that a copy leaves out. Its original may have given them after the copy ended.
const idGap = 10_000

// leaveOutIDs returns the entries that must come first in a copy that has no records of its own.
func (l *topicLog) leaveOutIDs(ctx context.Context, s *state) (entries []entry, _ error) {
	described, err := kadm.NewClient(l.client).DescribeTopicConfigs(ctx, Topic)
	if err != nil || len(described) != 1 {
		return nil, err
	}
	for _, c := range described[0].Configs {
		switch originals := former.Parse(c.MaybeValue()); {
		case c.Key == config.MirrorName && c.MaybeValue() != "":
			return nil, readOnly(c.MaybeValue())
		case c.Key == config.FormerTopics && len(originals) > 0 && originals[0].Partial && s.written <= originals[0].End(0):
			for _, context := range append([]string{defaultContext}, s.contexts.Keys()...) {
				if id := s.maxID(context); id+idGap > id {
					entries = append(entries, maxIDEntry(context, id+idGap))
				}
			}
		}
	}
	if len(entries) > 0 || s.written > 0 || described[0].Err != nil {
		return entries, described[0].Err
	}
	failedOver, err := l.hasFailedOver(ctx)
	if failedOver {
		entries = append(entries, maxIDEntry(defaultContext, idGap))
	}
	return entries, err
}

// hasFailedOver asks the other topics, because the source may have failed before Topic was copied at all.
func (l *topicLog) hasFailedOver(ctx context.Context) (bool, error) {
	const topicsPerRequest = 500
	topics, err := kadm.NewClient(l.client).ListTopics(ctx)
	if err != nil {
		return false, err
	}
	for some := range slices.Chunk(topics.Names(), topicsPerRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{config.FormerTopics},
			})
		}
		resp, err := req.RequestWith(ctx, l.client)
		if err != nil || slices.ContainsFunc(resp.Resources, isFailedOver) {
			return err == nil, err
		}
	}
	return false, nil
}

func isFailedOver(topic kmsg.DescribeConfigsResponseResource) bool {
	if len(topic.Configs) == 0 || topic.Configs[0].Value == nil {
		return false
	}
	last, _ := former.Parse(*topic.Configs[0].Value).LastPromotion()
	return last.Partial
}

// Lacking compares the records of two copies of Topic, which differ from an offset on. It returns records that give the second
// the schemas whose ids only the first has, in subjects that end with suffix. So no subject gets
// another latest version. clashes are the ids under which the two have different schemas.
func Lacking(first, second []*kgo.Record, offset int64, suffix string) (lacking []*kgo.Record, clashes []int32) {
	from, to := fold(first), fold(second)
	common := fold(slices.DeleteFunc(slices.Clone(first), func(r *kgo.Record) bool { return r.Offset >= offset }))
	added := map[versionKey]bool{}
	var add func(v *version)
	add = func(v *version) {
		if added[v.name()] {
			return
		}
		added[v.name()] = true
		value := v.schemaValue
		value.Subject, value.References = v.Subject+suffix, slices.Clone(v.References)
		for i, ref := range value.References {
			key := versionKey{qualify(contextOf(v.Subject), ref.Subject), ref.Version}
			if meant, there := from.get(key), to.get(key); meant != nil && (there == nil || there.GUID != meant.GUID) {
				if to.clashes(meant) {
					clashes = append(clashes, v.ID)
					return
				}
				add(meant)
				value.References[i].Subject += suffix
			}
		}
		e := value.entry()
		lacking = append(lacking, &kgo.Record{Topic: Topic, Key: e.key, Value: e.value})
	}
	for v := range from.all {
		if context := contextOf(v.Subject); to.withID(context, v.ID) == nil && common.withID(context, v.ID) == nil {
			add(v)
		} else if to.clashes(v) {
			clashes = append(clashes, v.ID)
		}
	}
	slices.Sort(clashes)
	return lacking, slices.Compact(clashes)
}

// clashes tells whether the id of a version stands for another schema.
func (s *state) clashes(v *version) bool {
	there := s.withID(contextOf(v.Subject), v.ID)
	return there != nil && there.GUID != v.GUID
}

func (s *state) withID(context string, id int32) *version {
	for v := range s.byID.find(id) {
		if contextOf(v.Subject) == context {
			return v
		}
	}
	return nil
}

func fold(records []*kgo.Record) *state {
	s := newState(incarnation{}, 0)
	for _, r := range records {
		_ = s.apply(entry{r.Key, r.Value}) // the registries skip it too
	}
	return s
}
