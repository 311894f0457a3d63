package cli

import (
	"regexp"
	"strings"
	"testing"

	"ottla/ottlatest"
)

// expecter returns a function that runs "INPUT | COMMAND" on a new node. A semicolon in INPUT ends a line.
func expecter(t *testing.T) func(command string, exit int, pattern string) {
	node := ottlatest.Start(t, ottlatest.With(map[string]string{
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
		"group.share.assignment.interval.ms": "0", "ottla.http.listener": "127.0.0.1:0", "ottla.durability": "page-cache",
	}))
	return func(command string, exit int, pattern string) {
		t.Helper()
		s := Streams{Env: []string{BootstrapEnv + "=" + node.Addr(), RegistryEnv + "=http://" + node.HTTPAddr()}}
		if in, rest, piped := strings.Cut(command, " | "); piped {
			s.In, command = strings.NewReader(strings.ReplaceAll(in, ";", "\n")), rest
		}
		code, out, errs := run(t, s, strings.Fields(command)...)
		if got := strings.Join(strings.Fields(out+errs), " "); code != exit || !regexp.MustCompile(pattern).MatchString(got) {
			t.Fatalf("%s: exit %d, %q; want %d, %s", command, code, got, exit, pattern)
		}
	}
}

func TestGet(t *testing.T) {
	t.Parallel()
	expect := expecter(t)
	expect("topic create users keyed -p 3", 0, "")
	expect("ann:1;bob:2;ann:3;bob: | produce users -K : -Z -p 1", 0, "")
	expect("get users ann", 0, "^3$")
	expect("get users 616e6e --key-format hex -f %p@%o:%k", 0, "^1@2:ann$")
	expect("get users ann -J", 0, `"key":"ann","payload":"3"}$`)
	expect("get users ann --format json", 0, `"payload":"3","others":\[\],"open_transaction":false}$`)
	expect("get users bob", 3, "tombstone at offset 3 of partition 1")
	expect("get users eve --format json", 3, `"error".*no committed record in topic users`)
	expect("get users ann -p 0,2", 3, "in partition 0,2 of topic users")
	expect("get usres ann", 1, "could not search.*did you mean users")
	expect("get users ann -p 3", 2, "no partition 3")
	expect("get users ann -p 1 --partitioner java", 2, "not both")
	expect("get users ann --partitioner rust", 2, "not one of java, librdkafka, sarama")
	expect("get users xy --key-format hex", 2, "not hex")

	const key = `{"type":"record","name":"K","fields":[{"name":"id","type":"long"}`
	expect(key+"]} | schema create keyed-key", 0, "")
	expect(`{"id":7}=old;{"id":8}=other | produce keyed -K = --key-schema latest -p 0`, 0, "")
	expect(key+`,{"name":"zone","type":"int","default":0}]} | schema create keyed-key`, 0, "")
	expect(`get keyed {"id":7} -K =`, 0, `^{"id":7}=old$`)
	expect(`{"id":7}=new;{"id":7,"zone":1}=other | produce keyed -K = --key-schema latest -p 0`, 0, "")
	expect(`get keyed {"id":7}`, 0, "^new$")
	expect(`get keyed {"zone":1,"id":7}`, 0, "^other$")
	expect(`get keyed {"id":9}`, 3, "not found")
	expect(`get keyed {"id":7} --registry http://`+nobody, 1, "could not search.*--raw")
	expect(`get keyed {"id":7} --raw`, 3, "not found")
}

