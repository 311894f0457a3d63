package api

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/health"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// describeLogDirs answers DescribeLogDirs, versions 1–5 (KIP-113, KIP-827, KIP-1066).
// It returns each log dir's disk space and its partitions of the requested topics. A
// null list means all topics. An offline dir gets KAFKA_STORAGE_ERROR.
//
// Describe on the cluster.
func (h *Handler) describeLogDirs(ctx context.Context, r *Request, req *kmsg.DescribeLogDirsRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	if _, asked := r.privateTag(req, protocol.DelaysTag); asked {
		return resp, setJSONTag(r, &resp.UnknownTags, protocol.DelaysTag, h.visibleDelays(r, wantedPartitions(req)))
	}
	if refresh, asked := r.privateTag(req, protocol.MirrorTag); asked && h.Mirrors != nil {
		return resp, setJSONTag(r, &resp.UnknownTags, protocol.MirrorTag, h.Mirrors(len(refresh) > 0))
	}
	if request, asked := r.privateTag(req, protocol.CutTag); asked && h.OfferCut != nil {
		return resp, setJSONTag(r, &resp.UnknownTags, protocol.CutTag, h.offerCut(ctx, r, request))
	}
	wanted := wantedPartitions(req)
	online := map[string]storage.Dir{}
	for _, dir := range h.Storage.Dirs() {
		online[dir.Path] = dir
	}
	for _, path := range slices.Sorted(slices.Values(h.Static.LogDirs)) {
		out := kmsg.NewDescribeLogDirsResponseDir()
		out.Dir, out.IsCordoned = h.absolute(path), h.isCordoned(path)
		out.TotalBytes, out.UsableBytes = -1, -1
		if dir, ok := online[path]; ok {
			if usage, err := h.Storage.Usage(dir); err == nil {
				out.TotalBytes, out.UsableBytes = int64(usage.Total), int64(usage.Free)
			}
			out.Topics = h.partitionsIn(r.Meter, dir, wanted)
		} else {
			out.ErrorCode = int16(protocol.KafkaStorageError)
		}
		resp.Dirs = append(resp.Dirs, out)
	}
	if value, asked := r.privateTag(req, protocol.BucketTag); asked && h.Status != nil {
		status := h.Status(func(topic string, partition int32) bool {
			return wanted[fetchKey{topic: topic, partition: partition}] && r.Meter.Charge(bucketPartition) == nil
		})
		status.Hidden = h.hiddenReplicas(r)
		h.addLogEnds(status, wanted)
		if !slices.ContainsFunc(resp.Dirs, func(d kmsg.DescribeLogDirsResponseDir) bool { return !d.IsCordoned && d.ErrorCode == 0 }) {
			status.Cordoned = []int32{h.Static.NodeID}
		}
		if string(value) == health.WithControllers {
			status.Controllers = h.askControllers(ctx, r)
		}
		text, err := json.Marshal(status)
		if err != nil {
			return nil, err
		}
		resp.UnknownTags.Set(protocol.BucketTag, text)
		return resp, r.Meter.Charge(len(text))
	}
	return resp, nil
}

// addLogEnds adds what the plan of an unclean election compares. Only partitions without a leader have any.
func (h *Handler) addLogEnds(status *health.NodeStatus, wanted map[fetchKey]bool) {
	var ends []protocol.LogEnd
	for k := range wanted {
		if e, ok := h.Replicas.LogEnd(k.topic, k.partition); ok {
			ends = append(ends, e)
		}
	}
	status.LogEnds, status.LogDoubts = protocol.AppendLogEnds(nil, ends), protocol.AppendLogDoubts(nil, ends)
}

// visibleDelays needs DescribeConfigs, because an obstacle names the target and the user.
func (h *Handler) visibleDelays(r *Request, wanted map[fetchKey]bool) *health.NodeStatus {
	status := new(health.NodeStatus)
	if h.Delays != nil {
		h.Delays(status, func(topic string, partition int32) bool {
			return wanted[fetchKey{topic: topic, partition: partition}] && h.probes(r, acl.DescribeConfigs, acl.Topic, topic)
		})
	}
	return status
}

