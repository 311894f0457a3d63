package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/health"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/replica"
)

// alterReplicaLogDirs answers AlterReplicaLogDirs, versions 1–2 (KIP-113): replicas of
// this broker begin to move to other log dirs. DescribeLogDirs shows the progress.
//
// Alter on the cluster.
func (h *Handler) alterReplicaLogDirs(ctx context.Context, r *Request, req *kmsg.AlterReplicaLogDirsRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	if command, asked := r.privateTag(req, protocol.BucketTag); asked && len(req.Dirs) == 0 {
		var problem []byte
		if err := h.bucketCommand(ctx, r, command); err != nil {
			problem = []byte(err.Error())
		}
		resp.UnknownTags.Set(protocol.BucketTag, problem)
		return resp, nil
	}
	if command, asked := r.privateTag(req, protocol.MirrorTag); asked && len(req.Dirs) == 0 && h.MirrorCommand != nil {
		return resp, setJSONTag(r, &resp.UnknownTags, protocol.MirrorTag, h.mirrorCommand(ctx, r, command))
	}
	places := map[string]int{} // a topic is answered once, for all its dirs
	for _, d := range req.Dirs {
		dir, refused := h.destination(d.Dir)
		for _, t := range d.Topics {
			if err := r.Meter.Charge(len(t.Partitions) * (meter.Lookup + meter.Size[kmsg.AlterReplicaLogDirsResponseTopicPartition]())); err != nil {
				return nil, err
			}
			if _, known := places[t.Topic]; !known {
				places[t.Topic] = len(resp.Topics)
				resp.Topics = append(resp.Topics, kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic})
			}
			topic := &resp.Topics[places[t.Topic]]
			for _, partition := range t.Partitions {
				err := refused
				if err == nil {
					err = h.moveReplica(t.Topic, partition, dir)
				}
				topic.Partitions = append(topic.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: partition, ErrorCode: r.errorCode(err)})
			}
		}
	}
	if err := h.Replicas.SaveMoves(); err != nil {
		r.noteCause(err)
		failMoves(resp, err)
	}
	return resp, nil
}

// bucketCommand carries out a command of 'ottla bucket'.
func (h *Handler) bucketCommand(ctx context.Context, r *Request, text []byte) error {
	var command health.BucketCommand
	switch err := json.Unmarshal(text, &command); {
	case err != nil:
		return err
	case h.BucketCommand == nil:
		return fmt.Errorf("broker %d has no ottla.bucket.url", h.Static.NodeID)
	case !r.park(len(text)):
		return fmt.Errorf("too many requests wait on broker %d", h.Static.NodeID)
	}
	return h.BucketCommand(ctx, command)
}

// failMoves gives an error to the moves that have none.
func failMoves(resp *kmsg.AlterReplicaLogDirsResponse, err error) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			t.Partitions[i].ErrorCode = cmp.Or(t.Partitions[i].ErrorCode, int16(code(err)))
		}
	}
}

// destination returns the id of a log dir that takes replicas. name is its absolute path,
// or the configured one.
func (h *Handler) destination(name string) (id [16]byte, err error) {
	i := slices.IndexFunc(h.Static.LogDirs, func(dir string) bool { return name == dir || name == h.absolute(dir) })
	if i < 0 {
		return id, protocol.LogDirNotFound
	}
	path := h.Static.LogDirs[i]
	if h.isCordoned(path) {
		return id, protocol.InvalidReplicaAssignment
	}
	for _, d := range h.Storage.Dirs() {
		if d.Path == path {
			return d.ID, nil
		}
	}
	return id, protocol.KafkaStorageError
}

func (h *Handler) moveReplica(topic string, partition int32, dir [16]byte) error {
	p, err := h.Replicas.Partition(topic, partition)
	switch {
	case errors.Is(err, replica.ErrNotLeader):
		return protocol.ReplicaNotAvailable // tools ask again until a reassignment has created it
	case err == nil:
		h.Replicas.MoveTo(p, dir)
	}
	return err
}
