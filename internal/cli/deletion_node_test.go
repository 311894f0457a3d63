package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ottla/ottlatest"
)

// recordsOfAge returns input for produce -J with 1 KiB in each record.
func recordsOfAge(count, days int) string {
	at := time.Now().AddDate(0, 0, -days).UnixMilli()
	return strings.Repeat(fmt.Sprintf(`{"key":"k","payload":%q,"ts":%d}`+"\n", strings.Repeat("v", 1023), at), count)
}

func TestCommandsSayWhatTheyDelete(t *testing.T) {
	t.Parallel()
	c := ottlatest.Start(t, ottlatest.With(map[string]string{"log.retention.hours": "480", "log.initial.task.delay.ms": "3600000"}))
	a := applying{T: t, flags: " -b " + c.Addr()}
	a.step(execute, `
cluster: {configs: {log.retention.ms: 40 days}}
topics:
- {name: own, configs: {retention.ms: unlimited}}
- {name: inherits}
- {name: table, configs: {cleanup.policy: compact, retention.ms: 1 day}}
- {name: short, configs: {retention.ms: 7 days}}
- {name: small, configs: {retention.ms: unlimited, retention.bytes: 10 KiB}}
- {name: stamped, configs: {retention.ms: 7 days, message.timestamp.type: LogAppendTime}}`, 0, "")
	records := recordsOfAge(30, 30) + recordsOfAge(20, 10) + recordsOfAge(10, 0)
	a.step("produce own -J -q -z none", recordsOfAge(5, 50)+records, 0, "^$")
	a.step("produce inherits -J -q", records, 0, "^$")
	a.step("produce table -J -q", records, 0, "^$")

	const silent = `^would alter \w+ ?\w*$`
	for command, want := range map[string]string{
		"topic config own --set retention.ms=15d":              `own will lose about 35 records \(3\d.\d KiB\): .* of 15 days .each goes once its whole segment is that old.$`,
		"topic config own --set retention.ms=60d":              silent,
		"topic config own --set retention.ms=1d --format json": `"records": 55`,
		"topic config own --delete retention.ms":               "about 5 records .* 40 days",
		"topic config own --set retention.bytes=11KiB":         "about 55 records .* retention.bytes",
		"topic config own --set cleanup.policy=compact":        "up to 65 records .* compaction",
		"topic config table --set retention.ms=1":              silent,
		"topic config table --delete cleanup.policy":           "about 50 records",
		"config broker --set log.retention.ms=1d":              "^[^:]*: warning: .records_deleted. inherits will lose about 50 [^,]*$",
		"config broker 1 --set log.retention.ms=15d":           "inherits will lose about 30",
		"config broker --delete log.retention.ms":              "inherits will lose about 30 .* 20 days",
		"config broker --set log.retention.ms=50d":             silent,

		"config broker --set ottla.clock.confirm=1798000000000": "^would alter broker defaults .* takes seconds",
		"config broker --set log.retention.seconds=2592000":     "is not a broker config",
	} {
		a.step(command+" --dry-run", "", 0, want)
	}
	a.step("topic config own --set retention.ms=1 --set segment.bytes=1", "", 1, "^ottla: topic own: INVALID")

	const plan = "apply -f - "
	const shorter = "cluster: {configs: {log.retention.ms: 1 day}}\n"
	a.step(plan, shorter, 0, "may delete records inherits will lose about 50 records")
	a.step(plan, shorter+"topics: [{name: inherits, configs: {retention.ms: unlimited}}]", 0, "^update topic .* may delete records Nothing")
	a.step(plan+"--prune", shorter+"topics: [{name: own}]", 0, "own will lose about 55 .* inherits will lose about 60 [^:]*: this deletes the topic")

	a.step("copy own short -q", "", 0, `short will lose about 55 records \(55.0 KiB\): .* 7 days`)
	a.step("copy own small -q", "", 0, "small will lose about 55 records .* retention.bytes")
	a.step("copy own stamped -q", "", 0, "^$")
	a.step("produce short -J -q", records, 0, "short will lose records that are being written now.* short will lose about 50 records")

	a.step(execute, "cluster: {configs: {ottla.retention.paused: true}}", 0, "")
	a.step("topic config own --set retention.ms=1d --dry-run", "", 0, "own will lose .* when ottla.retention.paused ends")
	a.step("config broker --delete ottla.retention.paused", "", 0, "^altered .* short will lose about 55")
}

func TestDeletionWithFewRights(t *testing.T) {
	a := securedCluster(t)
	a.step(execute, `
topics: [{name: a, configs: {retention.ms: unlimited}}, {name: b}]
users: [{name: ann, passwordEnv: OTHER}]
acls: [{principal: ann, topic: a, allow: [all]}, {principal: ann, topic: b, allow: [write]}]`, 0, "")
	ann := applying{t, a.flags + " -X sasl.username=ann -X sasl.password=secret", a.env}
	ann.step("produce a -J -q", recordsOfAge(3, 30), 0, "^$")
	ann.step("produce b -J -q", recordsOfAge(3, 0), 0, "^$")
	ann.step("copy a b", "", 0, "cannot tell how many records b will lose: .*AUTHORIZATION_FAILED")
	ann.step("topic config a --dry-run --set retention.ms=1d", "", 0, `3 records \(size unknown\)`)
	ann.step("topic config a --dry-run --set retention.bytes=1", "", 0, "cannot tell .* its size")
	ann.step("topic config a --delete retention.ms", "", 0, "^altered .* cannot tell .* defaults of the brokers")
}
