package client

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/facts"
	"ottla/internal/protocol"
)

// The types of groups as ListGroups names them, in lower case.
const (
	ClassicGroup  = "classic"
	ConsumerGroup = "consumer"
	ShareGroup    = "share"
	StreamsGroup  = "streams"
)

// ListedGroup is a group in a list.
type ListedGroup struct {
	Name         string `json:"name"`
	Type         string `json:"type"`
	State        string `json:"state"`
	ProtocolType string `json:"protocol_type"`
	Coordinator  int32  `json:"coordinator"` // node id
	// Diagnoses has the codes of GroupTroubles, if the caller has asked for them.
	Diagnoses []string `json:"diagnosis_codes,omitempty"`
}

// ListGroups asks every broker for the groups that it coordinates.
func ListGroups(ctx context.Context, cl *kgo.Client, states, types []string) ([]ListedGroup, error) {
	req := kmsg.NewPtrListGroupsRequest()
	req.StatesFilter, req.TypesFilter = states, types
	return listGroups(ctx, cl, req)
}

// ListActiveGroups is ListGroups with protocol.ActiveTag.
func ListActiveGroups(ctx context.Context, cl *kgo.Client, states []string) ([]ListedGroup, error) {
	req := kmsg.NewPtrListGroupsRequest()
	req.StatesFilter = states
	req.UnknownTags.Set(protocol.ActiveTag, nil)
	return listGroups(ctx, cl, req)
}

func listGroups(ctx context.Context, cl *kgo.Client, req *kmsg.ListGroupsRequest) ([]ListedGroup, error) {
	groups := []ListedGroup{}
	for _, shard := range cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		resp := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return nil, err
		}
		for _, g := range resp.Groups {
			groups = append(groups, ListedGroup{g.Group, strings.ToLower(g.GroupType), g.GroupState, g.ProtocolType, shard.Meta.NodeID, nil})
		}
	}
	slices.SortFunc(groups, func(x, y ListedGroup) int { return strings.Compare(x.Name, y.Name) })
	return groups, nil
}

// Group is a group of any type. A classic group has no epochs.
type Group struct {
	Name            string            `json:"name"`
	Type            string            `json:"type"`
	State           string            `json:"state"`
	ProtocolType    string            `json:"protocol_type"`
	Assignor        string            `json:"assignor"`
	Coordinator     int32             `json:"coordinator"` // node id
	Epoch           *int32            `json:"epoch,omitempty"`
	AssignmentEpoch *int32            `json:"assignment_epoch,omitempty"`
	Members         []GroupMember     `json:"members"`
	InFlight        []RecordsInFlight `json:"in_flight,omitempty"` // of a share group
	KeyOrders       []facts.KeyOrder  `json:"key_order,omitempty"` // of a share group that keeps keys in order
	Error           *Problem          `json:"error,omitempty"`
	Diagnosed                         // by Diagnoser.Groups
}

// GroupMember is a group member and its assignment. Target is its target assignment in
// a consumer group.
type GroupMember struct {
	ID         string            `json:"id"`
	InstanceID *string           `json:"instance_id"`
	ClientID   string            `json:"client_id"`
	Host       string            `json:"host"`
	Epoch      *int32            `json:"epoch,omitempty"`
	Assignment []TopicPartitions `json:"assignment"`
	Target     []TopicPartitions `json:"target,omitempty"`
	Tasks      *StreamsTasks     `json:"tasks,omitempty"`
	// Subscription has the topics that a member of a classic or consumer group has named.
	Subscription []string `json:"subscription,omitempty"`
}

// DescribeGroups describes groups of any type, in the order of names. Like Kafka's Admin
// client, it tries a consumer group first. It falls back to a classic group if there
// is none or the broker supports only classic groups.
func DescribeGroups(ctx context.Context, cl *kgo.Client, names []string) ([]Group, error) {
	admin := kadm.NewClient(cl)
	consumers, err := admin.DescribeConsumerGroups(ctx, names...)
	if err != nil && !isPartial(err) {
		consumers = nil
	}
	var rest []string
	for _, name := range names {
		if c, ok := consumers[name]; !ok || c.Err != nil {
			rest = append(rest, name)
		}
	}
	classics := kadm.DescribedGroups{}
	if len(rest) > 0 {
		if classics, err = admin.DescribeGroups(ctx, rest...); err != nil {
			return nil, FirstError(err)
		}
	}
	groups := make([]Group, 0, len(names))
	for _, name := range names {
		if slices.Contains(rest, name) {
			groups = append(groups, orOtherType(ctx, cl, describeClassic(name, classics[name])))
		} else {
			groups = append(groups, describeConsumer(consumers[name]))
		}
	}
	return groups, nil
}

