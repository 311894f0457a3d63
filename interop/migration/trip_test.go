package migration

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/testkit/workload"
	"ottla/interop/clients"
	"ottla/interop/target"
)

// TestTrip replaces a cluster of Apache Kafka by Ottla and goes back, under load.
func TestTrip(t *testing.T) {
	if !target.Full() {
		t.Run("small", tripCase{version: Kafka44, dynamic: true}.run)
		return
	}
	measure := os.Getenv("OTTLA_BENCH") == "migration"
	t.Run("4.4-dynamic", tripCase{version: Kafka44, dynamic: true, measure: measure}.run)
	t.Run("4.3-dynamic", tripCase{version: Kafka43, dynamic: true}.run)
	t.Run("3.9-static", tripCase{version: Kafka39, measure: measure}.run)
	t.Run("kill", tripCase{version: Kafka44, dynamic: true, kill: true}.run)
}

type tripCase struct {
	version Version
	dynamic bool
	// measure gives Java brokers their usual flags, begins with a rolling restart of
	// Kafka, and reports CPU and memory.
	measure bool
	// kill ends both the old and the new program with SIGKILL in each stage.
	kill bool
}

type trip struct {
	*Cluster
	tripCase
	admin *kadm.Client
	apps  *applications
	load  *workload.Workload
	probe *probe
	stop  context.CancelFunc // ends apps and probe
}

func (tc tripCase) run(t *testing.T) {
	tr := &trip{Cluster: New(t, tc.clusterOptions()), tripCase: tc}
	_, err := target.Binary() // the build must not fall into a measurement
	tr.check(err)
	tr.Start(Kafka, tr.Controllers...)
	tr.ActiveController() // a Java broker that starts during the first elections may never register
	tr.Start(Kafka, tr.Brokers...)
	tr.admin = tr.Admin()
	tr.grant()
	tr.startClients()
	tr.settle()
	tr.logf("all nodes run Kafka %s", tc.version)

	var own time.Duration
	if tc.measure {
		for _, n := range tr.Nodes {
			own = max(own, tr.replace(Kafka, false, n))
		}
	}
	there := max(tr.replaceBrokers(Ottla), tr.replaceControllers(Ottla))
	back := max(tr.replaceControllers(Kafka), tr.replaceBrokers(Kafka))
	tr.finish()
	if tc.measure {
		tr.logf("longest write gap: %v in Kafka's own rolling restart, %v on the way to Ottla, %v on the way back", own, there, back)
	}
	tr.checkFolders()
}

func (tc tripCase) clusterOptions() Options {
	o := Options{Version: tc.version, Dynamic: tc.dynamic, Controllers: 3, Brokers: 3, Secure: true, LogDirs: 2, HTTP: true, Set: []string{
		"min.insync.replicas=2", "auto.create.topics.enable=false", "log.initial.task.delay.ms=1000", "log.cleaner.backoff.ms=5000",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=1000", "metadata.log.max.record.bytes.between.snapshots=50000",
		// Each broker is a coordinator of each kind.
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
	}}
	if tc.measure {
		o.JVM = target.DefaultJVM
	}
	return o
}

func (tr *trip) logf(format string, args ...any) {
	log.New(tr.t.Output(), "", log.Ltime).Printf(format, args...)
}

// replaceBrokers and the like return the longest write gap.
func (tr *trip) replaceBrokers(kind target.Kind) (gap time.Duration) {
	for i, n := range tr.Brokers {
		if tr.measure && kind == Ottla && i > 0 {
			tr.reportUsage()
		}
		kill := tr.kill && i == 1
		if gap = max(gap, tr.replace(kind, kill, n)); kill {
			tr.replace(kind, true, tr.Brokers[0])
		}
	}
	return gap
}

func (tr *trip) replaceControllers(kind target.Kind) time.Duration {
	gap := tr.replace(kind, tr.kill, tr.Controllers...)
	if tr.kill {
		tr.replace(kind, true, tr.ActiveController())
		tr.replace(Ottla, true, tr.Brokers[2])
	}
	return gap
}

