//go:build unix

package year

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/xsync"
)

// team arrives on one day, works on that day, and is removed some days later. No name returns.
type team struct {
	*world
	number int
	// name is that of its user, its topic and its subject, and begins those of its groups and ids.
	name string
}

// teamDays is how long a team's topic, user and schemas exist. The standby has the topic a day longer.
const teamDays = 3

func (w *world) team(number int) team { return team{w, number, fmt.Sprintf("team%04d", number)} }

func (t team) arrive() {
	configs := []string{"cleanup.policy=delete", "cleanup.policy=compact", "remote.storage.enable=true --config segment.ms=" + milliseconds(hour)}
	t.main.ottla("topic create %s --config %s", t.name, configs[t.number%len(configs)])
	t.main.ottla("user set %s --password-file password", t.name)
	t.main.ottla("acl allow %s --operation all --topic %[1]s --topic %[2]s --group %[1]s*", t.name, events)
	t.main.ottla("quota set --user %s consumer_byte_rate=100000000", t.name)
	t.main.ottla("group config %s.share --set share.auto.offset.reset=earliest", t.name)
	schema := fmt.Sprintf(`{"schema": "{\"type\": \"record\", \"name\": \"%s\", \"fields\": []}"}`, t.name)
	t.request(t.main.machines[0], http.MethodPost, "/subjects/"+t.name+"/versions", schema)
}

// leave removes what does not expire. The other groups, and all ids, are left to the cluster.
func (t team) leave() {
	t.main.ottla("group delete %s.share", t.name)
	t.main.ottla("topic delete %s", t.name)
	t.main.ottla("quota delete --user %s consumer_byte_rate", t.name)
	t.main.ottla("acl delete %s", t.name)
	t.main.ottla("user delete %s", t.name)
	t.request(t.main.machines[0], http.MethodDelete, "/subjects/"+t.name, "")
	t.request(t.main.machines[0], http.MethodDelete, "/subjects/"+t.name+"?permanent=true", "")
}

// leaveStandby is the operator's part, because a mirror deletes no topic and no group.
func (t team) leaveStandby() {
	t.standby.ottla("group delete %s.share --if-exists", t.name)
	t.standby.ottla("topic delete %s", t.name)
}

func (t team) work() {
	// Only one client logs in as the team's user, because SCRAM would take much of the test's CPU time.
	login := kgo.SASL(scram.Auth{User: t.name, Pass: password}.AsSha512Mechanism())
	t.run("classic", consume, login, kgo.ConsumerGroup(t.name+".classic"), kgo.ConsumeTopics(events), kgo.DisableAutoCommit())
	t.run("txn", t.transact, kgo.TransactionalID(t.name+".txn"), kgo.TransactionTimeout(10*time.Second))
	t.run("consumer", consume, kgo.ConsumerGroup(t.name+".consumer"), kgo.ConsumeTopics(t.name, events), kgo.DisableAutoCommit(), kgo.ServerSideBalancer())
	t.run("share", share, kgo.ShareGroup(t.name+".share"), kgo.ConsumeTopics(t.name))
	t.run("streams", t.runStreams)
	t.run("simple", func(ctx context.Context, cl *kgo.Client) error { return commit(ctx, cl, t.name+".simple") })
	for i := range 3 { // they write to node 1, where no restart ends their series
		t.run(fmt.Sprint("producer", i), func(ctx context.Context, cl *kgo.Client) error {
			return cl.ProduceSync(ctx, &kgo.Record{Topic: events, Value: []byte(t.name)}).FirstErr()
		}, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
}

// run gives a step a new client with a client id of its own, until the step succeeds.
func (t team) run(role string, step func(context.Context, *kgo.Client) error, opts ...kgo.Opt) {
	t.Helper()
	t.eventually(t.name+"."+role, func(ctx context.Context) error {
		cl := t.main.connect(append(opts, kgo.ClientID(t.name+"."+role))...)
		defer cl.Close()
		return step(ctx, cl)
	})
}

// transact commits a transaction, aborts one, and leaves one to its timeout.
func (t team) transact(ctx context.Context, cl *kgo.Client) error {
	write := func() error {
		return errors.Join(cl.BeginTransaction(), cl.ProduceSync(ctx,
			&kgo.Record{Topic: t.name, Key: []byte("key"), Value: []byte("value")}, &kgo.Record{Topic: events, Value: []byte(t.name)}).FirstErr())
	}
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		if err := errors.Join(write(), cl.EndTransaction(ctx, end)); err != nil {
			return err
		}
		xsync.Sleep(ctx, 2*hour) // for a roll of a tiered topic
	}
	return write()
}

func consume(ctx context.Context, cl *kgo.Client) error {
	fetches := cl.PollFetches(ctx)
	return errors.Join(fetches.Err(), commitFetched(ctx, cl, fetches))
}

// commitFetched sends the commit itself. Those of franz-go wait for a mutex during a rebalance,
// and virtual time stands still while a goroutine does that.
func commitFetched(ctx context.Context, cl *kgo.Client, fetches kgo.Fetches) (err error) {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = cl.OptValue(kgo.ConsumerGroup).(string)
	request.MemberID, request.Generation = cl.GroupMetadata()
	fetches.EachTopic(func(t kgo.FetchTopic) {
		topic := kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		t.EachPartition(func(p kgo.FetchPartition) {
			if n := len(p.Records); n > 0 {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: p.Records[n-1].Offset + 1, LeaderEpoch: -1})
			}
		})
		request.Topics = append(request.Topics, topic)
	})
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

func share(ctx context.Context, cl *kgo.Client) error {
	if err := cl.PollFetches(ctx).Err(); err != nil {
		return err
	}
	cl.MarkAcks(kgo.AckAccept)
	return cl.FlushAcks(ctx)
}

func commit(ctx context.Context, cl *kgo.Client, group string) error {
	var offsets kadm.Offsets
	offsets.AddOffset(events, 0, 1, -1)
	return kadm.NewClient(cl).CommitAllOffsets(ctx, group, offsets)
}

// runStreams joins a streams group. The member does not leave, so its session expires.
func (t team) runStreams(ctx context.Context, cl *kgo.Client) error {
	group, none := t.name+".streams", []kmsg.TaskIDs{}
	if err := commit(ctx, cl, group); err != nil {
		return err
	}
	coordinator := kadm.NewClient(cl).FindGroupCoordinators(ctx, group)[group]
	if coordinator.Err != nil {
		return coordinator.Err
	}
	response, err := (&kmsg.StreamsGroupHeartbeatRequest{
		Group: group, MemberID: t.name, ProcessID: &t.name, RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{events}}},
		},
	}).RequestWith(ctx, cl.Broker(int(coordinator.NodeID)))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}
