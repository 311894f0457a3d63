package migration

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/target"
)

// incidents happen one after the other to the topic t, whose only partition is on the brokers 1 to 3.
// Each is over when its series has its value in Kafka.
var incidents = []struct {
	name   string
	cause  func(c *Cluster)
	series series
	value  float64
}{
	{"a new topic", (*Cluster).createAndWrite, series{3, "kafka_log_log_logendoffset", `partition="0",topic="t"`}, 1},
	{
		"a record that is too large", func(c *Cluster) { c.writeOne(2000, kerr.MessageTooLarge) },
		series{1, "kafka_network_requestmetrics_errors_total", `error="MESSAGE_TOO_LARGE",request="Produce"`}, 1,
	},
	{"a dead broker", func(c *Cluster) { c.Kill(c.Node(3)) }, series{1, "kafka_cluster_partition_insyncreplicascount", `partition="0",topic="t"`}, 2},
	{"too few replicas", func(c *Cluster) { c.Kill(c.Node(2)) }, series{1, "kafka_server_replicamanager_underminisrpartitioncount", ""}, 1},
	{
		"a refused write", func(c *Cluster) { c.writeOne(10, kerr.NotEnoughReplicas) },
		series{1, "kafka_network_requestmetrics_errors_total", `error="NOT_ENOUGH_REPLICAS",request="Produce"`}, 1,
	},
	{"no leader", (*Cluster).leaveOnlyAnOldReplica, series{101, "kafka_controller_kafkacontroller_offlinepartitionscount", ""}, 1},
	{"an unclean election", (*Cluster).electUncleanly, series{3, "kafka_server_replicamanager_leadercount", ""}, 1},
}

// notCompared are the series whose values depend on more than the incident.
var notCompared = regexp.MustCompile(`^kafka_server_brokertopicmetrics_(totalfetchrequests|failedfetchrequests)_total$`) // followers fetch all the time

// TestMetricsMoveAsInKafka sends both programs through the same incidents. Of each name that both have,
// a gauge must have the same value on the same node, and a counter must grow in the same incidents.
func TestMetricsMoveAsInKafka(t *testing.T) {
	for _, version := range target.Less([]Version{Kafka43, Kafka39}, []Version{Kafka43}) {
		t.Run(string(version), func(t *testing.T) {
			var ofKafka []samples
			kafka := startWatched(t, version, Kafka)
			for _, incident := range incidents {
				incident.cause(kafka)
				kafka.Eventually(incident.name, func() error { return kafka.scrape().has(incident.series, incident.value) })
				kafka.awaitFencing()
				ofKafka = append(ofKafka, kafka.scrape())
			}
			kafka.Kill(kafka.Nodes...)

			ottla, before := startWatched(t, version, Ottla), [2]samples{}
			for i, incident := range incidents {
				incident.cause(ottla)
				ottla.Eventually(incident.name, func() error { return ottla.scrape().has(incident.series, incident.value) })
				ottla.awaitFencing()
				now := [2]samples{ofKafka[i], ottla.scrape()}
				compared, differences := compareSamples(before, now)
				if before = now; len(differences) > 0 || compared < 30 {
					t.Errorf("after %s, of %d names:\n%s", incident.name, compared, strings.Join(differences, "\n"))
				}
			}
		})
	}
}

// startWatched lets the version format the folders, so Ottla has its features.
func startWatched(t *testing.T, version Version, kind target.Kind) *Cluster {
	c := New(t, Options{Version: version, Controllers: 1, Brokers: 3, HTTP: true, JMXExporter: true, Set: []string{"min.insync.replicas=2"}})
	c.Start(kind, c.Nodes...)
	c.AwaitISRs()
	return c
}

func (c *Cluster) createAndWrite() {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "t", NumPartitions: -1, ReplicationFactor: -1, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "max.message.bytes", Value: new("1000")}},
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}},
	}}
	resp, err := req.RequestWith(c.t.Context(), c.Client())
	c.check(err)
	c.check(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	c.Eventually("the leader", func() error { return c.scrape().has(series{1, "kafka_server_replicamanager_leadercount", ""}, 1) })
	c.writeOne(10, nil)
}

