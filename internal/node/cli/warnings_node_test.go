package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/redrive"
)

// warns wants exactly these warnings of a command, each as "code topic group records", and all on standard error too.
func (s *site) warns(line string, want ...string) {
	s.Helper()
	line, input, _ := strings.Cut(line, " < ")
	errs, object, _ := strings.Cut(s.ask(line+" --format json < "+input), "{\n")
	var result struct {
		Warnings client.Warnings `json:"plan_warnings"`
	}
	if err := json.NewDecoder(strings.NewReader("{" + object)).Decode(&result); err != nil || result.Warnings == nil {
		s.Errorf("%s: no plan_warnings (%v) in %s{%s", line, err, errs, object)
	}
	var got []string
	for _, w := range result.Warnings {
		text := strings.Join(strings.Fields(fmt.Sprintln(w.Code, w.Topic, w.Group, w.Subject, w.Records)), " ")
		if w.Unknown {
			text += " unknown"
		}
		got = append(got, text)
		if !strings.Contains(errs, w.String()) || strings.Contains(w.Message, "%!") {
			s.Errorf("%s: %s is printed as %s", line, w, errs)
		}
		if command := strings.Fields(line)[0]; !strings.Contains(warningCommands[w.Code], command) {
			s.Errorf("warningCommands lacks %s for %s", command, w.Code)
		}
	}
	if strings.Join(got, "; ") != strings.Join(want, "; ") {
		s.Errorf("%s: got %q, want %q\n%s", line, got, want, errs)
	}
}

// siteWithRecords has three records in the topic full, and none in empty.
func siteWithRecords(t *testing.T, more map[string]string) *site {
	t.Parallel()
	set := map[string]string{"transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1"}
	maps.Copy(set, more)
	s := startSite(t, set)
	s.want("topic create full empty", succeeds)
	s.warns("produce full < a\nb\nc\n")
	return s
}

func TestWarningsOfTopics(t *testing.T) {
	s := siteWithRecords(t, nil)
	s.warns("topic trim full empty --before 2", "records_deleted full 2")
	s.warns("topic trim full --before 0")
	s.want("topic create table -c cleanup.policy=compact", succeeds)
	s.warns("produce table -k key < a\n")
	s.warns("topic trim table --before end") // the broker refuses it
	s.warns("topic add-partitions empty 2")
	s.warns("topic add-partitions full +1", "keys_repartitioned full 0")
	s.warns("apply -f - < topics: [{name: full, partitions: 3}, {name: empty, partitions: 3}]", "keys_repartitioned full 0")
	s.warns("topic config full empty --set cleanup.policy=compact --dry-run", "records_compacted full 3")
	s.warns("topic config full --set cleanup.policy=compact --set segment.bytes=1")
	s.warns("topic config full --set unclean.leader.election.enable=true") // it has one replica
	s.warns("topic config full --set ottla.durability=page-cache", "durability_lowered full 0")
	s.warns("topic config full --delete ottla.durability")
	s.want("config broker --set ottla.clock.confirm=1 --dry-run", "records_deleted. with ottla.clock.confirm")
	s.want("topic delete full --dry-run --format yaml", "plan_warnings: - code: records_deleted topic: full")
	s.want("topic delete fulll --dry-run", "did you mean full[?]")
	s.warns("topic delete full empty missing --if-exists", "records_deleted full 3")
}

