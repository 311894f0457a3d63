package main

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// sharedKafka is the Kafka of the leading cases. It runs on from one to the next,
// because a JVM needs minutes to compile a broker. The other sides start anew.
type sharedKafka struct {
	scope scope
	side  *side  // nil while it does not run
	topic string // of the last case
}

// sharedSettings let Kafka remove the files of a topic before the next case begins, and
// keep its nodes from taking a pause for a failure.
var sharedSettings = []string{
	"log.initial.task.delay.ms=1000", "log.segment.delete.delay.ms=1000",
	"controller.quorum.fetch.timeout.ms=600000", "broker.session.timeout.ms=600000", "replica.lag.time.max.ms=600000",
}

// sharesKafka reports whether a case runs on the sharedKafka.
func (c *testCase) sharesKafka() bool { return c.defaults && c.own == nil }

// get returns Kafka for a case with that topic. The leading cases differ in no setting but TLS and the nodes.
func (k *sharedKafka) get(ctx context.Context, how setup, topic string) (_ *side, err error) {
	if k.side != nil && len(k.side.dirs) != how.nodes {
		k.stop()
	}
	if k.side == nil {
		how.tls = true
		k.side, err = how.start(&k.scope)
	} else {
		ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		if err := k.side.deleteTopic(ctx, k.topic); err != nil {
			k.scope.Logf("Kafka still has files of %s, which may cost it CPU: %v", k.topic, err)
		}
	}
	k.topic = topic
	return k.side, err
}

func (k *sharedKafka) stop() {
	k.scope.close()
	k.side = nil
}

// signal pauses or continues the processes.
func (k *sharedKafka) signal(name string) error {
	args := []string{name}
	for _, pid := range k.side.pids() {
		args = append(args, strconv.Itoa(pid))
	}
	return exec.Command("kill", args...).Run()
}

// deleteTopic returns when the files of a topic are gone. Its partitions would cost CPU
// and disk space in the next case.
func (x *side) deleteTopic(ctx context.Context, topic string) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(x.addr))
	if err != nil {
		return err
	}
	defer admin.Close()
	_, err = admin.DeleteTopic(ctx, topic)
	for err == nil && slices.ContainsFunc(x.dirs, func(dir string) bool { return len(logsOf(dir, topic)) > 0 }) {
		<-time.After(100 * time.Millisecond)
		err = ctx.Err()
	}
	return err
}

// logsOf lists the folders of a topic's partitions, or the floor's files.
func logsOf(dir, topic string) []string {
	logs, _ := filepath.Glob(filepath.Join(dir, topic+"-[0-9]*")) // the pattern is valid
	return logs
}
