package api

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/raft"
)

// metadataTopic is the one topic that has a quorum.
const metadataTopic = raft.Topic

// describeQuorum answers DescribeQuorum, versions 0–2 (KIP-595, KIP-853). It returns
// the voters and observers of the metadata log and their progress. The request must
// name only partition 0 of __cluster_metadata.
//
// Describe on the cluster.
func (h *Handler) describeQuorum(_ context.Context, r *Request, req *kmsg.DescribeQuorumRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	resp.ErrorMessage = new(string)
	if len(req.Topics) != 1 || req.Topics[0].Topic != metadataTopic ||
		len(req.Topics[0].Partitions) != 1 || req.Topics[0].Partitions[0].Partition != 0 {
		return failDescribeQuorum(req, resp, protocol.UnknownTopicOrPartition), nil
	}
	status := h.Quorum()
	if status.LeaderID != h.Static.NodeID {
		return failDescribeQuorum(req, resp, protocol.NotLeaderOrFollower), nil
	}
	topic := kmsg.NewDescribeQuorumResponseTopic()
	topic.Topic = metadataTopic
	topic.Partitions = append(topic.Partitions, QuorumPartition(status))
	img := h.Controller.Image()
	if _, asked := r.privateTag(req, protocol.MigrationTag); asked {
		text, err := json.Marshal(protocol.Migration{KafkaBrokers: controller.KafkaBrokers(img, h.Static.NodeID), Extensions: controller.Extensions(img)})
		if err != nil {
			return nil, err
		}
		topic.Partitions[0].UnknownTags.Set(protocol.MigrationTag, text)
	}
	resp.Topics = append(resp.Topics, topic)
	resp.Nodes = quorumNodes(status, img)
	return resp, nil
}

func failDescribeQuorum(req *kmsg.DescribeQuorumRequest, resp *kmsg.DescribeQuorumResponse, failed protocol.Code) kmsg.Response {
	for _, t := range req.Topics {
		topic := kmsg.NewDescribeQuorumResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			partition := kmsg.NewDescribeQuorumResponseTopicPartition()
			partition.Partition, partition.ErrorCode = p.Partition, int16(failed)
			partition.ErrorMessage = message(failed)
			topic.Partitions = append(topic.Partitions, partition)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// QuorumPartition returns the status of a leader as DescribeQuorum has it.
func QuorumPartition(status raft.Status) kmsg.DescribeQuorumResponseTopicPartition {
	p := kmsg.NewDescribeQuorumResponseTopicPartition()
	p.ErrorMessage = new(string)
	p.LeaderID, p.LeaderEpoch, p.HighWatermark = status.LeaderID, status.LeaderEpoch, status.HighWatermark
	p.CurrentVoters, p.Observers = replicaStates(status.Voters), replicaStates(status.Observers)
	return p
}

func replicaStates(replicas []raft.VoterStatus) (states []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) {
	for _, v := range replicas {
		state := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		state.ReplicaID, state.ReplicaDirectoryID = v.NodeID, v.DirectoryID
		state.LogEndOffset = v.LogEndOffset
		state.LastFetchTimestamp, state.LastCaughtUpTimestamp = v.LastFetch, v.LastCaughtUp
		states = append(states, state)
	}
	return states
}

// quorumNodes returns the listeners of the voters, and of the observers that have
// registered as controllers. AddRaftVoter needs the latter.
func quorumNodes(status raft.Status, img *metadata.Image) (nodes []kmsg.DescribeQuorumResponseNode) {
	for _, v := range status.Voters {
		nodes = append(nodes, quorumNode(v))
	}
	for id, c := range img.Controllers() {
		same := func(v raft.VoterStatus) bool { return v.NodeID == id }
		if slices.ContainsFunc(status.Observers, same) && !slices.ContainsFunc(status.Voters, same) {
			node := kmsg.DescribeQuorumResponseNode{NodeID: id}
			for _, e := range c.EndPoints {
				node.Listeners = append(node.Listeners, kmsg.DescribeQuorumResponseNodeListener{Name: e.Name, Host: e.Host, Port: e.Port})
			}
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func quorumNode(v raft.VoterStatus) kmsg.DescribeQuorumResponseNode {
	node := kmsg.NewDescribeQuorumResponseNode()
	node.NodeID = v.NodeID
	for _, e := range v.Endpoints {
		listener := kmsg.NewDescribeQuorumResponseNodeListener()
		listener.Name, listener.Host, listener.Port = e.Name, e.Host, e.Port
		node.Listeners = append(node.Listeners, listener)
	}
	return node
}
