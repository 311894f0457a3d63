package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/pattern"
)

// groupsAtOnce keeps a request about groups far below the limits of a broker.
const groupsAtOnce = 500

// UnusedGroupConfigs returns the groups that match a pattern and have configs, and that their coordinators do not know.
func UnusedGroupConfigs(ctx context.Context, cl *kgo.Client, patterns []string) ([]string, error) {
	resp, err := (&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}).RequestWith(ctx, cl)
	if err == nil && resp.Version == 0 {
		err = kerr.UnsupportedVersion // that version lists only subscriptions to client metrics
	} else if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the groups that have configs, which needs Kafka 4.1 and DescribeConfigs on the cluster: %w", err)
	}
	listed, err := ListGroups(ctx, cl, nil, nil)
	if err != nil {
		return nil, err
	}
	exists := map[string]bool{}
	for _, g := range listed {
		exists[g.Name] = true
	}
	var names []string
	for _, r := range resp.ConfigResources {
		if !exists[r.Name] && pattern.MatchAnyName(patterns, r.Name) {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	var unused []string
	for some := range slices.Chunk(names, groupsAtOnce) {
		unknown, err := unknownGroups(ctx, cl, some)
		if err != nil {
			return nil, err
		}
		unused = append(unused, unknown...)
	}
	return unused, nil
}

// unknownGroups asks the coordinators, because the list of groups hides those without rights, and those without a coordinator.
func unknownGroups(ctx context.Context, cl *kgo.Client, names []string) (unknown []string, _ error) {
	resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: names}).RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, c := range resp.Coordinators {
		if c.ErrorCode == kerr.GroupAuthorizationFailed.Code { // DescribeGroups would not name the group
			return nil, fmt.Errorf("you need Describe on the group %s, or a pattern that leaves it out: %w", c.Key, kerr.GroupAuthorizationFailed)
		}
	}
	groups, err := DescribeGroups(ctx, cl, names)
	for _, g := range groups {
		switch {
		case g.Error == nil:
		case g.Error.Code == kerr.GroupIDNotFound.Message:
			unknown = append(unknown, g.Name)
		default:
			return nil, fmt.Errorf("cannot tell whether the group %s exists: %w", g.Name, g.Error.Err())
		}
	}
	return unknown, err
}

// DeleteGroupConfigs deletes all configs of groups.
func DeleteGroupConfigs(ctx context.Context, cl *kgo.Client, names []string) (altered []AlteredResource, _ error) {
	for some := range slices.Chunk(names, groupsAtOnce) {
		req := kmsg.NewPtrAlterConfigsRequest() // it replaces the configs, here by none
		for _, name := range some {
			req.Resources = append(req.Resources, kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name})
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return altered, err
		}
		for _, r := range resp.Resources {
			p := NewProblem(kerr.ErrorForCode(r.ErrorCode), Deref(r.ErrorMessage))
			altered = append(altered, AlteredResource{r.ResourceName, p == nil, p})
		}
	}
	return altered, nil
}