func TestWarningsOfDelays(t *testing.T) {
	s := siteWithRecords(t, nil)
	s.want("topic create later -c ottla.delay.target=empty", succeeds)
	s.warns("topic delete later --dry-run")
	s.want("produce later -H ottla-delay-ms=3600000 < a\nb\n", succeeds)
	s.await("delay describe later", "later empty 0 2 ")
	s.warns("topic trim later --before 1", "records_deleted later 1", "pending_records_deleted later 1")
	s.warns("topic delete later --dry-run", "records_deleted later 2", "pending_records_deleted later 2")
	s.warns("topic delete empty --dry-run", "pending_records_blocked later 2", "topic_rule_broken later 0")
	s.warns("apply -f - --prune < topics: [{name: full}, {name: later, configs: {ottla.delay.target: empty}}]", "pending_records_blocked later 2", "topic_rule_broken later 0")
	s.warns("delay skip later -p 0 --offset 1", "pending_records_deleted later 1")
	s.warns("topic config later --set ottla.delay.target=full", "pending_records_redirected later 2")
	s.await("topic trim full --before end", "later still has 2 pending records")
}

func TestWarningsOfTopicRules(t *testing.T) {
	s := siteWithRecords(t, nil)
	const broken = "topic_rule_broken later 0"
	s.warns("topic create later -c ottla.delay.target=empty -p 2") // it is refused
	s.warns("topic create later -c ottla.delay.target=late", broken)
	s.await("delay describe later", "later late")
	s.warns("topic create late --dry-run")
	s.warns("topic create late -c ottla.delay.target=full") // it is refused
	s.warns("topic create late -p 2", broken)
	s.await("cluster health", "keys arrive in the wrong partitions", "topic_rule_broken")
	s.warns("topic config later --set ottla.delay.target=empty")
	s.await("cluster health", "!topic_rule_broken")
	s.warns("topic config later --set ottla.delay.target=late --dry-run", broken)
	s.warns("topic add-partitions empty 2", broken)
	s.warns("topic create dlq.q -c errors.deadletterqueue.group.enable=true")
	s.await("config broker --set log.cleanup.policy=compact --dry-run", "The dead-letter topic dlq.q is compacted")
}

func TestWarningsOfGroups(t *testing.T) {
	s := siteWithRecords(t, nil)
	s.warns("group reset-offsets g -t full -t empty --to-offset 2 --execute", "records_skipped full g 2")
	s.warns("group reset-offsets g --all-topics --to-current")
	s.warns("group reset-offsets g --all-topics --to-earliest", "records_repeated full g 2")
	s.warns("group delete-offsets g -t full --dry-run", "offsets_deleted full g 3")
	s.warns("group delete-offsets g -t empty")
	s.warns("group delete g missing --if-exists", "offsets_deleted full g 3")

	s.warns("group reset-offsets q --share -t full --to-earliest --execute")
	s.warns("group reset-offsets q -t full --to-current")
	s.want("topic create dlq.q -c errors.deadletterqueue.group.enable=true", succeeds)
	s.warns("group config q --set share.isolation.level=read_committed --set errors.deadletterqueue.topic.name=dlq.q")
	s.await("group config q", "read_committed")
	s.warns("topic delete dlq.q --dry-run", "dead_letters_blocked dlq.q q 0")
	s.warns("topic config dlq.q --delete errors.deadletterqueue.group.enable --dry-run", "dead_letters_blocked dlq.q q 0")
	s.warns("group config q --set errors.deadletterqueue.topic.name=dlq.typo --dry-run", "dead_letters_blocked dlq.typo q 0")
	s.warns("group config q --delete share.isolation.level --delete errors.deadletterqueue.topic.name", "aborted_records_exposed q 0", "dead_letters_disabled q 0")
	s.warns("group config q --set share.delivery.count.limit=6 --dry-run")
	s.warns("group config q --set share.delivery.count.limit=2", "records_skipped full q 0 unknown")
	s.warns("group config q --set ottla.share.record.ttl.ms=1d")
	s.warns("group config q --set ottla.share.record.ttl.ms=1", "records_skipped full q 3")
}

