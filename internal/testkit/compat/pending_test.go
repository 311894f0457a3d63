package compat

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// TestGoldenPending opens a node that had unfinished work, two hours after its end, and sees the work go on.
func TestGoldenPending(t *testing.T) {
	t.Parallel()
	if *goldenName != "" {
		writePending(newShell(t), *goldenName+"-killed", syscall.SIGKILL)
		writePending(newShell(t), *goldenName+"-stopped", syscall.SIGTERM)
		return
	}
	dirs, _ := filepath.Glob("testdata/pending/*")
	if len(dirs) == 0 {
		t.Fatal("no stored folder")
	}
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			t.Parallel()
			s := newShell(t)
			m := copyGolden(s, dir)
			s.must("storage verify $DIR/1")
			m.Written = m.Written.Add(2 * time.Hour)
			source := startWithSource(s, m)
			checkMirror(s, source)
			checkDelays(s)
			checkBackoffs(s)
		})
	}
}

func writePending(s *shell, name string, end os.Signal) {
	serve := func(dir string) *exec.Cmd {
		node, ready := s.start("serve --data $DIR/data/" + dir + setFlags(small+plain))
		s.connectTo(ready(), "")
		return node
	}
	source := serve("source")
	m := manifest{Source: s.bootstrap}
	node := serve("1")
	storeMirror(s, m.Source)
	storeDelays(s)
	storeBackoffs(s)
	endNodes(s, end, node, source)
	m.Written = time.Now().UTC()
	saveGolden(s, m, filepath.Join("testdata", "pending", name))
}

// startWithSource starts the source of the mirror, and then the node. It returns the
// source's new address, to which the stored one leads.
func startWithSource(s *shell, m manifest) (source string) {
	env := goldenEnv(s.t, m)
	startGoldenIn(env, s, m, "log.dirs=$DIR/source")
	source = s.bootstrap
	dial := env.Dial
	env.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == m.Source {
			addr = source
		}
		return dial(ctx, network, addr)
	}
	startGoldenIn(env, s, m, "")
	return source
}

func storeMirror(s *shell, source string) {
	s.must("topic create orders -c retention.ms=-1 -b " + source)
	s.must("a | produce orders -b " + source)
	s.must("consume orders -g billing -c 1 -b " + source)
	s.must("b | produce orders -b " + source)
	s.must("mirror create old --topic orders --group billing --from " + source)
	s.await("consume orders -e", "a b")
	s.await("group lag billing", "orders 0 1 2") // a mirror first commits only as far as it has copied
}

func checkMirror(s *shell, source string) {
	s.await("consume orders -e", "a b")
	if _, err := s.run("refused | produce orders"); err == nil {
		s.t.Error("a mirrored topic has taken a producer's record")
	}
	s.must("c | produce orders -b " + source)
	s.await("consume orders -e", "a b c")
	s.await("mirror failover old --execute", "orders")
	s.await("d | produce orders", "")
	s.expect("consume orders -g billing -e -f %o:%s;", "1:b;2:c;3:d;")
}

const readReminders = "consume reminders -e --isolation-level read_committed"

func storeDelays(s *shell) {
	s.must("topic create reminders")
	s.must("topic create later -c ottla.delay.target=reminders")
	s.must("tomorrow | produce later -H ottla-delay-ms=86400000")
	s.must("cancelled | produce later -k k -H ottla-delay-ms=1800000 -H ottla-delay-id=1")
	s.must("due | produce later -H ottla-delay-ms=3600000")
	s.must("- | produce later -k k -H ottla-delay-cancel=1")
	s.must("delivered | produce later")
	s.await(readReminders, "delivered")
}

func checkDelays(s *shell) {
	s.await(readReminders, "due")
	s.must("new | produce later")
	s.await(readReminders, "new")
	s.expect(readReminders, "delivered due new")
	s.await("delay describe later --format json", `"pending_records": 1,`)
}

const takeJob = "consume jobs --share-group workers -c 1"

// storeBackoffs leaves a record that waits for its last delivery, and a finished one behind it.
func storeBackoffs(s *shell) {
	s.must("topic create jobs -c retention.ms=-1")
	s.must("topic create dlq.jobs -c errors.deadletterqueue.group.enable=true")
	s.must("group config workers" + setFlags(`share.auto.offset.reset=earliest share.delivery.count.limit=2
		ottla.share.retry.backoff.ms=600000 ottla.share.retry.backoff.max.ms=600000
		errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true`))
	passWaitingJob(s, "waiting", "done")
}

func checkBackoffs(s *shell) {
	s.expect(takeJob+" --ack release", "waiting")
	s.await("consume dlq.jobs -e", "waiting") // so its first delivery still counts
	passWaitingJob(s, "failing", "next")
}

// passWaitingJob releases a new record. Because of the backoff, the next delivery is of a second one.
func passWaitingJob(s *shell, first, second string) {
	s.must(first + " | produce jobs")
	s.expect(takeJob+" --ack release", first)
	s.must(second + " | produce jobs")
	s.expect(takeJob, second)
}