// writeOne tries once, so that both programs get the same requests.
func (c *Cluster) writeOne(size int, want error) {
	client := c.Client(kgo.SeedBrokers(c.Node(1).Addr), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err := client.ProduceSync(c.t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, size)}).FirstErr(); !errors.Is(err, want) {
		c.t.Fatalf("a write ends with %v, not with %v", err, want)
	}
}

func (c *Cluster) leaveOnlyAnOldReplica() {
	kind := c.Node(1).Kind
	c.Kill(c.Node(1))
	c.Start(kind, c.Node(3))
}

func (c *Cluster) electUncleanly() {
	results, err := kadm.NewClient(c.Client(kgo.SeedBrokers(c.Node(3).Addr))).ElectLeaders(c.t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
	c.check(cmp.Or(err, results["t"][0].Err))
}

// awaitFencing waits until the controller counts the running brokers, and they have its newest metadata.
func (c *Cluster) awaitFencing() {
	running := len(responsive(c.Brokers))
	c.Eventually("the controller's count of brokers", func() error {
		return c.scrape().has(series{101, "kafka_controller_kafkacontroller_activebrokercount", ""}, float64(running))
	})
	for _, n := range responsive(c.Brokers) {
		c.Eventually("the metadata of "+n.String(), func() error {
			resp, err := n.Request(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
			if err == nil && len(resp.(*kmsg.MetadataResponse).Brokers) != running {
				err = errors.New("it lists other brokers")
			}
			return err
		})
	}
}

type series struct {
	node         int32
	name, labels string
}

type samples map[series]float64

func (s samples) has(at series, want float64) error {
	if got, exists := s[at]; !exists || got != want {
		return fmt.Errorf("%v is %v (exists: %t)", at, got, exists)
	}
	return nil
}

var (
	sampleLine = regexp.MustCompile(`(?m)^(kafka_\w+)(\{.*\})? (\S+)$`)
	// Kafka has further labels, such as the version of a request. Dashboards add those up.
	commonLabel = regexp.MustCompile(`\b(error|partition|request|topic)="[^"]*"`)
)

// scrape reads the running nodes. It leaves out the metadata log, which only Kafka counts as a topic.
func (c *Cluster) scrape() samples {
	all := samples{}
	for _, n := range responsive(c.Nodes) {
		resp, err := http.Get(n.HTTP + "/metrics")
		c.check(err)
		text, err := io.ReadAll(resp.Body)
		c.check(errors.Join(err, resp.Body.Close()))
		for _, m := range sampleLine.FindAllStringSubmatch(string(text), -1) {
			labels := strings.Join(slices.Sorted(slices.Values(commonLabel.FindAllString(m[2], -1))), ",")
			value, err := strconv.ParseFloat(m[3], 64)
			c.check(err)
			otherRequest := strings.Contains(labels, "request=") && !strings.Contains(labels, `"Produce"`)
			if !otherRequest && !strings.Contains(labels, "__cluster_metadata") && !strings.Contains(labels, `"NONE"`) {
				all[series{n.ID, m[1], labels}] += value
			}
		}
	}
	return all
}

// compareSamples takes those of Kafka and Ottla, before and after an incident. A counter appears
// in Kafka with its first event, so a missing one counts as 0.
func compareSamples(before, now [2]samples) (names int, differences []string) {
	var has [2]map[string]bool
	for i := range has {
		has[i] = map[string]bool{}
		for at := range now[i] {
			has[i][at.name] = true
		}
	}
	both, compared := maps.Clone(now[0]), map[string]bool{}
	maps.Copy(both, now[1])
	for at := range both {
		if !has[0][at.name] || !has[1][at.name] || notCompared.MatchString(at.name) {
			continue
		}
		var texts [2]string
		for i := range texts {
			value, exists := now[i][at]
			if texts[i] = fmt.Sprintf("%v (exists: %t)", value, exists); strings.HasSuffix(at.name, "_total") {
				texts[i] = fmt.Sprintf("grown: %t", value > before[i][at])
			}
		}
		if compared[at.name] = true; texts[0] != texts[1] {
			differences = append(differences, fmt.Sprintf("node %d, %s{%s}: Kafka has %s, Ottla %s", at.node, at.name, at.labels, texts[0], texts[1]))
		}
	}
	slices.Sort(differences)
	return len(compared), differences
}
