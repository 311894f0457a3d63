package operations

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/workload"
	"ottla/interop/target"
)

func TestManualIsCovered(t *testing.T) {
	tests := string(must(os.ReadFile("operations_test.go")))
	for heading := range commands() {
		if !strings.Contains(tests, fmt.Sprintf("follow(%q)", heading)) {
			t.Errorf("no test follows %q", heading)
		}
	}
}

// One node grows to three, is replaced, and leaves one survivor.
func TestLifeOfACluster(t *testing.T) {
	c := newCluster(t, map[string]string{"offsets.topic.num.partitions": "2", "group.initial.rebalance.delay.ms": "0"})
	first := c.add()
	c.start(first)
	first.run("ottla topic create orders")
	first.run("seq 5 | ottla produce orders")
	first.run("ottla consume orders -g billing -c 3")

	second, third := c.add(), c.add()
	first.follow("Restart")
	c.start(second, third)
	first.follow("Grow from one node to three")
	client := must(kgo.NewClient(kgo.SeedBrokers(first.addr), kgo.MetadataMinAge(50*time.Millisecond)))
	c.eventually("three replicas of the offsets", func() bool {
		topics, _ := kadm.NewClient(client).ListTopicsWithInternal(t.Context())
		offsets := topics["__consumer_offsets"].Partitions
		return len(offsets[0].ISR) == 3 && len(offsets[1].ISR) == 3
	})
	client.Close()

	fourth := c.add()
	c.start(fourth)
	fourth.follow("Add a node")
	first.follow("Remove or replace a node")
	c.nodes = c.nodes[1:]
	fourth.follow("Report a problem")

	for _, n := range []*node{second, third} {
		n.process.Kill()
		c.check(os.RemoveAll(n.data()))
	}
	fourth.follow("Disaster recovery")
	c.start(second, third)
	fourth.run("ottla cluster health --wait")
	fourth.follow("Feature levels")
	c.eventually("the new level", func() bool { return strings.Contains(fourth.run("ottla cluster info"), "metadata.version=33") })
	fourth.run("systemctl stop ottla")
	fourth.run("ottla storage verify /var/lib/ottla")
	if got := second.run("ottla consume orders -g billing -e"); got != "4\n5\n" {
		t.Errorf("the group goes on with %q", got)
	}
}

// One node with a backup is checked, repaired, and started from an old copy of its disk.
func TestBackupAndItsDisasters(t *testing.T) {
	const write = "seq 1 | ottla produce other" // an idle node makes no new point
	bucket := t.TempDir()
	c := newCluster(t, map[string]string{
		"ottla.bucket.url": "file://" + bucket, "ottla.backup.enable": "true", "ottla.backup.interval.ms": "200", "remote.log.manager.task.interval.ms": "200",
	})
	n := c.add()
	awaitHealth := func(part string) {
		c.eventually(part, func() bool { return strings.Contains(n.run("ottla cluster health"), part) })
	}
	c.start(n)
	n.run("seq 5 | ottla produce orders")
	c.awaitPoint(write)
	n.follow("Back up")
	n.follow("Practise a restore")

	for _, pack := range must(filepath.Glob(bucket + "/*/*/packs/*/*")) {
		c.check(os.Remove(pack))
	}
	n.follow("When the bucket fails")
	awaitHealth("some older restore points")

	n.run("systemctl stop ottla")
	image := filepath.Join(t.TempDir(), "image")
	c.check(os.CopyFS(image, os.DirFS(n.data())))
	n.run("systemctl start ottla")
	n.run("seq 6 9 | ottla produce orders")
	c.awaitPoint(write)
	n.run("systemctl stop ottla")
	c.check(errors.Join(os.RemoveAll(n.data()), os.Rename(image, n.data())))
	n.run("systemctl start ottla")
	awaitHealth("ottla bucket adopt --execute")
	n.follow("Start from an old disk image")
	c.awaitPoint(write)
	n.run("ottla restore -c /etc/ottla/server.properties --topic orders --as adopted --at -0s")
	if got := n.run("ottla consume adopted -e"); got != "1\n2\n3\n4\n5\n" {
		t.Errorf("the newest point has %q", got)
	}
}

// underLoad starts three nodes and takes a step on each in turn, in some rounds. Meanwhile
// clients write with acks=all, commit offsets and read. Their history must have no anomaly.
func (c *cluster) underLoad(rounds ...func(*node)) {
	c.start(c.add(), c.add(), c.add())
	var log target.Output
	load := workload.Start(workload.Options{
		Clients: slices.DeleteFunc(workload.Kinds(), func(kind string) bool { return kind == "mover" }), Brokers: []int32{1, 2, 3},
		Connect: []kgo.Opt{kgo.SeedBrokers(c.addrs()...)}, Pace: 100 * time.Millisecond, Seed: 1, Log: &log,
	})
	defer load.Stop()
	await := func(wait func(context.Context) error) {
		ctx, cancel := context.WithTimeout(c.Context(), limit)
		defer cancel()
		if err := wait(ctx); err != nil {
			c.Fatalf("%v\n%s", err, log.Tail(30))
		}
	}
	await(load.AwaitProgress)
	for _, step := range rounds {
		for _, n := range c.nodes {
			step(n)
			await(load.AwaitProgress)
		}
	}
	await(load.Finish)
	for _, anomaly := range load.History.Anomalies() {
		c.Error(anomaly)
	}
	c.Log("successful operations:", load.Operations())
}

func TestAllDisksAreReplacedUnderLoad(t *testing.T) {
	newCluster(t, workload.Settings(3)).underLoad(func(n *node) { n.follow("Replace a disk") })
}

func TestUpgradeAndRollback(t *testing.T) {
	released := release(t, target.PreviousRelease)
	c := newCluster(t, workload.Settings(3))
	present := c.program
	install := func(program string) func(*node) {
		return func(n *node) {
			c.program = program
			n.follow("Upgrade and rollback")
		}
	}
	c.program = released
	c.underLoad(install(present), func(n *node) { n.follow("Replace a disk") }, install(released))
}

// release returns the program of a release. Call it before newCluster, so that the build ends before any cluster starts.
func release(t *testing.T, number string) string {
	if !target.Long() {
		t.Skip("it builds a release; make test-long runs it")
	}
	return target.Release(t, number)
}
