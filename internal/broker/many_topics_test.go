package broker

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// A change of the metadata allocates about the same among few and among many topics.
// The memory includes their logs and the disks.
//
// It measures the heap of the process, so it is not parallel.
func TestChangeAmongManyTopics(t *testing.T) {
	const topics, rounds, perRequest = 10_000, 20, 250
	if os.Getenv("OTTLA_TEST") == "" {
		t.Skip("make test-long runs it")
	}
	inCluster(t, func(t *testing.T, c *cluster) {
		admin := c.connect(c.others(c.active())[0])
		memory := func() (m runtime.MemStats) {
			synctest.Wait()
			runtime.ReadMemStats(&m)
			return m
		}
		// The cheapest round has met neither a growing map nor periodic work.
		measure := func() (perRound, held int64) {
			perRound = 1 << 62
			for i := range rounds {
				before := memory().TotalAlloc
				createAlterDelete(admin, fmt.Sprint("app.new", i))
				perRound = min(perRound, int64(memory().TotalAlloc-before))
			}
			runtime.GC()
			runtime.GC() // empties the pools, which may hold nodes of earlier tests
			return perRound / 3, int64(memory().HeapAlloc) / 3
		}
		few, empty := measure()
		for first := 0; first < topics; first += perRequest {
			req := kmsg.NewPtrCreateTopicsRequest()
			for i := range perRequest {
				req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("app.", first+i), NumPartitions: 1, ReplicationFactor: 1})
			}
			wantCode(t, "many topics", ask[*kmsg.CreateTopicsResponse](admin, 7, req).Topics[perRequest-1].ErrorCode, protocol.None)
		}
		c.settle()
		many, full := measure()
		t.Logf("a node holds %.1f MB for %d topics; three changes allocate %d bytes on it, and %d without the topics", float64(full-empty)/1e6, topics, many, few)
		if many > few*3/2 || full-empty > 100e6 {
			t.Fail()
		}
	})
}

func createAlterDelete(admin *client, topic string) {
	admin.mustCreate(topic, 1)
	altered := ask[*kmsg.AlterConfigsResponse](admin, 2, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("1000")}},
	}}})
	wantCode(admin, "AlterConfigs", altered.Resources[0].ErrorCode, protocol.None)
	deleted := ask[*kmsg.DeleteTopicsResponse](admin, 5, &kmsg.DeleteTopicsRequest{TopicNames: []string{topic}, TimeoutMillis: 10_000})
	wantCode(admin, "DeleteTopics", deleted.Topics[0].ErrorCode, protocol.None)
}
