package client

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
)

// AnyOperation has the bits of all operations.
const AnyOperation acl.Operations = -1

// PossibleOperations returns the authorized operations (KIP-430) of the caller on the cluster, a topic or a group.
// It returns AnyOperation if the cluster does not tell. A caller who may not describe the resource is told of no right.
func PossibleOperations(ctx context.Context, cl *kgo.Client, t acl.ResourceType, name string) acl.Operations {
	told := AnyOperation
	switch t {
	case acl.Cluster:
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeClusterAuthorizedOperations = true
		if resp, err := req.RequestWith(ctx, cl); err == nil {
			told = toldOperations(resp.ErrorCode, resp.ClusterAuthorizedOperations)
		}
	case acl.Topic:
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, IncludeTopicAuthorizedOperations: true}
		if resp, err := req.RequestWith(ctx, cl); err == nil && len(resp.Topics) == 1 {
			told = toldOperations(resp.Topics[0].ErrorCode, resp.Topics[0].AuthorizedOperations)
		}
	case acl.Group:
		told = groupOperations(ctx, cl, name)
	}
	if all := acl.Supported(t); told&all == all { // Delete on the cluster is never told
		told |= 1 << acl.Delete
	}
	return told
}

// maxJudgedACLs is below the number at which a broker shortens the list of a caller's ACLs.
const maxJudgedACLs = 500

// GeneralOperations finds what the caller may do with the cluster, and with at least one resource
// of each other type. In doubt it includes an operation.
func GeneralOperations(ctx context.Context, cl *kgo.Client) func(acl.ResourceType) acl.Operations {
	onCluster := PossibleOperations(ctx, cl, acl.Cluster, acl.ClusterName)
	var own *acl.Authorizer // nil allows everything
	if who, _ := WhoAmI(ctx, cl); who != nil && !who.Unrestricted && !who.SuperUser && !who.AllowIfNoACL && len(who.ACLs) <= maxJudgedACLs {
		for i := range who.ACLs {
			who.ACLs[i].Principal, who.ACLs[i].Host = acl.Everyone, acl.Wildcard
		}
		own = new(acl.Authorizer)
		own.Load(slices.Values(who.ACLs))
	}
	return func(t acl.ResourceType) (possible acl.Operations) {
		if t == acl.Cluster && onCluster != 0 {
			return onCluster
		}
		for op := acl.Read; op <= acl.TwoPhaseCommit; op++ {
			if own.ProbeAny(acl.Caller{Principal: acl.Everyone}, op, t) {
				possible |= 1 << op
			}
		}
		if t == acl.Cluster { // with these the cluster would have told
			possible &^= 1<<acl.Describe | 1<<acl.Alter | 1<<acl.Delete
		}
		return possible
	}
}

// groupOperations tries the request of each type of group.
func groupOperations(ctx context.Context, cl *kgo.Client, name string) acl.Operations {
	consumer := &kmsg.ConsumerGroupDescribeRequest{Groups: []string{name}, IncludeAuthorizedOperations: true}
	if resp, err := consumer.RequestWith(ctx, cl); err == nil && len(resp.Groups) == 1 && resp.Groups[0].ErrorCode == 0 {
		return toldOperations(0, resp.Groups[0].AuthorizedOperations)
	}
	share := &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{name}, IncludeAuthorizedOperations: true}
	if resp, err := share.RequestWith(ctx, cl); err == nil && len(resp.Groups) == 1 && resp.Groups[0].ErrorCode == 0 {
		return toldOperations(0, resp.Groups[0].AuthorizedOperations)
	}
	classic := &kmsg.DescribeGroupsRequest{Groups: []string{name}, IncludeAuthorizedOperations: true}
	if resp, err := classic.RequestWith(ctx, cl); err == nil && len(resp.Groups) == 1 {
		return toldOperations(resp.Groups[0].ErrorCode, resp.Groups[0].AuthorizedOperations)
	}
	return AnyOperation
}

func toldOperations(code int16, operations int32) acl.Operations {
	switch {
	case code == kerr.TopicAuthorizationFailed.Code, code == kerr.GroupAuthorizationFailed.Code:
		return 0
	case code != 0, operations < 0:
		return AnyOperation
	}
	return operations
}

// ReadableTopics divides the topics into those of which the caller can read all partitions now, and the others.
func ReadableTopics(ctx context.Context, cl *kgo.Client) (readable, others []string, _ error) {
	meta, err := (&kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}).RequestWith(ctx, cl)
	if err != nil {
		return nil, nil, err
	}
	for _, t := range meta.Topics {
		ok := toldOperations(t.ErrorCode, t.AuthorizedOperations)&(1<<acl.Read) != 0
		for _, p := range t.Partitions {
			ok = ok && p.Leader >= 0
		}
		if ok {
			readable = append(readable, Deref(t.Topic))
		} else {
			others = append(others, Deref(t.Topic))
		}
	}
	return readable, others, nil
}
