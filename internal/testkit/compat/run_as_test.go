package compat

import (
	"syscall"
	"testing"
	"time"
)

// TestGoldenRunAs opens a delay topic and a share group whose users have lost their rights.
// A broker that overlooked those users would write with its own rights.
func TestGoldenRunAs(t *testing.T) {
	t.Parallel()
	eachFolder(t, "run-as", writeRunAs, func(s *shell, m manifest) {
		s.must("storage verify $DIR/1")
		m.Written = m.Written.Add(2 * time.Hour)
		startGolden(s, m, "")
		s.await("topic config later", "User:timer")
		s.await("topic config own", "User:admin")
		s.await("group config workers --all", "User:worker")

		rejectJob(s, "new")
		s.awaitFinding("run_as_denied")
		s.await(readReminders, "allowed")
		s.expect(readReminders, "allowed")
		s.expect("consume dlq.jobs -e", "old")

		allowWrites(s)
		s.await(readReminders, "allowed due")
		s.await("consume dlq.jobs -e", "old new")
		s.must("acl allow worker --operation write --topic jobs")
		s.must("group redrive workers --from beginning --execute") // without --from it refuses a stored letter that is over a week old
		s.expect("consume jobs -e", "old new old new")
	})
}

func writeRunAs(s *shell, m *manifest) {
	m.Secured = true
	node, ready := s.start("serve --data $DIR/data/1" + setFlags(m.settings(1)+firstUser))
	s.connectTo(ready(), m.user())
	s.must("topic create reminders jobs")
	s.must("topic create dlq.jobs -c errors.deadletterqueue.group.enable=true")
	s.must("acl allow worker --operation read --topic jobs")
	allowWrites(s)
	s.must("topic create later -c ottla.delay.target=reminders -c ottla.run.as=User:timer")
	s.must("topic create own -c ottla.delay.target=reminders") // it runs as its creator
	s.must("due | produce later -H ottla-delay-ms=3600000")
	s.must("allowed | produce own -H ottla-delay-ms=3600000")
	s.must("group config workers" + setFlags(`share.auto.offset.reset=earliest ottla.run.as=User:worker
		errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true`))
	rejectJob(s, "old")
	s.await("consume dlq.jobs -e", "old")
	s.must("acl delete timer")
	s.must("acl delete worker --topic dlq.jobs")
	endNodes(s, syscall.SIGTERM, node)
}

func allowWrites(s *shell) {
	s.must("acl allow timer --operation write --topic reminders")
	s.must("acl allow worker --operation write --topic dlq.jobs")
}

func rejectJob(s *shell, value string) {
	s.must(value + " | produce jobs")
	s.expect(takeJob+" --ack reject", value)
}
