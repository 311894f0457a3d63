package client

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Quorum describes the replicas of the metadata log.
type Quorum struct {
	Leader        int32           `json:"leader"`
	LeaderEpoch   int32           `json:"leader_epoch"`
	HighWatermark int64           `json:"high_watermark"`
	Voters        []QuorumReplica `json:"voters"`
	Observers     []QuorumReplica `json:"observers"`

	raw *kmsg.DescribeQuorumResponseTopicPartition
}

// QuorumReplica is a voter or an observer.
type QuorumReplica struct {
	ID          int32    `json:"id"`
	DirectoryID string   `json:"directory_id"`
	Offset      int64    `json:"log_end_offset"` // -1: not known
	Lag         int64    `json:"lag"`
	LastFetch   int64    `json:"last_fetch_timestamp"` // ms of the leader's clock, -1: never
	Listeners   []string `json:"listeners"`

	directory [16]byte
}

// DescribeQuorum returns the state of the metadata quorum.
func DescribeQuorum(ctx context.Context, cl *kgo.Client) (*Quorum, error) {
	return describeQuorum(ctx, cl, kmsg.NewPtrDescribeQuorumRequest())
}

func describeQuorum(ctx context.Context, cl kmsg.Requestor, req *kmsg.DescribeQuorumRequest) (*Quorum, error) {
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}}}}
	resp, err := req.RequestWith(ctx, cl)
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, ErrorForCode(resp.ErrorCode, resp.ErrorMessage)
	case len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0:
		return nil, errors.New("the answer does not describe the metadata log")
	}
	p := resp.Topics[0].Partitions[0]
	listeners := map[int32][]string{}
	for _, node := range resp.Nodes {
		for _, l := range node.Listeners {
			listeners[node.NodeID] = append(listeners[node.NodeID], l.Name+"://"+net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))))
		}
	}
	replicas := func(states []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) []QuorumReplica {
		list := make([]QuorumReplica, len(states))
		for i, s := range states {
			list[i] = QuorumReplica{
				ID: s.ReplicaID, DirectoryID: base64.RawURLEncoding.EncodeToString(s.ReplicaDirectoryID[:]), directory: s.ReplicaDirectoryID,
				Offset: s.LogEndOffset, Lag: max(0, p.HighWatermark-max(0, s.LogEndOffset)), LastFetch: s.LastFetchTimestamp,
				Listeners: append([]string{}, listeners[s.ReplicaID]...),
			}
		}
		return list
	}
	return &Quorum{p.LeaderID, p.LeaderEpoch, p.HighWatermark, replicas(p.CurrentVoters), replicas(p.Observers), &p}, ErrorForCode(p.ErrorCode, p.ErrorMessage)
}

// NewestReplica returns the replica of a node that has fetched last, nil for none. A
// node whose disk was replaced is listed twice for some minutes.
func NewestReplica(replicas []QuorumReplica, id int32) (newest *QuorumReplica) {
	for i := range replicas {
		if r := &replicas[i]; r.ID == id && (newest == nil || r.LastFetch > newest.LastFetch) {
			newest = r
		}
	}
	return newest
}

// AddVoter makes an observer that has caught up a voter.
func AddVoter(ctx context.Context, cl *kgo.Client, r *QuorumReplica, timeout time.Duration) error {
	if len(r.Listeners) == 0 {
		return fmt.Errorf("node %d has registered no controller listener: check its process.roles, or give --listener", r.ID)
	}
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID, req.TimeoutMillis = r.ID, r.directory, int32(timeout.Milliseconds())
	for _, text := range r.Listeners {
		name, addr, _ := strings.Cut(text, "://")
		host, digits, _ := net.SplitHostPort(addr) // after an error there are no digits
		port, err := strconv.ParseUint(digits, 10, 16)
		if err != nil {
			return &InputError{fmt.Errorf("--listener %q is not NAME://host:port", text)}
		}
		req.Listeners = append(req.Listeners, kmsg.AddRaftVoterRequestListener{Name: name, Host: host, Port: uint16(port)})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return ErrorForCode(resp.ErrorCode, resp.ErrorMessage)
}

// RemoveVoter makes a voter an observer.
func RemoveVoter(ctx context.Context, cl *kgo.Client, r *QuorumReplica) error {
	if r.directory == [16]byte{} {
		return fmt.Errorf("voter %d has no directory id, so kraft.version is 0: first run 'ottla cluster upgrade kraft.version --execute'", r.ID)
	}
	resp, err := (&kmsg.RemoveRaftVoterRequest{VoterID: r.ID, VoterDirectoryID: r.directory}).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return ErrorForCode(resp.ErrorCode, resp.ErrorMessage)
}

// UnregisterController removes the registration of a controller.
func UnregisterController(ctx context.Context, cl *kgo.Client, id int32) error {
	resp, err := (&kmsg.UnregisterControllerRequest{ControllerID: id}).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return ErrorForCode(resp.ErrorCode, resp.ErrorMessage)
}

// SinceFetch returns how long ago the leader heard from a replica; false if it never did.
func (q *Quorum) SinceFetch(r QuorumReplica) (time.Duration, bool) {
	leader := NewestReplica(q.Voters, q.Leader)
	if r.LastFetch < 0 || leader == nil {
		return 0, false
	}
	return time.Duration(max(0, leader.LastFetch-r.LastFetch)) * time.Millisecond, true
}
