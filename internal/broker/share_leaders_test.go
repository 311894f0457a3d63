package broker

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// withThreeLeaders has a group with keys in order, and a topic with one partition on each node. The
// test gets the connections of one member to the leaders, by partition.
func withThreeLeaders(t *testing.T, software string, test func(c *cluster, leaders []*sharer)) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		admin := c.connect(1)
		admin.mustCreate("t", 3)
		admin.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{"ottla.share.order": "key", "share.auto.offset.reset": "earliest"})
		admin.findCoordinator("g")
		c.settle()
		coordinator := ask[*kmsg.FindCoordinatorResponse](admin, 4, &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"g"}}).Coordinators[0].NodeID
		joining := &sharer{client: c.connect(coordinator), id: "a"}
		c.await("the assignment", func() bool {
			assigned := joining.heartbeat("t").Assignment
			return assigned != nil && len(assigned.TopicPartitions) > 0
		})
		var leaders []*sharer
		topic := c.image().TopicByName("t")
		for p := range topic.Partitions() {
			m := &sharer{client: c.connect(p.Leader), id: "a", topic: topic.ID}
			hello := &kmsg.ApiVersionsRequest{ClientSoftwareName: software, ClientSoftwareVersion: "1"}
			wantCode(c, "ApiVersions", ask[*kmsg.ApiVersionsResponse](m.client, 3, hello).ErrorCode, protocol.None)
			leaders = append(leaders, m)
		}
		test(c, leaders)
	}, "share.coordinator.state.topic.num.partitions=1")
}

// Java asks all leaders until one has answered with records. With twenty seconds of work, a second record would outlast its lock.
func TestNewJavaMemberGetsOneRecordFromThreeLeaders(t *testing.T) {
	t.Parallel()
	withThreeLeaders(t, "apache-kafka-java", func(c *cluster, leaders []*sharer) {
		for p, m := range leaders {
			m.mustProduce("t", int32(p), "v")
		}
		var mu sync.Mutex
		var polls []string
		idle := func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(polls) == 0
		}
		var fetchers sync.WaitGroup
		for p, m := range leaders {
			fetchers.Go(func() {
				for tries := 0; idle() && tries < 100; tries++ {
					if got := showShares(c, ask[*kmsg.ShareFetchResponse](m.client, 2, m.fetchOf(500, int32(p)))); got != "nothing" {
						mu.Lock()
						polls = append(polls, got)
						mu.Unlock()
					}
				}
			})
		}
		fetchers.Wait()
		if len(polls) != 1 || !strings.Contains(polls[0], "0-0×1") {
			c.Errorf("the member got %q", polls)
		}
	})
}

// The time is that of the test's bubble.
func TestOneOfSeveralLeadersKeepsNoClientFromTheOthers(t *testing.T) {
	t.Parallel()
	for software, want := range map[string]time.Duration{"confluent-kafka-python": 10 * time.Millisecond, "kgo": 500 * time.Millisecond} {
		withThreeLeaders(t, software, func(c *cluster, leaders []*sharer) {
			began := time.Now()
			if got := leaders[0].acquire(500); got != "nothing" || time.Since(began) != want {
				c.Errorf("%s got %s after %v, want nothing after %v", software, got, time.Since(began), want)
			}
		})
	}
}
