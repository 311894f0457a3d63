package migration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/target"
)

// eachQuorum runs a test for the named quorums, and with OTTLA_TEST=full for all.
func eachQuorum(t *testing.T, sizes []int, named []string, test func(t *testing.T, o Options, voters int)) {
	for _, version := range []Version{Kafka39, Kafka43, Kafka44} {
		for _, kind := range []string{"static", "dynamic"} {
			for _, voters := range sizes {
				if name := fmt.Sprint(version, "-", kind, "-", voters); target.Full() || slices.Contains(named, name) {
					t.Run(name, func(t *testing.T) { test(t, Options{Version: version, Dynamic: kind == "dynamic"}, voters) })
				}
			}
		}
	}
}

// adoption is a cluster with the topics that a test has made. Each holds its name.
type adoption struct {
	*Cluster
	topics []string
}

// newAdoption lets each controller make its snapshots at other offsets, the last one none.
func newAdoption(t *testing.T, o Options) *adoption {
	a := &adoption{Cluster: New(t, o)}
	for i, n := range a.Controllers[:len(a.Controllers)-1] {
		n.Set(fmt.Sprint("metadata.log.max.record.bytes.between.snapshots=", 700+i*1100))
	}
	return a
}

// addTopic waits until each broker knows a new topic, and writes to it.
func (a *adoption) addTopic() {
	a.t.Helper()
	topic, admin := fmt.Sprint("topic", len(a.topics)), a.Admin()
	defer admin.Close()
	a.Eventually("the creation of "+topic, func() error {
		if _, err := admin.CreateTopic(a.t.Context(), 1, -1, nil, topic); !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return nil
	})
	for _, n := range a.Brokers {
		a.Eventually(fmt.Sprint(topic, " on ", n), func() error {
			resp, err := n.Request(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.(*kmsg.MetadataResponse).Topics[0].ErrorCode)
		})
	}
	a.AwaitISRs()
	a.topics = append(a.topics, topic)
	a.wantServing()
}

// wantServing writes to the last topic and reads all.
func (a *adoption) wantServing(opts ...kgo.Opt) {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), limit)
	defer cancel()
	client, last := a.Client(append(opts, kgo.ConsumeTopics(a.topics...), kgo.FetchMaxWait(pollInterval))...), a.topics[len(a.topics)-1]
	defer client.Close()
	a.check(client.ProduceSync(ctx, &kgo.Record{Topic: last, Value: []byte(last)}).FirstErr())
	for read := map[string]bool{}; len(read) < len(a.topics); a.check(ctx.Err()) {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read[string(r.Value)] = true })
	}
}

// wantNoFaults looks for nodes that have ended, or that could not apply the metadata.
func (a *adoption) wantNoFaults() {
	a.t.Helper()
	for _, n := range a.Nodes {
		log := n.Log()
		if at := max(strings.Index(log, " fault: "), strings.Index(log, "voters differs")); at >= 0 || !n.Running() {
			a.t.Fatalf("%v, running: %t: %.2000s", n, n.Running(), log[max(at, 0):])
		}
	}
}

// swap starts a program on the stopped controllers. It must run at the first attempt.
func (a *adoption) swap(kind target.Kind) {
	a.t.Helper()
	binary, err := target.Binary()
	a.check(err)
	for _, n := range a.Controllers {
		if out, err := exec.Command(binary, append([]string{"storage", "check"}, n.LogDirs...)...).CombinedOutput(); err != nil {
			a.t.Fatalf("storage check of %v: %v\n%s", n, err, out)
		}
	}
	a.Start(kind, a.Controllers...)
	a.addTopic()
	a.wantNoFaults()
}

// folderFiles returns the content of the files of a folder by their names.
func folderFiles(dir string) (map[string]string, error) {
	files := map[string]string{}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		content, readErr := os.ReadFile(filepath.Join(dir, e.Name()))
		files[e.Name()], err = string(content), errors.Join(err, readErr)
	}
	return files, err
}

// waitBesideKafka replaces all controllers but the first, and then ends all.
func (a *adoption) waitBesideKafka() {
	others := a.Controllers[1:]
	a.Stop(others...)
	before, err := folderFiles(others[0].MetadataDir())
	a.check(err)
	for _, n := range others {
		n.Spawn(Ottla)
	}
	a.Eventually("the reason to wait", func() error {
		if !strings.Contains(others[0].Log(), "it runs Apache Kafka") {
			return errors.New("it is not logged")
		}
		return nil
	})
	a.wantServing(kgo.DisableIdempotentWrite())
	if after, err := folderFiles(others[0].MetadataDir()); err != nil || !maps.Equal(before, after) {
		a.t.Fatalf("a waiting controller has changed its folder (%v)", err)
	}
	a.Kill(others...)
	a.Stop(a.Controllers[0])
}