// orOtherType looks for a share or streams group if a classic one was not found.
func orOtherType(ctx context.Context, cl *kgo.Client, classic Group) Group {
	if classic.Error == nil || classic.Error.Code != kerr.GroupIDNotFound.Message {
		return classic
	}
	for _, describe := range []func(context.Context, *kgo.Broker, string) (Group, bool){describeShare, describeStreams} {
		if g, ok := describe(ctx, cl.Broker(int(classic.Coordinator)), classic.Name); ok {
			g.Coordinator = classic.Coordinator
			return g
		}
	}
	return classic
}

func describeConsumer(g kadm.DescribedConsumerGroup) Group {
	d := Group{
		Name: g.Group, Type: ConsumerGroup, State: g.State, ProtocolType: ConsumerGroup, Assignor: g.AssignorName,
		Coordinator: g.Coordinator.NodeID, Epoch: &g.Epoch, AssignmentEpoch: &g.AssignmentEpoch, Members: []GroupMember{},
	}
	for _, m := range g.Members {
		d.Members = append(d.Members, GroupMember{
			ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Epoch: &m.MemberEpoch,
			Assignment: SortedPartitions(m.Assignment), Target: SortedPartitions(m.TargetAssignment), Subscription: m.SubscribedTopics,
		})
	}
	return d
}

// stateDead is the state in which an older DescribeGroups shows a group that
// does not exist.
const stateDead = "Dead"

func describeClassic(name string, g kadm.DescribedGroup) Group {
	d := Group{
		Name: name, Type: ClassicGroup, State: g.State, ProtocolType: g.ProtocolType, Assignor: g.Protocol,
		Coordinator: g.Coordinator.NodeID, Members: []GroupMember{}, Error: NewProblem(g.Err, g.ErrMessage),
	}
	if g.Err == nil && (g.State == stateDead || g.State == "") {
		d.Error = NewProblem(kerr.GroupIDNotFound, "")
	}
	for _, m := range g.Members {
		member := GroupMember{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Assignment: []TopicPartitions{}}
		if c, ok := m.Join.AsConsumer(); ok {
			member.Subscription = c.Topics
		}
		if c, ok := m.Assigned.AsConsumer(); ok {
			set := kadm.TopicsSet{}
			for _, t := range c.Topics {
				set.Add(t.Topic, t.Partitions...)
			}
			member.Assignment = SortedPartitions(set)
		}
		d.Members = append(d.Members, member)
	}
	return d
}

// describeShare describes a share group. It returns false if there is none of
// that name, or if the broker does not know share groups.
func describeShare(ctx context.Context, coordinator *kgo.Broker, name string) (Group, bool) {
	resp, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{name}}).RequestWith(ctx, coordinator)
	if err != nil || len(resp.Groups) != 1 || notOfType(resp.Groups[0].ErrorCode) {
		return Group{}, false
	}
	g := resp.Groups[0]
	d := Group{
		Name: name, Type: ShareGroup, State: g.GroupState, ProtocolType: ShareGroup, Assignor: g.Assignor, Epoch: &g.GroupEpoch,
		AssignmentEpoch: &g.AssignmentEpoch, Members: []GroupMember{}, Error: NewProblem(kerr.ErrorForCode(g.ErrorCode), Deref(g.ErrorMessage)),
	}
	for _, m := range g.Members {
		set := kadm.TopicsSet{}
		for _, t := range m.Assignment.TopicPartitions {
			set.Add(t.Topic, t.Partitions...)
		}
		d.Members = append(d.Members, GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Epoch: &m.MemberEpoch, Assignment: SortedPartitions(set)})
	}
	return d, true
}

// notOfType reports whether an error code says that a group is of another type.
func notOfType(code int16) bool {
	return code == kerr.GroupIDNotFound.Code || code == kerr.UnsupportedVersion.Code
}

// DeleteGroups returns the error for each group, or nil if it was deleted.
func DeleteGroups(ctx context.Context, cl *kgo.Client, names []string, dryRun bool) (map[string]*Problem, error) {
	errs := map[string]*Problem{}
	if dryRun {
		groups, err := DescribeGroups(ctx, cl, names)
		for _, g := range groups {
			errs[g.Name] = g.Error
			if g.Error == nil && len(g.Members) > 0 {
				errs[g.Name] = NewProblem(kerr.NonEmptyGroup, "")
			}
		}
		return errs, err
	}
	deleted, err := kadm.NewClient(cl).DeleteGroups(ctx, names...)
	if err != nil && !isPartial(err) {
		return nil, err
	}
	for _, name := range names {
		d, ok := deleted[name]
		if !ok {
			return nil, err // its coordinator did not answer
		}
		errs[name] = NewProblem(d.Err, "")
	}
	return errs, nil
}
