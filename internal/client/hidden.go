package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/health"
)

// DescribeHidden returns what the brokers tell of the topics that the caller may not describe,
// or nil if none tells.
func DescribeHidden(ctx context.Context, cl *kgo.Client) (*health.Hidden, error) {
	meta, err := MetadataOf(ctx, cl, []string{})
	if err != nil {
		return nil, err
	}
	return statusRequest{}.ask(ctx, cl, BrokerIDs(meta)).Sum().Hidden, nil
}

// RequireNoneHidden fails unless it is certain that Metadata shows all replicas of these brokers,
// on which it shows none.
func RequireNoneHidden(ctx context.Context, cl *kgo.Client, brokers []int32) error {
	switch hidden, err := DescribeHidden(ctx, cl); {
	case err != nil:
		return err
	case hidden != nil:
		return hidden.On(brokers...)
	case lacksAuthorizer(ctx, cl):
		return nil
	}
	for _, id := range brokers {
		switch has, err := listsLogs(ctx, cl.Broker(int(id))); {
		case err != nil:
			return fmt.Errorf("cannot tell whether broker %d has replicas of topics that you may not describe: %w. "+
				"You need Describe on the cluster. With Apache Kafka, the broker must also be running", id, err)
		case has:
			return fmt.Errorf("broker %d still has logs. They belong to topics that you may not describe, or to replicas that it has not deleted yet", id)
		}
	}
	return nil
}

func lacksAuthorizer(ctx context.Context, cl *kgo.Client) bool {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeCluster, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, cl)
	return err == nil && resp.ErrorCode == kerr.SecurityDisabled.Code
}

// listsLogs needs no right on the topics.
func listsLogs(ctx context.Context, broker kmsg.Requestor) (bool, error) {
	resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, broker)
	if err != nil {
		return false, err
	}
	if resp.ErrorCode == 0 && len(resp.Dirs) == 0 { // a refusal before version 3
		return false, kerr.ClusterAuthorizationFailed
	}
	for _, dir := range resp.Dirs {
		if dir.ErrorCode != 0 {
			return false, ErrorForCode(dir.ErrorCode, nil)
		}
		if slices.ContainsFunc(dir.Topics, func(t kmsg.DescribeLogDirsResponseDirTopic) bool { return len(t.Partitions) > 0 }) {
			return true, nil
		}
	}
	return false, ErrorForCode(resp.ErrorCode, nil)
}
