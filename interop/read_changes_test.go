package interop

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

// TestReadsOfAChangingLog holds consume -e at its first record, while compaction or an unclean election changes the log.
func TestReadsOfAChangingLog(t *testing.T) {
	if !target.Long() {
		t.Skip("runs with OTTLA_TEST=long")
	}
	for _, kind := range []target.Kind{target.Ottla, target.Kafka} {
		t.Run(fmt.Sprint(kind), func(t *testing.T) {
			cluster := target.StartCluster(t, 3, target.Options{Kind: kind, Set: []string{"log.cleaner.backoff.ms=200", "min.insync.replicas=1"}})
			checkReadThroughCompaction(t, cluster)
			checkReadThroughLoss(t, cluster)
		})
	}
}

// ottlaWhile runs a command, which cannot print more than a pipe holds until meanwhile has returned.
func ottlaWhile(t *testing.T, cluster target.Cluster, line string, meanwhile func()) (printed, notes string, _ error) {
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, append(strings.Fields(line), "--timeout", "1m", "-b", strings.Join(cluster.Addrs(), ","))...)
	began, done, errs := make(chan struct{}), make(chan struct{}), new(strings.Builder)
	out := &watchedOutput{printed: sync.OnceFunc(func() {
		close(began)
		<-done
	})}
	cmd.Stdout, cmd.Stderr = out, errs
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	select {
	case <-began:
		meanwhile()
		close(done)
		err = <-ended
	case err = <-ended:
	}
	return out.text.String(), errs.String(), err
}

const slowRead = ` -e -f %s\n%k\n -X fetch.max.bytes=1`

func checkReadThroughCompaction(t *testing.T, cluster target.Cluster) {
	ottlaWhile(t, cluster, "topic create keys -p 1 -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0", func() {})
	writeLargeBatches(t, cluster, "keys", 20)
	printed, notes, err := ottlaWhile(t, cluster, "consume keys"+slowRead, func() {
		writeLargeBatches(t, cluster, "keys", 20)
		untilTrue(t, "compaction", func() bool {
			writeLargeBatches(t, cluster, "keys", 1) // it rolls the segment
			old, _, err := ottlaWhile(t, cluster, "consume keys -o 0:20 -f %o", func() {})
			return err == nil && old == ""
		})
	})
	for i := range 20 {
		if err != nil || !strings.Contains(printed, fmt.Sprintf("\nk%d\n", i)) {
			t.Fatalf("key %d is missing: %v\n%s", i, err, notes)
		}
	}
}

func checkReadThroughLoss(t *testing.T, cluster target.Cluster) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	ottlaWhile(t, cluster, "topic create lossy -p 1 -r 2", func() {})
	leader := writeLargeBatches(t, cluster, "lossy", 10)
	topics, err := admin.ListTopics(callContext(t), "lossy")
	if err != nil {
		t.Fatal(err)
	}
	follower := slices.DeleteFunc(topics["lossy"].Partitions[0].Replicas, func(id int32) bool { return id == leader })[0]
	if err := cluster[follower-1].Stop(); err != nil {
		t.Fatal(err)
	}
	writeLargeBatches(t, cluster, "lossy", 10)
	_, notes, err := ottlaWhile(t, cluster, "consume lossy"+slowRead, func() {
		cluster[leader-1].Kill()
		if err := cluster[follower-1].Up(); err != nil {
			t.Fatal(err)
		}
		untilTrue(t, "the election", func() bool {
			_, _ = admin.ElectLeaders(callContext(t), kadm.ElectLiveReplica, kadm.TopicsSet{"lossy": {0: {}}})
			topics, _ := admin.ListTopics(callContext(t), "lossy")
			return topics["lossy"].Partitions[0].Leader == follower
		})
		writeLargeBatches(t, cluster, "lossy", 15)
	})
	if err == nil || !strings.Contains(notes, "lossy [0] has lost the offsets 10 to 19") {
		t.Errorf("the read ends with %v\n%s", err, notes)
	}
}
