package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/ottlatest"
)

// TestShareAndStreamsGroups runs the commands about groups on a share group and a
// streams group.
func TestShareAndStreamsGroups(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t, ottlatest.With(map[string]string{
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1", "num.partitions": "1",
		"group.share.assignment.interval.ms": "0", "group.streams.initial.rebalance.delay.ms": "0",
	}))
	expect := func(command string, exit int, pattern string) {
		t.Helper()
		code, out, errs := run(t, Streams{Env: []string{BootstrapEnv + "=" + node.Addr()}}, strings.Fields(command)...)
		if got := strings.Join(strings.Fields(out+errs), " "); code != exit || !regexp.MustCompile(pattern).MatchString(got) {
			t.Fatalf("%s: exit %d, %q; want %d, %s", command, code, got, exit, pattern)
		}
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	expect("topic create t", 0, "")
	for _, value := range strings.Fields("a b c d e") {
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	expect("group config q --set share.delivery.count.limit=10", 0, "altered group q")
	expect("group config q", 0, "share.delivery.count.limit 10 group")
	expect("group config job-1 job-2 other --set share.delivery.count.limit=9", 0, "")
	expect("group reset-offsets job-2 --topic t --to-earliest --execute", 0, "")
	expect("group prune-configs job-*", 0, "^GROUP DELETED job-1 false Nothing was deleted")
	expect("group prune-configs job-* --execute", 0, "^GROUP DELETED job-1 true$")
	expect("group prune-configs job-*", 0, "^No group matches")
	expect("group config job-2 other", 0, "limit 9 .* share.delivery.count.limit 9 ")
	expect("group delete job-2", 0, "")
	expect("group reset-offsets q --share -t t --to-earliest --execute", 0, " t 0 - - 0 ")
	expect("consume t --share-group q -c 2 --ack release", 0, "^a b$")
	expect("group describe q", 0, " no members records in flight .* t 0 available [2-5] 0 [1-4] [1-9] -") // the client may have fetched once more
	expect("consume t --share-group q -c 2", 0, "^a b$")
	expect("group lag q", 0, "^q share Empty lag 3 .* t 0 2 5 3 ")
	expect("group reset-offsets q --all-topics --shift-by 1 --execute", 0, " t 0 2 .* 3 .* 1 left out")
	expect("consume t --share-group q -e", 0, "^d e$")
	expect("consume t --share-group q -o end", 2, "reset-offsets")
	expect("group delete-offsets q -t t:0", 2, "whole topics")
	expect("group delete-offsets q -t t", 0, "deleted the offset of t")
	expect("group lag q", 0, "no partitions")
	expect("group delete q", 0, "deleted q")
	expect("group describe q", 1, "GROUP_ID_NOT_FOUND")

	expect("topic create keyed", 0, "")
	key := "<b>\x1b" + strings.Repeat("k", 100)
	for range 3 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "keyed", Key: []byte(key), Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	expect("group config o --set ottla.share.order=key --set share.delivery.count.limit=10", 0, "altered group o")
	expect("group reset-offsets o --share -t keyed --to-earliest --execute", 0, "")
	expect("consume keyed --share-group o -c 3 --ack release -f %o", 0, "^000$")
	expect("group describe o", 0, `hold back their key .* keyed 0 0 "<b>\\x1bk{56}…" 2 available [3-9] 2 20000 .* holds back 2 later records .*\[key_stuck\]`)
	expect("group describe o --format json", 0, `"key_order": ?\[.*"held_back_records": ?2,`)

	none := []kmsg.TaskIDs{}
	for _, join := range []kmsg.Request{
		&kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "m", SubscribedTopicNames: []string{"t"}},
		&kmsg.StreamsGroupHeartbeatRequest{
			Group: "s", MemberID: "m", ProcessID: new("p"), RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "7", SourceTopics: []string{"t"}}}},
		},
	} {
		if _, err := cl.Broker(1).Request(t.Context(), join); err != nil {
			t.Fatal(err)
		}
	}
	expect("group describe q", 0, "^q share Stable assignor simple coordinator 1 .* m .* t:0 latest events")
	expect("group describe s", 0, "^s streams Stable coordinator 1 .* m p kgo .* 7_0 - - latest events")
	expect("group lag s", 0, "^s streams Stable .* t 0 - 5 - - m ")
	expect("group reset-offsets s -t t --to-earliest", 1, "with 1 member,")
}