// replace ends the processes of nodes and starts a program on their folders, with the
// checks of the runbook.
func (tr *trip) replace(kind target.Kind, kill bool, nodes ...*Node) time.Duration {
	end, how := tr.Stop, "stopped"
	if kill {
		end, how = tr.Kill, "killed"
	}
	step := fmt.Sprint(nodes, " ", how, ", started as ", kind)
	tr.Eventually("a safe moment", func() error {
		return tr.runOttla("migrate", "check", "--to", string(kind), "-b", tr.Brokers[0].Addr, "-F", tr.ClientProperties(SuperUser))
	})
	end(nodes...)
	for _, n := range nodes {
		if n.Kind == Kafka && kind == Ottla {
			tr.check(tr.runOttla(append([]string{"storage", "check"}, n.LogDirs...)...))
		}
	}
	tr.Start(kind, nodes...)
	away := tr.probe.take()
	back := tr.settle()
	tr.logf("%s: write gap %v until the start, %v after it", step, away, back)
	return max(away, back)
}

func (tr *trip) runOttla(args ...string) error {
	binary, err := target.Binary()
	tr.check(err)
	if out, err := exec.CommandContext(tr.t.Context(), binary, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("ottla %v: %w\n%s", args, err, out)
	}
	return nil
}

// settle ends a step: the ISRs are full, every broker leads its partitions and applies
// the ACLs, and every client makes progress.
func (tr *trip) settle() time.Duration {
	tr.AwaitISRs()
	if tr.version == Kafka44 {
		tr.Eventually("an unregistered controller", tr.unregisterController)
	}
	tr.Eventually("preferred leaders", tr.electPreferred)
	tr.apps.awaitProgress(tr.Cluster)
	tr.within(tr.load.AwaitProgress)
	tr.checkDenial()
	for _, n := range tr.Nodes {
		if !n.Running() {
			tr.t.Fatalf("%v has ended", n)
		}
	}
	return tr.probe.take()
}

// unregisterController has the active controller write the record of 4.4-IV2, which the
// brokers of the other program must read.
func (tr *trip) unregisterController() error {
	const id = 199
	registered, err := tr.ActiveController().Request(&kmsg.ControllerRegistrationRequest{ControllerID: id, IncarnationID: [16]byte{1}})
	if err != nil {
		return err
	}
	resp, err := tr.Brokers[0].Request(&kmsg.UnregisterControllerRequest{ControllerID: id})
	if err != nil {
		return err
	}
	return errors.Join(kerr.ErrorForCode(registered.(*kmsg.ControllerRegistrationResponse).ErrorCode), kerr.ErrorForCode(resp.(*kmsg.UnregisterControllerResponse).ErrorCode))
}

func (tr *trip) within(wait func(context.Context) error) {
	tr.t.Helper()
	ctx, cancel := context.WithTimeout(tr.t.Context(), limit)
	defer cancel()
	tr.check(wait(ctx))
}

func (tr *trip) electPreferred() error {
	if _, err := tr.admin.ElectLeaders(tr.t.Context(), kadm.ElectPreferredReplica, nil); err != nil {
		return err
	}
	topics, err := tr.admin.ListTopicsWithInternal(tr.t.Context())
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader != p.Replicas[0] {
			err = fmt.Errorf("%s-%d has the leader %d and the replicas %v", p.Topic, p.Partition, p.Leader, p.Replicas)
		}
	})
	return err
}

// grant lets User use all but the probe's topic.
func (tr *trip) grant() {
	denied := "*"
	if tr.version == Kafka44 {
		denied = "127.0.0.0/8"
	}
	for _, acls := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:" + User).Topics("*").Groups("*").TransactionalIDs("*"),
		kadm.NewACLs().Deny("User:" + User).DenyHosts(denied).Topics(probeTopic),
	} {
		results, err := tr.admin.CreateACLs(tr.t.Context(), acls.Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral))
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		tr.check(err)
	}
}

func (tr *trip) checkDenial() {
	client := tr.newClient(tr.Connect(User)...)
	defer client.Close()
	for i, broker := range client.SeedBrokers() {
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(probeTopic)}}}).RequestWith(tr.t.Context(), broker)
		if err != nil || resp.Topics[0].ErrorCode != kerr.TopicAuthorizationFailed.Code {
			tr.t.Fatalf("%v does not deny a topic: %+v, %v", tr.Brokers[i], resp, err)
		}
	}
}

