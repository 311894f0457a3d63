package txn

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// olderClient is the producer of the id x, before transaction version 2.
type olderClient struct{ *harness }

// openInA is its first transaction, as partition 0 of topic a has it.
var openInA = suspect{topicPartition: topicPartition{"a", 0}, Producer: Producer{7, 3}}

// olderClientAfter takes the steps that the producer and its coordinator have made.
func olderClientAfter(t *testing.T, steps ...string) olderClient {
	cfg := &config.Broker{}
	cfg.Transactions.ExpirationCheck = time.Hour
	c := olderClient{newHarness(t, cfg)}
	c.act = func(markers) {}
	c.seed("x", openInA.Producer)
	for _, step := range steps {
		c.at.Wall++
		switch step {
		case "commit", "abort":
			c.end(step == "commit")
		case "markers":
			c.carryOut(c.machine.marked(c.at, "x"))
		case "compaction":
			c.log = c.log[len(c.log)-1:]
		case "older release": // it copies the fields that it does not know
			var value kmsg.TxnMetadataValue
			c.must(value.ReadFrom(c.log[len(c.log)-1].Value))
			value.LastUpdateTimestamp = c.at.Wall
			c.log = append(c.log, coordinator.Record{Key: encodeKey("x"), Value: value.AppendTo(nil)})
		default:
			c.submit("x", &Add{ID: "x", Producer: openInA.Producer, Partitions: Partitions{}.Append(step, 0)}, func(*result) {})
		}
		c.load(len(c.log))
	}
	return c
}

func (c olderClient) end(commit bool) (code protocol.Code) {
	c.submit("x", &End{ID: "x", Producer: openInA.Producer, Commit: commit}, func(r *result) { code = r.code })
	c.commit(len(c.log))
	return code
}

func (c olderClient) inquire() (answer *result) {
	q := &inquiry{proof: true, exact: true, suspects: []suspect{openInA}}
	c.carryOut(c.machine.inquire(c.at, c.caller(func(r *result) { answer = r }), q, map[int64][]int{openInA.ID: {0}}))
	c.commit(len(c.log))
	return answer
}

func TestUncleanLeaderAsksForAnOlderClient(t *testing.T) {
	for _, row := range []struct {
		steps   []string
		verdict verdict
		commit  protocol.Code
	}{
		{[]string{"a"}, askAgain, protocol.ProducerFenced},
		{[]string{"a", "compaction"}, askAgain, protocol.ProducerFenced},
		{[]string{"a", "commit"}, lostCommit, protocol.None},
		{[]string{"a", "commit", "markers", "a"}, askAgain, protocol.ProducerFenced},
		{[]string{"a", "commit", "markers", "b"}, lostCommit, protocol.None},
		{[]string{"a", "abort"}, unknown, protocol.InvalidTxnState},
		{[]string{"a", "abort", "markers", "b"}, unknown, protocol.None},
		{[]string{"a", "abort", "markers", "a"}, unknown, protocol.ProducerFenced},
		{[]string{"a", "abort", "markers", "b", "commit", "markers", "a"}, unknown, protocol.ProducerFenced},
		{[]string{"a", "older release"}, unknown, protocol.ProducerFenced},
	} {
		c := olderClientAfter(t, row.steps...)
		if v, code := c.inquire().verdicts[0], c.end(true); v != row.verdict || code != row.commit {
			t.Errorf("after %v the verdict is %d, and the commit gets %v", row.steps, v, code)
		}
	}
}

// Only the inquiry with a proof aborts, and only what includes the partition.
func TestUncleanLeaderAsksForAllTransactionsOfItsPartition(t *testing.T) {
	for _, row := range []struct {
		steps    []string
		proof    bool
		included bool
		commit   protocol.Code
	}{
		{[]string{"a"}, false, true, protocol.None},
		{[]string{"b", "a"}, true, true, protocol.ProducerFenced},
		{[]string{"b"}, true, false, protocol.None},
		{[]string{"a", "commit"}, true, false, protocol.None},
	} {
		c, x := olderClientAfter(t, row.steps...), suspect{topicPartition: openInA.topicPartition, Producer: anyProducer}
		var answer *result
		q := &inquiry{proof: row.proof, exact: true, suspects: []suspect{x}}
		c.carryOut(c.machine.inquire(c.at, c.caller(func(r *result) { answer = r }), q, map[int64][]int{x.ID: {0}}))
		c.commit(len(c.log))
		if got, code := answer.verdicts[0] == included, c.end(true); got != row.included || code != row.commit {
			t.Errorf("%+v: included %t, and the commit gets %v", row, got, code)
		}
	}
}

func TestCommitWaitsForTheLeader(t *testing.T) {
	for _, row := range []struct {
		before     string
		leader     int32
		recovering int8
		want       protocol.Code
	}{
		{"commit", metadata.NoLeader, 0, protocol.None},
		{"commit", 1, 1, protocol.ConcurrentTransactions},
		{"abort", 1, 0, protocol.None},
		{"abort", metadata.NoLeader, 0, protocol.ConcurrentTransactions},
		{"abort", 1, 1, protocol.ConcurrentTransactions},
	} {
		c, id := olderClientAfter(t, "a", row.before, "markers", "a"), metadata.UUID{9}
		img, _, err := c.at.Image.Apply([]metadata.Message{
			&metadata.TopicRecord{Name: "a", TopicID: id},
			&metadata.PartitionRecord{TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: row.leader, LeaderRecoveryState: row.recovering},
		}, 5, 1)
		c.must(err)
		c.at.Image = img
		if got := c.end(true); got != row.want {
			t.Errorf("%+v: %v", row, got)
		}
	}
}

func TestCoordinatorThatIsBehindCompletesACommitOfVersion2(t *testing.T) {
	c := olderClientAfter(t, "a")
	c.submit("x", &End{ID: "x", Producer: openInA.Producer, Commit: true, V2: true}, func(*result) {})
	m := c.machine
	m.fencing = true
	if actions := m.Loaded(c.at).Actions; len(actions) != 1 || !actions[0].(markers).commits() {
		t.Fatalf("the actions are %+v", actions)
	}
	c.pass(time.Second)
	if !m.fencing || c.inquire().verdicts[0] != lostCommit {
		t.Fatal("the fencing did not wait for the commit")
	}
	c.carryOut(m.marked(c.at, "x"))
	if code := c.inquire().code; code != stillFencing {
		t.Errorf("an outdated state answers with %v", code)
	}
	c.pass(time.Second)
	if s := m.ids.find("x"); m.fencing || s.State != completeCommit || s.ProducerEpoch <= lastEpoch {
		t.Errorf("fencing %t, state %+v", m.fencing, s.state)
	}
}