func (a *adoption) lastSegment(n *Node) (path string, content []byte) {
	segments, err := filepath.Glob(filepath.Join(n.MetadataDir(), "*.log"))
	a.check(err)
	content, err = os.ReadFile(slices.Max(segments))
	a.check(err)
	return slices.Max(segments), content
}

// killWithBrokerAhead kills the controllers of Kafka. The leader loses, as by a power loss,
// batches that it has sent to a broker and to no voter.
func (a *adoption) killWithBrokerAhead(broker *Node) {
	leader := a.ActiveController()
	a.Kill(slices.DeleteFunc(slices.Clone(a.Controllers), func(n *Node) bool { return n == leader })...)
	segment, kept := a.lastSegment(leader)
	a.Eventually("an uncommitted batch on the broker", func() error {
		const header = 61
		_, sent := a.lastSegment(leader)
		if _, got := a.lastSegment(broker); len(sent) < len(kept)+header || !bytes.Contains(got, sent[len(kept):][:header]) {
			return errors.New("it has none")
		}
		return nil
	})
	a.Kill(leader)
	a.check(os.Truncate(segment, int64(len(kept))))
}

// Two round trips under a broker of each program, which never restart.
func TestAdoptDedicatedControllers(t *testing.T) {
	eachQuorum(t, []int{1, 3}, []string{"3.9.1-static-3"}, func(t *testing.T, o Options, voters int) {
		o.Controllers, o.Brokers, o.Secure = voters, 2, !o.Dynamic
		a := newAdoption(t, o)
		a.Start(Kafka, a.Controllers...)
		a.ActiveController()
		a.Start(Kafka, a.Brokers[0])
		a.Start(Ottla, a.Brokers[1])
		a.addTopic()
		if voters > 1 {
			a.waitBesideKafka()
		} else {
			a.Stop(a.Controllers...)
		}
		a.swap(Ottla)
		a.Stop(a.Controllers...)
		for _, n := range a.Controllers[1:] { // these keep Ottla's snapshot
			n.Set("metadata.log.max.record.bytes.between.snapshots=")
		}
		a.swap(Kafka)
		if voters > 1 {
			a.killWithBrokerAhead(a.Brokers[0])
		} else {
			a.Kill(a.Controllers...)
		}
		a.swap(Ottla)
		a.Kill(a.Controllers...)
		a.swap(Kafka)
	})
}

// One round trip with stops and one with kills. Only the second has snapshots of Ottla's records.
func TestAdoptCombinedNodes(t *testing.T) {
	eachQuorum(t, []int{1, 3}, []string{"4.3.1-static-3"}, func(t *testing.T, o Options, voters int) {
		o.Combined = voters
		o.Set = []string{"controlled.shutdown.enable=false", "broker.session.timeout.ms=4000", "broker.heartbeat.interval.ms=500"}
		a := &adoption{Cluster: New(t, o)}
		a.swap(Kafka)
		for _, end := range []func(...*Node){a.Stop, a.Kill} {
			end(a.Nodes...)
			a.swap(Ottla)
			end(a.Nodes...)
			a.swap(Kafka)
			a.Nodes[0].Set("metadata.log.max.record.bytes.between.snapshots=1")
		}
	})
}

// Ottla founds the quorum. One broker knows only addresses if the log names the voters. It does not
// on folders that Kafka formatted for static ones.
func TestKafkaBrokersFollowOttlaControllers(t *testing.T) {
	eachQuorum(t, []int{3}, []string{"4.4.0-static-3"}, func(t *testing.T, o Options, voters int) {
		o.Controllers, o.Brokers, o.Empty = voters, 2, !o.Dynamic && o.Version != Kafka39 // 3.9 lacks the levels of a new cluster
		a := &adoption{Cluster: New(t, o)}
		if o.Empty {
			a.Format(a.Brokers...)
		}
		var addrs []string
		for _, n := range a.Controllers {
			n.Set("ottla.cluster.id=" + a.ID)
			addrs = append(addrs, n.Controller)
		}
		if o.Empty || o.Dynamic {
			a.Brokers[0].Set("controller.quorum.voters=", "controller.quorum.bootstrap.servers="+strings.Join(addrs, ","))
		}
		a.Start(Ottla, a.Controllers...)
		a.Start(Kafka, a.Brokers...)
		a.addTopic()
		leader := a.ActiveController()
		a.Kill(leader)
		a.addTopic()
		a.Start(Ottla, leader)
		a.wantNoFaults()
	})
}