func (tr *trip) startClients() {
	t, roles := tr.t, []string{roleIdempotent, roleTransactional, roleClassic}
	if tr.version != Kafka39 {
		roles = append(roles, roleConsumer, roleShare)
		tr.configureShareGroups("java-share", "librdkafka-share", "franz-go-share")
	}
	java, python := clients.Java(t, "Applications"), clients.Python(t, "applications.py")
	var ctx context.Context
	ctx, tr.stop = context.WithCancel(t.Context())
	tr.probe = tr.startProbe(ctx)

	// These check what the applications do not: the compacted topic, offsets in and
	// outside transactions, the ends of logs, and changes of the metadata.
	errs := new(timedOutput)
	tr.load = workload.Start(workload.Options{
		Clients: []string{"producer", "compactor", "copier", "committer", "watcher", "admin"}, NoShareGroups: true,
		Connect: tr.Connect(User), Brokers: []int32{1, 2, 3}, Pace: tripPace, Seed: 1, Log: errs,
	})
	t.Cleanup(func() {
		tr.load.Stop()
		for _, anomaly := range tr.load.History.Anomalies() {
			t.Error(anomaly)
		}
		tr.write(filepath.Join(t.ArtifactDir(), "clients.log"), errs.Tail(1<<30))
		if t.Failed() {
			t.Logf("errors of clients:\n%s", errs.Tail(30))
		}
	})
	tr.within(tr.load.AwaitProgress) // it creates the topics

	tr.apps = &applications{history: &tr.load.History, log: errs}
	tr.apps.start(ctx, "java", roles, tr.foreignClients("java", java, roles))
	tr.apps.start(ctx, "librdkafka", roles, tr.foreignClients("librdkafka", python, roles))
	tr.apps.start(ctx, "franz-go", roles, tr.franzClients(roles))
}

// timedOutput puts the time before each write.
type timedOutput struct{ target.Output }

func (o *timedOutput) Write(line []byte) (int, error) {
	_, err := fmt.Fprintf(&o.Output, "%s %s", time.Now().Format("15:04:05.000"), line)
	return len(line), err
}

func (tr *trip) configureShareGroups(groups ...string) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for _, group := range groups {
		req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "share.isolation.level", Value: new("read_committed")}, {Name: "share.auto.offset.reset", Value: new("earliest")},
			},
		})
	}
	resp, err := req.RequestWith(tr.t.Context(), tr.Client())
	tr.check(err)
	for _, r := range resp.Resources {
		tr.check(kerr.ErrorForCode(r.ErrorCode))
	}
}

// finish checks the history against the logs. The end of the test reports its anomalies.
func (tr *trip) finish() {
	records := tr.apps.awaitReads(tr.Cluster)
	tr.stop()
	tr.apps.await(tr.Cluster, "the end of the clients", func(a *application) bool { return a.ended })
	tr.within(tr.load.Finish)
	tr.within(tr.checkCompacted)
	tr.logf("%d clients without a restart; each group read their %d records; other operations: %v", len(tr.apps.all), records, tr.load.Operations())
}

// checkFolders stops the cluster and verifies its files. Ottla must have logged no error.
func (tr *trip) checkFolders() {
	tr.Stop(tr.Brokers...)
	tr.Stop(tr.Controllers...)
	for _, n := range tr.Nodes {
		if err := tr.runOttla(append([]string{"storage", "verify"}, n.LogDirs...)...); err != nil {
			tr.t.Error(err)
		}
		for _, run := range n.runs {
			for line := range strings.Lines(run.Log()) {
				if strings.Contains(line, " level=ERROR ") {
					tr.t.Errorf("node %d: %s", n.ID, line)
				}
			}
		}
	}
}

// checkCompacted reads the compacted topic up to the first offset that is gone.
func (tr *trip) checkCompacted(ctx context.Context) error {
	client := tr.Client(kgo.ConsumeTopics(workload.CompactedTopic), kgo.KeepControlRecords())
	for next := int64(0); ctx.Err() == nil; {
		for r := range client.PollFetches(ctx).RecordsAll() {
			if r.Offset > next {
				return nil
			}
			next++
		}
	}
	return errors.New("no record was compacted")
}