// askControllers parks the request, so its body must not be read afterwards.
func (h *Handler) askControllers(ctx context.Context, r *Request) health.Answers {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !r.park(len(r.Body)) {
		cancel() // too many requests wait, so each controller fails at once
	}
	return h.AskControllers(ctx)
}

// absolute returns the name of a log dir on the wire.
func (h *Handler) absolute(dir string) string {
	if h.WorkDir == "" || filepath.IsAbs(dir) {
		return dir
	}
	return filepath.Join(h.WorkDir, dir)
}

// isCordoned tells whether the controller keeps new replicas out of a log dir.
func (h *Handler) isCordoned(dir string) bool {
	return h.Controller.Image().HasCordons() && slices.Contains(h.Config().Logs.CordonedDirs, dir)
}

// hiddenReplicas counts what Metadata leaves out for this sender.
func (h *Handler) hiddenReplicas(r *Request) *health.Hidden {
	hidden := &health.Hidden{Replicas: map[int32]int{}}
	if h.Authorizer == nil {
		return hidden
	}
	for t := range h.Controller.Image().Topics() {
		if h.probes(r, acl.Describe, acl.Topic, t.Name) {
			continue
		}
		for p := range t.Partitions() {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				hidden.OutOfSync++
			}
			for _, id := range p.Replicas {
				hidden.Replicas[id]++
			}
		}
	}
	return hidden
}

// bucketPartition is the memory of a health.StatusPartition while it is encoded.
const bucketPartition = 512

// partitionsIn lists the requested partitions in a dir, grouped by topic.
func (h *Handler) partitionsIn(m *meter.Meter, dir storage.Dir, wanted map[fetchKey]bool) []kmsg.DescribeLogDirsResponseDirTopic {
	var topics []kmsg.DescribeLogDirsResponseDirTopic
	index := map[string]int{}
	for p := range h.Replicas.All() {
		tp := p.TopicPartition()
		described, here := logDirPartition(p, dir)
		if !here || wanted != nil && !wanted[fetchKey{topic: tp.Topic, partition: tp.Partition}] {
			continue
		}
		if m.Charge(meter.Lookup+meter.Size[kmsg.DescribeLogDirsResponseDirTopicPartition]()+len(tp.Topic)) != nil {
			return nil
		}
		i, ok := index[tp.Topic]
		if !ok {
			i = len(topics)
			index[tp.Topic] = i
			topic := kmsg.NewDescribeLogDirsResponseDirTopic()
			topic.Topic = tp.Topic
			topics = append(topics, topic)
		}
		topics[i].Partitions = append(topics[i].Partitions, described)
	}
	slices.SortFunc(topics, func(a, b kmsg.DescribeLogDirsResponseDirTopic) int { return strings.Compare(a.Topic, b.Topic) })
	for _, t := range topics {
		slices.SortFunc(t.Partitions, func(a, b kmsg.DescribeLogDirsResponseDirTopicPartition) int { return int(a.Partition - b.Partition) })
	}
	return topics
}

// logDirPartition describes the log of a partition in a dir, or the copy that moves
// there. The lag of a copy is how far it is behind the log.
func logDirPartition(p *replica.Partition, dir storage.Dir) (out kmsg.DescribeLogDirsResponseDirTopicPartition, here bool) {
	out.Partition = p.TopicPartition().Partition
	switch move, log := p.Move(), p.Log(); {
	case log.DirID() == dir.ID:
		out.Size = log.Size()
	case move == nil || move.To != dir.ID:
		return out, false
	default:
		out.IsFuture, out.OffsetLag = true, log.EndOffset()-log.LocalStartOffset()
		if f := move.Future.Load(); f != nil {
			out.Size, out.OffsetLag = f.Size(), max(0, log.EndOffset()-f.EndOffset())
		}
	}
	return out, true
}

// wantedPartitions returns the requested partitions. Nil means all.
func wantedPartitions(req *kmsg.DescribeLogDirsRequest) map[fetchKey]bool {
	if req.Topics == nil {
		return nil
	}
	wanted := map[fetchKey]bool{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			wanted[fetchKey{topic: t.Topic, partition: p}] = true
		}
	}
	return wanted
}
