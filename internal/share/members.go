package share

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// membersTimeout leaves a scrape the time to ask for the lags.
const membersTimeout = 300 * time.Millisecond

// groupsWithMembers asks all brokers, because a group and its states have different coordinators.
// The groups of a broker that does not answer are missing.
func (o *Options) groupsWithMembers(ctx context.Context) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	groups := map[string]bool{}
	for b := range o.Image().Brokers() {
		if b.Fenced {
			continue
		}
		asking.Go(func() {
			listed := o.stableGroups(ctx, b.ID)
			mu.Lock()
			defer mu.Unlock()
			for _, g := range listed {
				groups[g.Group] = true
			}
		})
	}
	asking.Wait()
	return groups
}

func (o *Options) stableGroups(ctx context.Context, broker int32) []kmsg.ListGroupsResponseGroup {
	req := &kmsg.ListGroupsRequest{StatesFilter: []string{"Stable"}, TypesFilter: []string{"share"}}
	if broker == o.NodeID {
		return o.ListGroups(ctx, req).Groups
	}
	answer, err := o.Request(ctx, broker, req)
	if resp, ok := answer.(*kmsg.ListGroupsResponse); ok && err == nil {
		return resp.Groups
	}
	return nil
}
