package mirror

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/release"
	"ottla/internal/security"
)

// sourceLogs are the topics of the source, with the ends of those that concern a mirror.
type sourceLogs struct {
	topics map[string]*kmsg.MetadataResponseTopic
	ends   kadm.ListedOffsets
	// incomplete is why some ends are missing.
	incomplete error
}

func readLogs(ctx context.Context, v view, src *source) (*sourceLogs, error) {
	_, topics, err := src.metadata(ctx, nil)
	if err != nil {
		return nil, err
	}
	ends, err := src.ends(ctx, slices.DeleteFunc(slices.Sorted(maps.Keys(topics)), func(name string) bool {
		return v.notes[name] == nil && !v.SelectsTopic(name) && !link.IsSaved(name)
	}))
	return &sourceLogs{topics, ends, cmp.Or(err, ends.Error())}, nil
}

func (w *watcher) askSource(ctx context.Context, v view, sites *link.Sites) {
	var logs *sourceLogs
	src, err := w.connect(v)
	if err == nil {
		logs, err = readLogs(ctx, v, src)
	}
	if sites.Contact = contactOf(err); err == nil {
		w.last.answeredAt, sites.Unpaired = w.host.Elapsed(), logs.allUnpaired(v)
		copied, left := w.countOffsets(v, logs, &sites.Source)
		if logs.incomplete == nil {
			logs.incomplete = w.findProducers(ctx, v, src, logs, copied, left, sites)
		}
		err = cmp.Or(logs.incomplete, readConsumers(ctx, v, src, &sites.Source), w.readBack(ctx, v, src, logs, sites))
	}
	if err != nil {
		sites.Source.Unknown = protocol.Cut(err.Error(), maxProblem)
	}
}

func contactOf(err error) link.Contact {
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case err == nil:
		return link.Answers
	case errors.Is(err, errOtherCluster):
		return link.OtherCluster
	case errors.As(err, new(*release.TooOldError)):
		return link.TooOld
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism), errors.As(err, new(security.TicketError)),
		errors.As(err, new(*tls.CertificateVerificationError)), op != nil && op.Op == "remote error":
		return link.Refuses
	}
	return link.Silent
}

// countOffsets returns those of the source's topics that are copied, and those beyond a promotion. No fence keeps them out.
func (w *watcher) countOffsets(v view, logs *sourceLogs, site *link.Site) (copied, left map[string]int64) {
	copied, left = map[string]int64{}, map[string]int64{}
	site.Own, site.Saved = map[string]int64{}, map[string]int64{}
	late, lateFrom := map[string]int64{}, map[string]map[int32]int64{}
	for name := range logs.ends {
		n := v.notes[name]
		if link.IsSaved(name) {
			site.Saved[name], _ = logs.beyond(name, nil)
		}
		offsets, from := logs.beyond(name, n)
		if isNew := n == nil && v.SelectsTopic(name); n.promoted() || isNew && v.Promoted {
			left[name] = offsets
		} else if n != nil || isNew {
			copied[name] = offsets
		}
		if left[name] > 0 {
			late[name], lateFrom[name] = offsets, from
		}
		if left[name] > 0 && v.img.TopicByName(name) != nil {
			site.Own[name] = offsets
		}
	}
	if logs.incomplete == nil || len(late) > 0 {
		w.last.late, w.last.lateFrom = late, lateFrom
	}
	return copied, left
}

// findProducers compares with the last round. For a topic that it has not watched yet, it asks for a record from after the promotion.
func (w *watcher) findProducers(ctx context.Context, v view, src *source, logs *sourceLogs, copied, left map[string]int64, sites *link.Sites) error {
	hasProducer, err := w.withoutDeliveries(ctx, v, src, logs, left)
	if err != nil {
		return err
	}
	var unwatched []string
	var promotedMs int64
	for _, name := range v.in(link.Promoted) {
		if _, watched := w.left[name]; !watched && left[name] > 0 && v.notes[name].Promotion != nil {
			unwatched, promotedMs = append(unwatched, name), max(promotedMs, v.notes[name].Promotion.Ms)
		}
	}
	written, err := src.writtenAfter(ctx, promotedMs, unwatched, logs.ends)
	if err != nil {
		return err
	}
	now := w.host.Elapsed()
	w.copied.observe(copied, now)
	w.left.observe(left, now)
	for name, gained := range written {
		w.left[name] = topicGrowth{offsets: left[name], gained: min(gained, left[name]), since: now, grewAt: now}
	}
	sites.Source.Producers = w.producers(now, hasProducer)
	for _, t := range w.left {
		sites.Source.Written += t.gained
	}
	sites.Outdated = w.left.tooNew(now)
	return nil
}

// producers returns the topics that have grown lately. For those in hasProducer the source's answer counts instead.
func (w *watcher) producers(now time.Duration, hasProducer map[string]bool) []string {
	names := slices.Concat(w.copied.after(now-producerQuiet), w.left.after(now-producerQuiet), slices.Collect(maps.Keys(hasProducer)))
	slices.Sort(names)
	return firstNames(slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		has, answered := hasProducer[name]
		return answered && !has
	}))
}

