package cli

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/cli"
)

func TestNeedlessFailoverIsUndone(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, nil), startSite(t, nil)
	a.want("topic create orders", succeeds)
	a.want("produce orders < 1\n2\n", succeeds)
	b.want("mirror create m --consistent --from "+a.node.Addr(), succeeds)
	b.await("mirror status m", "Next step: Nothing needs you", succeeds)
	b.want("mirror failover m --execute", "without --consistent", "the source still answer", succeeds)
	b.want("mirror failover m --consistent --execute", "cannot go back to a cut", "exit 1$")

	b.await("mirror status m", "ottla mirror resume m -b "+b.node.Addr()+" Cost: It loses nothing", "both sites are writable", "exit 1$")
	a.want("produce orders < 3\n4\n", succeeds)
	a.want("mirror reverse m --execute --wait 1ms --from "+b.node.Addr(), "Waiting up to 1ms .* remove them: .*give --active-clients.* Obstacles: .*give --active-clients", "ottla mirror resume m", "exit 1$")
	a.want("mirror reverse m --active-clients --from "+b.node.Addr(), "!Waiting", succeeds)
	b.await("cluster health", "Let this cluster follow the source again", "mirror_both_writable", "!ottla copy")
	b.want("/console/mirror?name=m", "ottla mirror resume m")

	b.want("produce orders < probe\n", succeeds)
	b.want("mirror resume m", `it has taken offsets here that the source lacks \(1 in all\)`, "exit 1$")
	b.want("mirror resume m --save-records --dry-run", "records_deleted", "Nothing was changed", succeeds)
	b.want("mirror resume m --save-records --wait 1ms", "Obstacles: .*producers of orders.*give --active-clients", "exit 1$")
	saved := regexp.MustCompile(`_saved\.orders\S+`).FindString(b.want("mirror resume m --save-records --active-clients", succeeds))
	b.await("consume orders -o beginning -e", "^1 2 3 4 exit 0$")
	b.want("consume -o beginning -e "+saved, "^probe exit 0$")
	b.await("mirror status m", "ottla topic delete "+saved, "Next step: Nothing needs you", succeeds)
}

func TestPlannedReversalWaitsForAGroupWithoutCommits(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, smallCoordinators), startSite(t, smallCoordinators)
	a.want("topic create orders", succeeds)
	a.want("topic create local", succeeds)
	b.want("mirror create m --exclude local --from "+a.node.Addr(), succeeds) // such a mirror reports no group without commits
	reverse := "mirror reverse m --from " + b.node.Addr()
	b.await("mirror status m", "Next step: Nothing needs you", succeeds)
	join := func(group, topic string) *kgo.Client {
		consumer, err := kgo.NewClient(kgo.SeedBrokers(a.node.Addr()), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(consumer.Close)
		a.await("group describe "+group, "Stable", topic)
		return consumer
	}
	join("cache", "local")
	a.await(reverse, succeeds)

	consumer := join("billing", "orders")
	a.want(reverse+" --execute --wait 1ms", "Obstacles: .*billing.*give --active-clients", "exit 1$")
	a.want(reverse+" --active-groups", succeeds)
	a.want(reverse+" --active-clients", succeeds)
	consumer.Close()
	a.want(reverse+" --execute", succeeds)
}

func TestStatusNamesUsersThatTheStandbyLacks(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, smallCoordinators), startSite(t, smallCoordinators)
	a.want("topic create orders", succeeds)
	a.want("user set shop --generate", succeeds)
	b.want("mirror create m --from "+a.node.Addr(), succeeds)
	b.await("mirror status m", "Next step: Some users .*shop.* ottla COMMAND -b "+b.node.Addr(), succeeds)
	b.want("mirror status m --format json", `"missing_users": \[ "shop" \]`)
	b.want("group reset-offsets shpo -t orders --to-earliest", "group shpo has no offsets in these partitions")
}

func TestNoticesSayHowToReachEachSite(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, smallCoordinators), startSite(t, smallCoordinators)
	a.want("topic create orders", succeeds)
	b.want("mirror create m --from "+a.node.Addr(), succeeds)
	b.await("mirror failover m", "'ottla config broker.* on this cluster: ottla COMMAND -b "+b.node.Addr())
	a.await("mirror reverse m --from "+b.node.Addr(), "on this cluster: ottla COMMAND -b "+a.node.Addr(), "on "+b.node.Addr()+": ottla COMMAND -b "+b.node.Addr(),
		"for "+b.node.Addr()+": retention", `!\\"`)
}