func TestErasureReachesEachPartition(t *testing.T) {
	t.Parallel()
	expect := expecter(t)
	expect("topic create users -p 6 -c cleanup.policy=compact -c max.compaction.lag.ms=86400000", 0, "")
	expect("old | produce users -k ann --partitioner librdkafka", 0, "")
	expect("get users ann -f %p", 0, "^3$")
	expect("; | produce users -k ann -Z -q", 1, "went to partition 2, but partition 3 still has a value.* ottla topic erase-key users ann --execute$")
	expect("get users ann", 0, "^old .*partition 2 has a tombstone for this key.*does not delete the value in partition 3")
	expect("get users ann --partitioner java", 3, "only partition 2 of topic users was searched")
	expect("new | produce users -k ann -p 0", 0, "")
	expect("topic erase-key users ann", 0, "missing.*Nothing was written")
	expect("get users ann", 0, "^new")
	expect("topic erase-key users ann --execute --format json", 0, `"tombstones": 2, "dry_run": false`)
	expect("get users ann", 3, "the key was deleted")
	expect("topic erase-key users ann --execute --format json", 0, `"tombstones": 0`)
	expect("topic erase-key users nan --execute", 3, "no record in topic users has this key")

	expect("bob:1;bob: | produce users -K : -Z -q", 0, "^$")
	expect("1 | produce users -k bob -p 0 --partitioner sarama", 2, "not both")
	expect("1 | produce users -k bob --partitioner rust", 2, "not one of java")
	expect("topic create events -p 6", 0, "")
	expect("old | produce events -k ann --partitioner librdkafka", 0, "")
	expect("topic create wider -p 7", 0, "")
	expect("copy events wider --partitioner librdkafka", 0, "")
	expect("get wider ann --partitioner librdkafka", 0, "^old$")
	expect("; | produce events -k ann -Z -q", 0, "^$")
	expect("topic erase-key events ann --execute", 1, "not compacted")

	// Each version of a schema gives the key other bytes, which compaction takes for another key.
	const key = `{"type":"record","name":"K","fields":[{"name":"id","type":"long"}`
	expect("topic create keyed -p 1 -c cleanup.policy=compact", 0, "")
	for _, more := range []string{"]}", `,{"name":"zone","type":"int","default":0}]}`} {
		expect(key+more+" | schema create keyed-key", 0, "")
		expect(`{"id":7}=a;{"id":8}=b | produce keyed -K = --key-schema latest`, 0, "")
	}
	expect(`topic erase-key keyed {"id":7} --execute`, 0, "0 0 written 0 2 written .*no max.compaction.lag.ms")
	expect(`get keyed {"id":8}`, 0, "^b$")
}

func TestRedrive(t *testing.T) {
	t.Parallel()
	expect := expecter(t)
	expect("topic create jobs -p 1", 0, "")
	expect("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true", 0, "")
	expect("ann:a;bob:b | produce jobs -K : -H own=1", 0, "")
	expect("group reset-offsets audit -t jobs --to-latest --execute", 0, "")
	expect("group reset-offsets workers --share -t jobs --to-earliest --execute", 0, "")
	expect("group redrive workers", 1, "has no dead-letter topic")
	expect("group config workers --set errors.deadletterqueue.topic.name=dlq.jobs", 0, "")
	expect("consume jobs --share-group workers -c 2 --ack reject", 0, "^a b$")
	expect("consume dlq.jobs -c 2 -f %o", 0, "^01$")

	expect("group redrive wrokers --execute", 1, "did you mean workers")
	expect("group redrive workers --to jbos --execute", 1, "did you mean jobs")
	expect("group redrive workers --to dlq.jobs --execute", 2, "the dead-letter topic itself")
	expect("group redrive workers --to __consumer_offsets --execute", 2, "internal topic")
	expect("group redrive workers --letter= --execute", 2, "--letter is empty")
	expect("group redrive workers --letter 1 --execute", 2, "not PARTITION:OFFSET")
	expect("group redrive workers --from 5 --execute", 2, "beginning, end or @TIME")
	expect("group redrive workers", 0, "2 to copy .* jobs jobs 2 audit .* 2 Offset rejected by client. .*share.isolation.level.* Add --execute")
	expect("group describe ottla-redrive-workers", 1, "GROUP_ID_NOT_FOUND")
	expect("group redrive workers --letter 0:1 --execute", 0, " 1 copied")
	expect("group redrive workers --to jobs --execute --format json", 0, `"letters": 1, "done_earlier": 1,`)
	expect("group redrive workers --execute", 0, " 0 copied$")
	expect("consume jobs --share-group workers -c 2 -f %k:%s:%h,", 0, "^bob:b:own=1,ann:a:own=1,$")
	expect("group delete ottla-redrive-workers", 0, "")
	expect("group redrive workers", 0, "2 to copy.*--execute will stop.*--from")
	expect("group redrive workers --execute", 1, "expired, or it was deleted.*--from")
}