// writtenAfter counts, by topic, the offsets from the first record with a later timestamp on.
func (s *source) writtenAfter(ctx context.Context, ms int64, topics []string, ends kadm.ListedOffsets) (map[string]int64, error) {
	written := map[string]int64{}
	if len(topics) == 0 { // which would mean all
		return written, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	found, err := kadm.NewClient(s.Client).ListOffsetsAfterMilli(ctx, ms+1, topics...)
	if err != nil {
		return nil, s.unreachable(err)
	}
	found.Each(func(o kadm.ListedOffset) {
		if o.Err == nil && o.Timestamp > ms {
			written[o.Topic] += max(1, ends[o.Topic][o.Partition].Offset-o.Offset)
		}
	})
	return written, nil
}

// beyond counts the offsets of a topic after its promotion, or all of them. from has the first of each partition.
func (l *sourceLogs) beyond(name string, n *note) (offsets int64, from map[int32]int64) {
	from = map[int32]int64{}
	for partition, end := range l.ends[name] {
		var cut int64
		if n.promoted() && checkSameTopic(l.topics[name], n) == nil && partition >= 0 && int(partition) < len(n.Cuts) {
			cut = n.Cuts[partition].Offset
		}
		if end.Err == nil && end.Offset > cut {
			offsets, from[partition] = offsets+end.Offset-cut, cut
		}
	}
	return offsets, from
}

func (l *sourceLogs) allUnpaired(v view) map[string]link.Unpaired {
	names := slices.Collect(maps.Keys(l.topics))
	for t := range v.img.Topics() {
		names = append(names, t.Name)
	}
	all := map[string]link.Unpaired{}
	for _, name := range names {
		listed := v.notes[name] != nil || name == config.SchemasTopic || !config.IsInternal(name) && !link.IsSaved(name)
		if why := l.unpaired(v, name); why != "" && listed {
			all[name] = why
		}
	}
	return all
}

// unpaired is empty if the topic here is a copy of the source's topic, or was one until its promotion.
func (l *sourceLogs) unpaired(v view, name string) link.Unpaired {
	here, there, n := v.img.TopicByName(name), l.topics[name], v.notes[name]
	switch {
	case there == nil:
		return link.OnlyHere
	case !v.SelectsTopic(name) && v.topic(name) == nil:
		return link.NotSelected
	case here == nil:
		return link.OnlyInSource
	case v.phase(name) == "" || n.recreated(sourceID(there)):
		return link.Different
	case !n.promoted() || there.ErrorCode != 0:
		return ""
	case n.ID != metadata.FormatUUID(here.ID) || here.NumPartitions() > len(there.Partitions):
		return link.Different
	}
	for partition, cut := range n.Cuts {
		if end, listed := l.ends.Lookup(name, int32(partition)); listed && end.Err == nil && end.Offset < cut.Offset {
			return link.Different
		}
	}
	return ""
}

func readConsumers(ctx context.Context, v view, src *source, site *link.Site) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var groups []kmsg.ListGroupsResponseGroup
	var err error
	for _, shard := range src.RequestSharded(ctx, listActiveGroups()) {
		err = cmp.Or(err, shard.Err)
		if resp, ok := shard.Resp.(*kmsg.ListGroupsResponse); ok && shard.Err == nil {
			groups, err = append(groups, resp.Groups...), cmp.Or(err, kerr.ErrorForCode(resp.ErrorCode))
		}
	}
	site.Consumers = v.consumersAmong(groups)
	if err != nil {
		return src.unreachable(err)
	}
	return nil
}

// readBack sets Foreign and Back. The configs of a topic tell most of that to a login that may not describe the cluster.
func (m *mirror) readBack(ctx context.Context, v view, src *source, logs *sourceLogs, sites *link.Sites) error {
	i := slices.IndexFunc(v.names, func(name string) bool { return logs.unpaired(v, name) == "" })
	if i >= 0 {
		sv := &survey{problems: map[string]string{}}
		if err := sv.describe(ctx, src, v.names[i:i+1]); err != nil {
			return err
		}
		configs := sv.effective[v.names[i]]
		if sites.Foreign = len(configs) > 0 && configs[config.TopicDurability] == ""; sites.Foreign {
			return nil
		} else if configs[config.MirrorName] == v.name && v.Promoted {
			sites.Back = &link.Back{Newer: true}
		}
	}
	mirrors, err := src.mirrors(ctx)
	if mirrors != nil {
		sites.Back = nil
	}
	for _, back := range mirrors {
		if back.Name == v.name && back.SourceID == m.host.ClusterID && (back.Home != v.Home || back.Reversals != v.Reversals) {
			sites.Back = &link.Back{Newer: back.Reversals > v.Reversals || back.Reversals == v.Reversals && back.Paused, Promoted: back.Promoted}
		}
	}
	return err
}

// mirrors returns those that the source runs, without their partitions, or nil if it does not tell.
func (s *source) mirrors(ctx context.Context) (all []link.Status, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	brokers := s.DiscoveredBrokers()
	if len(brokers) == 0 {
		return nil, nil
	}
	req := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}}
	req.UnknownTags.Set(protocol.MirrorTag, nil)
	resp, err := req.RequestWith(ctx, brokers[0])
	if err != nil {
		return nil, s.unreachable(err)
	}
	if text, found := protocol.Tag(&resp.UnknownTags, protocol.MirrorTag); found {
		err = json.Unmarshal(text, &all)
	}
	return all, err
}