func TestRecreatedTopicIsSavedBeforeItsNewCopy(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, nil), startSite(t, nil)
	a.want("topic create orders", succeeds)
	a.want("produce orders < old\n", succeeds)
	create := "mirror create m --from " + a.node.Addr()
	b.want(create+" --topic o*,p* --exclude x --group g --quotas --principal User:a=>User:b -c retention.ms=30d -r 1 --rate 1MiB --memory 2MiB --no-schemas", succeeds)
	flags := regexp.MustCompile(`other settings: (.*)\. To change`).FindStringSubmatch(b.want(create, "other settings", "exit 1$"))
	b.want("mirror create m "+flags[1], succeeds)
	b.await("consume orders -o beginning -e", "^old exit 0$")

	a.want("topic delete orders", succeeds)
	a.want("topic create orders", succeeds)
	a.want("produce orders < new\n", succeeds)
	const step = "mirror resume m --topic orders --save-records"
	b.await("mirror status m", step)
	b.want("consume -o beginning -e "+regexp.MustCompile(`_saved\S+`).FindString(b.want(step, "records_deleted", succeeds)), "^old exit 0$")
	b.await("consume orders -o beginning -e", "^new exit 0$")
	b.want(step, "no topics", succeeds)
}

func TestLateRecordsReplaceNoNewerValue(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, nil), startSite(t, nil)
	a.want("topic create orders stock", succeeds)
	a.want("topic create users -c cleanup.policy=compact", succeeds)
	b.want("mirror create m --from "+a.node.Addr(), succeeds)
	b.want("mirror promote m --topic orders,users --execute", succeeds)
	for _, topic := range []string{"orders", "users"} {
		b.want("produce -K: "+topic+" < ann:new\n", succeeds)
		a.want("produce -K: "+topic+" < ann:late\n", succeeds)
	}
	status, shell := b.await("mirror status m", "ottla copy orders", "ottla copy users"), &site{T: t}
	for _, line := range regexp.MustCompile(`(?m)^  ottla (.*)`).FindAllStringSubmatch(status, -1) {
		shell.want(line[1], succeeds)
	}
	b.want("consume orders -o beginning -e", "^new late exit 0$")
	b.want("consume users -o beginning -e", "^new exit 0$")
	b.want("consume _saved.users.unmirrored-late -o beginning -e", "^late exit 0$")
}

func TestPlansNameWhatReturns(t *testing.T) {
	t.Parallel()
	a, b := startSite(t, nil), startSite(t, nil)
	a.want("topic create orders scratch held", succeeds)
	a.want("produce orders < 1\n2\n", succeeds)
	b.want("mirror create m --consistent --from "+a.node.Addr(), succeeds)
	b.await("mirror status m", "Next step: Nothing needs you")

	a.want("topic delete scratch", succeeds)
	a.want("topic create scratch", succeeds)
	a.want("topic trim orders -p 0 --before 1 --execute", succeeds)
	b.await("mirror failover m --consistent", "scratch: the cut lacks it, because it was deleted and created again", "its records return", "begins at offset 0 here and at 1")

	b.want("mirror pause m --topic held", succeeds)
	a.want("produce held < x\n", succeeds)
	a.want("produce orders < 3\n", succeeds)
	b.await("mirror failover m --consistent", "the cut is .* old.* waits for topic held", "_saved.orders")
	b.want("mirror failover m --consistent --execute", succeeds)
	b.want("mirror failover m --consistent --execute", succeeds)
	b.want("topic delete held", succeeds)
	a.want("mirror reverse m --execute --from "+b.node.Addr(), "held: only this cluster has it.* it returns then", succeeds)
	a.await("mirror status m", `_saved.orders\S+ here: 1 record. The other site's topic of this name begins with the same records`, "held: only this cluster has it")
	b.await("mirror reverse m --from "+a.node.Addr(), "held: only the other side has it.* it returns", succeeds)
}

func TestAdviceNamesAProfileWithRights(t *testing.T) {
	t.Parallel()
	set := map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "PLAIN", "super.users": "User:admin",
		"authorizer.class.name": withAuthorizer["authorizer.class.name"], "ottla.http.insecure": "true",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="p" user_monitor="p";`,
	}
	a, b := startSite(t, set), startSite(t, set)
	shell := &site{T: t}
	useProfiles := func(names ...string) {
		text := "profiles:\n"
		for _, name := range names {
			at, user := map[byte]*site{'a': a, 'b': b}[name[0]], name[2:]
			text += fmt.Sprintf("  %s: {bootstrap.servers: %q, security.protocol: SASL_PLAINTEXT, sasl.mechanism: PLAIN, sasl.username: %s, sasl.password: p}\n", name, at.node.Addr(), user)
		}
		shell.env = []string{cli.ConfigEnv + "=" + shell.file("profiles.yaml", text)}
	}
	useProfiles("a0monitor", "a1admin", "b0monitor", "b1admin")
	shell.want("acl allow monitor --operation describe --cluster --topic * --profile b1admin", succeeds)
	shell.want("topic create orders --profile a1admin", succeeds)
	shell.want("mirror create m --profile b1admin --from-profile a1admin", succeeds)
	const status = "mirror status m --profile b0monitor"
	shell.await(status, "ottla mirror reverse m .*--profile a1admin .*--from-profile b1admin")
	useProfiles("a0monitor", "b0monitor", "b1admin")
	shell.await(status, "ottla mirror reverse m .*--profile ADMIN-PROFILE .*--from-profile b1admin", "Replace ADMIN-PROFILE")
}