func TestWarningsOfARedrive(t *testing.T) {
	s := siteWithRecords(t, nil)
	const command = "group redrive q --dead-letter-topic empty"
	s.want(fmt.Sprintf("produce empty -H %s=full -H %s=0 -H %s=0 -H %s=q < a", redrive.LetterTopic, redrive.LetterPartition, redrive.LetterOffset, redrive.LetterGroup), succeeds)
	s.warns(command+" --from beginning", "records_repeated full q 1 unknown")
	s.want("group config q --set share.isolation.level=read_committed", succeeds)
	s.await("group config q", "read_committed")
	s.warns(command + " --from beginning")
	s.want(command+" --from @1700000000000000", "The time .*2023-11-14", "1 to copy")
	s.warns(command+" --from end", "dead_letters_skipped empty q 0")
	s.want("group reset-offsets other -t full --to-latest --execute", succeeds)
	s.warns(command+" --execute", "records_repeated full other 1")
	s.await(command, "0 to copy", "!records_repeated")
	s.await("group delete "+redrive.ProgressGroup("q"), succeeds)
	s.warns(command+" --from beginning", "records_repeated full q 1 unknown", "records_repeated full other 1")
}

func TestWarningsOfACLs(t *testing.T) {
	s := siteWithRecords(t, withAuthorizer)
	s.want("acl allow ann --operation read --topic *", succeeds)
	s.warns("copy full empty --dry-run")
	s.want("acl deny ann bob --operation read --topic fu*", succeeds)
	s.await("acl list", "bob")
	s.warns("copy full empty --dry-run", "records_exposed full 0")
	s.warns("topic create later -c ottla.delay.target=full")
	s.warns("topic config later --set ottla.delay.target=empty --dry-run", "records_exposed full 0")
	s.want("consume empty -e", "^exit 0")
	s.warns("acl delete bob --dry-run") // nothing allows him
	s.warns("acl delete ann --dry-run") // her permission goes too
	s.warns("apply -f - --prune < acls: [{principal: ann, topic: '*', allow: [read]}]", "records_exposed full 0")
	s.warns("acl delete ann --permission deny", "records_exposed full 0")
}

func TestWarningsOfAnOpenCluster(t *testing.T) {
	set := maps.Clone(withAuthorizer)
	set["allow.everyone.if.no.acl.found"] = "true"
	s := siteWithRecords(t, set)
	s.want("acl allow ann --operation write --topic full", succeeds)
	s.await("acl list", "ann")
	s.warns("acl delete ann", "records_exposed full 0")
}

func TestWarningsOfSchemasAndTransactions(t *testing.T) {
	s := siteWithRecords(t, nil)
	for _, subject := range []string{"a", "b"} {
		s.await("schema create "+subject+` < "int"`, succeeds)
		s.want("schema delete "+subject, "!warning", succeeds)
	}
	s.warns("schema delete a --permanent") // b has the same id
	s.warns("schema delete b --permanent", "schema_deleted b 0 unknown")

	producer, err := kgo.NewClient(kgo.SeedBrokers(s.node.Addr()), kgo.TransactionalID("shop"))
	s.check(err)
	defer producer.Close()
	s.check(producer.BeginTransaction())
	s.check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "full"}).FirstErr())
	s.warns("txn abort shop --dry-run", "transaction_aborted full 0")
	s.warns("txn abort shop", "transaction_aborted full 0")
}

func TestWarningsOfMirrors(t *testing.T) {
	from, to := siteWithRecords(t, nil), startSite(t, nil)
	from.want("group reset-offsets q --share -t full --to-earliest --execute", succeeds)
	to.want("mirror create m --topic full --from "+from.node.Addr(), succeeds)
	to.await("consume full -e", "a b c")
	to.await("group lag q", "full")
	to.warns("mirror promote m")
	to.want("consume full --share-group q -c 1", succeeds)
	to.warns("mirror promote m --local-offsets", "offsets_outdated q 0")
	to.warns("mirror failover m --execute", "records_lost full 0 unknown", "offsets_outdated full 0 unknown")
	to.warns("mirror failover m")
	from.want("produce full < late", succeeds)
	from.warns("mirror reverse m --from "+to.node.Addr(), "records_deleted full 1")
}
