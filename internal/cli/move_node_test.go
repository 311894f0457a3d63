package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/ottlatest"
)

// TestMovingPartitions moves a topic around a cluster with each command.
func TestMovingPartitions(t *testing.T) {
	t.Parallel()
	cluster := ottlatest.Start(t, ottlatest.Nodes(3), ottlatest.With(map[string]string{
		"replica.fetch.max.bytes": "1024", "ottla.balance.disk.max.percent": "99",
		// A busy machine must cause neither a fencing nor an election during a command.
		"broker.session.timeout.ms": "120000", "controller.quorum.election.timeout.ms": "10000",
	}))
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	var file string
	records := strings.Repeat(strings.Repeat("x", 1023)+"\n", 100)
	// ottla runs a command and matches "output exit N", with single spaces.
	ottla := func(line, want string) string {
		t.Helper()
		s := Streams{Env: []string{BootstrapEnv + "=" + cluster.Addr()}, In: strings.NewReader(records), ReadFile: func(string) ([]byte, error) { return []byte(file), nil }}
		code, out, errs := run(t, s, strings.Fields(line+" --timeout 1m")...)
		if got := strings.Join(strings.Fields(fmt.Sprint(out, errs, "exit ", code)), " "); !regexp.MustCompile(want).MatchString(got) {
			t.Fatalf("%s:\n%s%sexit %d, want %s", line, out, errs, code, want)
		}
		return out
	}
	// settled waits until every broker knows these replicas, and that many throttles.
	settled := func(want string) {
		t.Helper()
		for i, broker := range cl.SeedBrokers() {
			if err := pollCluster(t.Context(), time.Minute, func() (bool, error) {
				got, err := placementAt(t, broker, i+1)
				if err == nil && got != want {
					err = fmt.Errorf("broker %d has %s, want %s", i+1, got, want)
				}
				return true, err
			}); err != nil {
				t.Fatal(err)
			}
		}
	}
	settled("0")
	ottla("topic create t --replica-assignment 1,1,1", "exit 0")
	settled("[1][1][1]0")
	ottla("produce t -p 0 -X max.request.size=4096", "100 of 100")

	ottla("broker add 9", "not online.* exit 1")
	ottla("broker remove 1", "drain it first exit 1")
	ottla("broker drained 2 1", "drain 1 --execute', and let it finish exit 1")
	ottla("broker drained 2", "no replica is left exit 0")
	ottla("broker drained 44", "Broker 44 is not running.* exit 0")
	ottla("broker drain 44", "Broker 44 is not running.* exit 0")
	ottla("broker remove 2", "stop it first exit 1")
	ottla("topic alter t -r 4", "needs a broker for each replica .4..* exit 1")
	ottla("cluster reassign t:0=2,2", "distinct.* exit 1")
	ottla("cluster reassign t=2", "not of the form orders:0=1,2,3.* exit 2")
	ottla("broker add 2 --throttle 60K", `t 0 1 2 10\S+ KiB .* 1 - 3 2 3 2 2 - 0 1 0 1 .* about 2s at 60.0 KiB/s. Nothing was changed`)

	// At one byte a second the move does not end.
	ottla("cluster reassign t:0=2 --execute --no-wait --throttle 1", "have started.* exit 0")
	settled("[2 1][1][1]4")
	ottla("cluster reassign", `t 0 1 2 .* KiB \d\d?% exit 0`)
	ottla("cluster health", "1 partition has new replicas from a move.* waiting for broker 2 .* exit 1")
	ottla("cluster balance", "is still running.* exit 1")
	ottla("cluster reassign --cancel", "Cancelled 1 move. exit 0")
	settled("[1][1][1]0")

	file = ottla("cluster balance --format json", "exit 0")
	ottla("cluster reassign --file plan --execute --throttle 1G", "Moved \\d+ partitions?. exit 0")
	settled("[2][3][1]0")
	ottla("cluster balance", "Nothing to move. exit 0")

	ottla("broker drain 2 --execute --no-wait --throttle 1", "exit 0")
	settled("[1 2][3][1]4")
	ottla("cluster reassign --wait --throttle 1G", "Moved \\d+ partitions?. exit 0")
	settled("[1][3][1]0")
	ottla("cluster balance", "Nothing to move. exit 0") // broker 2 is cordoned
	ottla("topic alter t -r 3", "needs a broker for each replica .3..* broker 2 is cordoned until .ottla broker add 2 --execute. exit 1")
	ottla("broker add 2 --execute", "Moved \\d+ partitions?. exit 0")
	settled("[2][3][1]0")
	ottla("topic alter t -r 3 --execute", "Moved \\d+ partitions?. exit 0")
	settled("[2 1 3][3 2 1][1 2 3]0")
	if ottla("consume t -c 100", "exit 0") != records {
		t.Error("the records have changed")
	}
}

// placementAt prints the replicas of topic t and the number of throttle configs, as
// one broker knows them. It fails while that broker does not see the other two.
func placementAt(t *testing.T, broker *kgo.Broker, id int) (string, error) {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), broker)
	if err != nil || len(metadata.Brokers) < 3 {
		return "too few brokers", err
	}
	replicas := make([]string, 3)
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			replicas[p.Partition] = fmt.Sprint(p.Replicas)
		}
	}
	configs, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ConfigNames: throttledReplicas},
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(id), ConfigNames: throttledRates},
	}}).RequestWith(t.Context(), broker)
	if err != nil {
		return "", err
	}
	throttles := 0
	for _, r := range configs.Resources {
		for _, c := range r.Configs {
			if c.Source != kmsg.ConfigSourceDefaultConfig {
				throttles++
			}
		}
	}
	return fmt.Sprint(strings.Join(replicas, ""), throttles), nil
}

func TestMoveProgress(t *testing.T) {
	var p moveProgress
	var reports []string
	for i := range 14 {
		reports = append(reports, p.report(time.Unix(int64(5*i), 0), byteCount(max(100-10*i, 90))<<20))
	}
	if reports[0] != "100.0 MiB left" || reports[1] != "90.0 MiB left, 2.0 MiB/s, about 45s" || !strings.Contains(reports[13], "no progress") {
		t.Errorf("%q", reports)
	}
}
