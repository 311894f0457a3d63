package controller

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// AssignReplicasToDirs records which log dir holds each of a broker's replicas
// (KIP-858). A broker with several log dirs chooses one and reports it with this
// request.
func (c *Controller) AssignReplicasToDirs(ctx context.Context, req *kmsg.AssignReplicasToDirsRequest) *kmsg.AssignReplicasToDirsResponse {
	resp, err := submit(ctx, c, func(v *view) (outcome[*kmsg.AssignReplicasToDirsResponse], error) {
		records, resp, err := assignReplicasToDirs(v, req)
		return outcome[*kmsg.AssignReplicasToDirsResponse]{records: records, reply: resp}, err
	})
	if err != nil {
		resp = req.ResponseKind().(*kmsg.AssignReplicasToDirsResponse)
		resp.ErrorCode = code(err)
	}
	return resp
}

func assignReplicasToDirs(v *view, req *kmsg.AssignReplicasToDirsRequest) ([]metadata.Message, *kmsg.AssignReplicasToDirsResponse, error) {
	if err := v.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch); err != nil {
		return nil, nil, err
	}
	if v.img.MetadataVersion() < metadata.DirectoriesLevel {
		return nil, nil, protocol.UnsupportedVersion
	}
	b := v.img.Broker(req.BrokerID)
	resp := req.ResponseKind().(*kmsg.AssignReplicasToDirsResponse)
	var records []metadata.Message
	lost := map[metadata.UUID][]int32{} // replicas in log dirs that are not online
	for i := range req.Directories {
		d := &req.Directories[i]
		dir := kmsg.NewAssignReplicasToDirsResponseDirectory()
		dir.ID = d.ID
		for j := range d.Topics {
			t := &d.Topics[j]
			topic := kmsg.NewAssignReplicasToDirsResponseDirectoryTopic()
			topic.TopicID = t.TopicID
			for _, p := range t.Partitions {
				m, err := assignReplica(v, b.ID, d.ID, t.TopicID, p.Partition)
				if m != nil {
					records = append(records, m)
				}
				if err == nil && !b.HasLogDir(d.ID) {
					lost[t.TopicID] = append(lost[t.TopicID], p.Partition)
				}
				result := kmsg.NewAssignReplicasToDirsResponseDirectoryTopicPartition()
				result.Partition, result.ErrorCode = p.Partition, code(err)
				topic.Partitions = append(topic.Partitions, result)
			}
			dir.Topics = append(dir.Topics, topic)
		}
		resp.Directories = append(resp.Directories, dir)
	}
	more, err := replicasLost(v, b.ID, records, lost)
	return append(records, more...), resp, err
}

// assignReplica decides one replica; the message is nil when nothing changes.
func assignReplica(v *view, broker int32, dir, topic metadata.UUID, index int32) (metadata.Message, error) {
	t := v.img.TopicByID(topic)
	if t == nil {
		return nil, protocol.UnknownTopicID
	}
	p := t.Partition(index)
	if p == nil {
		return nil, protocol.UnknownTopicOrPartition
	}
	if !slices.Contains(p.Replicas, broker) {
		return nil, protocol.NotLeaderOrFollower
	}
	change := v.change(t, p)
	change.directories = map[int32]metadata.UUID{broker: dir}
	if b := v.img.Broker(broker); leaderless(p) && b.Active() && b.HasLogDir(dir) {
		// The replica was offline only because the metadata had its former dir.
		change.returning = broker
	}
	if m := change.build(); m != nil {
		return m, nil
	}
	return nil, nil
}

// replicasLost removes the leaderships and ISR memberships of replicas whose log dir
// is offline. It first applies assigned, the records that put them there.
func replicasLost(v *view, broker int32, assigned []metadata.Message, lost map[metadata.UUID][]int32) ([]metadata.Message, error) {
	if len(lost) == 0 {
		return nil, nil
	}
	v, err := v.after(assigned)
	if err != nil {
		return nil, err
	}
	var records []metadata.Message
	for t := range v.img.Topics() {
		for _, index := range lost[t.ID] {
			p := t.Partition(index)
			change := v.change(t, p)
			change.isr = without(p.ISR, []int32{broker})
			if dir, _ := p.Directory(broker); dir == metadata.DirLost { // it has no records, so it leaves the ELR too (R11)
				change.uncleanShutdown = broker
			}
			if m := change.build(); m != nil {
				records = append(records, m)
			}
		}
	}
	return records, nil
}
