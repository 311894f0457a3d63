package group

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/group/streams"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/testkit/race"
)

// application is a streams group with simulated threads. Subtopology 0 has state.
type application struct {
	*harness
	threads       []*streamThread
	input         string // of subtopology 1
	changelog     string
	topologyEpoch int32
}

type streamThread struct {
	id, process   string
	instance      *string
	rack          *string
	epoch         int32
	running       streams.Tasks
	reports       bool // the next heartbeat lists the running tasks
	endpointEpoch int32
	endpoints     []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint
}

func newApplication(t *testing.T, seed uint64) *application {
	a := &application{harness: newConsumerHarness(t, seed), input: "b", changelog: "log"}
	a.cfg.StreamsGroups = config.StreamsGroups{MaxSize: 100, Default: config.StreamsGroup{ConsumerGroup: a.cfg.ConsumerGroups.Default, Standbys: 1}}
	a.topic("a", 4)
	a.topic("log", 4)
	a.topic("b", 2)
	return a
}

func (a *application) start(process string) *streamThread {
	th := &streamThread{id: fmt.Sprint("m", a.rng.Uint32()), process: process}
	a.threads = append(a.threads, th)
	return th
}

// send returns nil if the records could not be written.
func (a *application) send(th *streamThread) (reply *StreamsReply) {
	req := &kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: th.id, InstanceID: th.instance, MemberEpoch: th.epoch, RebalanceTimeoutMillis: 100_000, EndpointInformationEpoch: th.endpointEpoch}
	if tasks := th.running.Wire(); th.reports || th.epoch == 0 {
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = tasks.ActiveTasks, tasks.StandbyTasks, tasks.WarmupTasks
	}
	if th.epoch == 0 {
		req.TaskOffsets, req.TaskEndOffsets = []kmsg.TaskOffset{}, []kmsg.TaskOffset{} // as Kafka Streams 4.4 does
		req.ProcessID, req.RackID, req.UserEndpoint = &th.process, th.rack, &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: th.process}
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: a.topologyEpoch, Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"a"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: a.changelog}}},
			{SubtopologyID: "1", SourceTopics: []string{a.input}},
		}}
	}
	if fail := checkStreamsHeartbeat(req); fail != nil {
		a.t.Fatal(fail)
	}
	th.reports = true
	a.do(a.m.StreamsGroupHeartbeat(a.at(), a.ticket(func(r kmsg.Response) { reply, _ = r.(*StreamsReply) }), Client{}, req))
	return reply
}

// heartbeat sends a heartbeat and does what the response says.
func (a *application) heartbeat(th *streamThread) *StreamsReply {
	reply := a.send(th)
	switch {
	case reply == nil:
		return nil
	case reply.ErrorCode != 0:
		th.epoch, th.running = 0, nil
		return reply
	}
	th.epoch, th.endpointEpoch, th.reports = reply.MemberEpoch, reply.EndpointInformationEpoch, reply.ActiveTasks != nil
	if th.reports {
		th.running = streams.Reported(&kmsg.StreamsGroupHeartbeatRequest{ActiveTasks: reply.ActiveTasks, StandbyTasks: reply.StandbyTasks, WarmupTasks: reply.WarmupTasks})
	}
	if reply.PartitionsByUserEndpoint != nil {
		th.endpoints = reply.PartitionsByUserEndpoint
	}
	for _, other := range a.threads {
		for task, hold := range th.running {
			if has := other.running[task].Role; other != th && has != 0 && (other.process == th.process || has == streams.Active && hold.Role == has) {
				a.t.Fatalf("%v runs on %+v and on %+v", task, th, other)
			}
		}
	}
	return reply
}

func (a *application) stop(th *streamThread) {
	a.threads = slices.DeleteFunc(a.threads, func(o *streamThread) bool { return o == th })
	th.epoch = epochLeave
	a.send(th)
}

func (a *application) settle() {
	for range 20 {
		for _, th := range a.threads {
			a.heartbeat(th)
		}
		a.advance(5 * time.Second)
	}
}

func (a *application) count(role streams.Role) (n int) {
	for _, th := range a.threads {
		for _, hold := range th.running {
			if hold.Role == role {
				n++
			}
		}
	}
	return n
}

// TestStreamsModel: threads come, go and crash, responses are lost, appends fail,
// a topic grows and the coordinator moves. A task is never active twice, and never
// twice in a process. In the end all tasks run, every thread knows all endpoints,
// and the compacted log gives the same group.
func TestStreamsModel(t *testing.T) {
	for seed := range race.Less[uint64](60, 10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			a := newApplication(t, seed)
			own := &a.cfg.StreamsGroups.Default
			own.InitialDelay, own.AssignmentInterval = time.Duration(seed%2)*time.Second, time.Duration(seed%3)*time.Second
			own.Warmup = time.Duration(seed%5) * 300 * time.Millisecond
			for range 300 {
				a.step()
			}
			a.failing = false
			a.start("p0")
			a.settle()
			a.checkSettled()
		})
	}
}

func (a *application) step() {
	n := a.rng.IntN(100)
	if n < 7 || len(a.threads) == 0 {
		a.start(fmt.Sprint("p", a.rng.IntN(4)))
	}
	i := a.rng.IntN(len(a.threads))
	switch n {
	case 10, 11, 12, 13:
		a.stop(a.threads[i])
	case 14:
		a.threads = slices.Delete(a.threads, i, i+1)
	case 15, 16, 17, 18:
		a.send(a.threads[i])
	case 19:
		a.failing = true
	case 20:
		a.reload()
	case 21:
		a.topic("b", int32(a.image.TopicByName("b").NumPartitions())+1)
	case 22:
		a.cfg.StreamsGroups.Default.Standbys = a.rng.IntN(3)
	default:
		a.heartbeat(a.threads[i])
		a.advance(100 * time.Millisecond)
	}
}

func (a *application) checkSettled() {
	g, processes := a.m.groups["g"].(*streamsGroup), map[string]bool{}
	for _, th := range a.threads {
		processes[th.process] = true
		if want := endpoints(g.topology.layout, g.members); !reflect.DeepEqual(th.endpoints, want) {
			a.t.Errorf("%s knows the endpoints %v, want %v", th.id, th.endpoints, want)
		}
	}
	active, standby := 4+a.image.TopicByName("b").NumPartitions(), 4*min(a.cfg.StreamsGroups.Default.Standbys, len(processes)-1)
	if g.state() != "Stable" || a.count(streams.Active) != active || a.count(streams.Standby) != standby || a.count(streams.Warmup) > 0 {
		a.t.Errorf("%s with %d active and %d standby tasks, want %d and %d", g.state(), a.count(streams.Active), a.count(streams.Standby), active, standby)
	}
	if loaded := a.loaded(true).groups["g"].(*streamsGroup); !reflect.DeepEqual(loaded.described(a.image), g.described(a.image)) || loaded.endpoints != g.endpoints {
		a.t.Errorf("loaded %+v\nlive %+v", loaded.described(a.image), g.described(a.image))
	}
	a.advance(time.Minute)
	a.do(a.m.DeleteGroups(a.at(), a.ticket(func(kmsg.Response) {}), "g"))
	if kept := a.m.kept.bytes.Load(); kept != 0 || len(a.loaded(true).groups) != 0 {
		a.t.Errorf("%d bytes and %d groups are left", kept, len(a.loaded(true).groups))
	}
}

func TestStandbyIsPromotedInOneHeartbeat(t *testing.T) {
	a := newApplication(t, 1)
	x, y := a.start("x"), a.start("y")
	a.settle()
	a.stop(x)
	a.heartbeat(y)
	if a.count(streams.Active) != 6 {
		t.Errorf("it runs %v", y.running)
	}
}

func TestStreamsInitialDelay(t *testing.T) {
	a := newApplication(t, 1)
	a.cfg.StreamsGroups.Default.InitialDelay = 3 * time.Second
	for _, process := range []string{"x", "y"} {
		if reply := a.heartbeat(a.start(process)); len(reply.ActiveTasks) > 0 || reply.Status[0].StatusCode != streams.AssignmentDelayed {
			t.Fatalf("%+v", reply.StreamsGroupHeartbeatResponse)
		}
	}
	a.advance(3 * time.Second)
	a.heartbeat(a.threads[1])
	if a.count(streams.Active) != 3 {
		t.Errorf("it runs %v", a.threads[1].running)
	}
}

func TestThreadThatDoesNotRevokeIsFenced(t *testing.T) {
	a := newApplication(t, 1)
	stuck := a.start("x")
	a.settle()
	a.threads = nil
	other := a.start("y")
	for range 22 {
		a.heartbeat(other)
		a.send(stuck)
		a.advance(5 * time.Second)
	}
	if code := protocol.Code(a.send(stuck).ErrorCode); code != protocol.UnknownMemberID || a.count(streams.Active) != 6 {
		t.Errorf("%v; the other runs %v", code, other.running)
	}
}

func TestTaskIsDescribedUntilItsRevocationIsConfirmed(t *testing.T) {
	a := newApplication(t, 1)
	slow := a.start("x")
	a.settle()
	a.threads = nil
	other, g := a.start("y"), a.m.groups["g"].(*streamsGroup)
	for range 5 {
		a.heartbeat(other)
		a.send(slow)
		a.advance(2 * time.Second)
	}
	if len(g.members[slow.id].Revoking) == 0 {
		t.Fatal("it has no task to give up")
	}
	for _, m := range g.described(a.image).Members {
		if want := slow.running.Wire().ActiveTasks; m.MemberID == slow.id && fmt.Sprint(m.Assignment.ActiveTasks) != fmt.Sprint(want) {
			t.Errorf("it is described with %v, but runs %v", m.Assignment.ActiveTasks, want)
		}
	}
}

func TestTopologyChangesWhileEmpty(t *testing.T) {
	a := newApplication(t, 1)
	old := a.start("x")
	a.settle()
	a.topic("c", 3)
	a.input = "c"
	if code := protocol.Code(a.heartbeat(a.start("y")).ErrorCode); code != protocol.StreamsInvalidTopologyEpoch {
		t.Fatalf("beside the old topology: %v", code)
	}
	a.stop(old)
	a.settle()
	if a.count(streams.Active) != 7 {
		t.Errorf("it runs %v", slices.Collect(maps.Keys(a.threads[0].running)))
	}
}

// A new instance copies state while the old one keeps running the tasks. After the
// warm-up time it gets the tasks that it has copied, also from another coordinator.
func TestWarmUp(t *testing.T) {
	for standbys := range 2 {
		a := newApplication(t, 1)
		a.cfg.StreamsGroups.Default.Standbys, a.cfg.StreamsGroups.Default.Warmup = standbys, 150*time.Second
		x := a.start("x")
		a.settle()
		y := a.start("y")
		a.settle()
		warming := y.running.Wire().WarmupTasks
		if len(warming) != 1 || len(x.running.Wire().ActiveTasks[0].Partitions) != 4 || a.count(streams.Active) != 6 {
			t.Fatalf("after 100 s: %v and %v", x.running, y.running)
		}
		a.reload()
		a.settle()
		if !reflect.DeepEqual(y.running.Wire().ActiveTasks[0], warming[0]) {
			t.Errorf("it warmed up %v and runs %v", warming, y.running)
		}
		a.checkSettled()
	}
}

func TestWarmUpEndsWhenTheOwnerLeaves(t *testing.T) {
	a := newApplication(t, 1)
	a.cfg.StreamsGroups.Default.Warmup = time.Hour
	x, y := a.start("x"), a.start("y")
	a.settle()
	if !y.running.Has(streams.Warmup) {
		t.Fatalf("it runs %v", y.running)
	}
	a.stop(x)
	a.heartbeat(y)
	if a.count(streams.Active) != 6 {
		t.Errorf("it runs %v", y.running)
	}
}

// Internal topics are created with the rights of a member. Whoever stored a newer
// topology must not borrow those of a member that never named its topics.
func TestStaleMemberCreatesNoTopics(t *testing.T) {
	a := newApplication(t, 1)
	a.changelog, a.topologyEpoch = "new", 1
	if reply := a.heartbeat(a.start("x")); len(reply.Missing) != 1 {
		t.Fatalf("the first member creates %v", reply.Missing)
	}
	a.changelog, a.topologyEpoch = "log", 0
	if reply := a.heartbeat(a.start("y")); len(reply.Missing) != 0 || reply.Status[0].StatusCode != streams.StaleTopology {
		t.Errorf("the stale member creates %v, status %v", reply.Missing, reply.Status)
	}
}

func TestMembersLearnWhenToReportOffsets(t *testing.T) {
	a := newApplication(t, 1)
	a.metadata(
		&metadata.ConfigRecord{ResourceType: metadata.ResourceGroup, ResourceName: "g", Name: "streams.task.offset.interval.ms", Value: new("45000")},
		&metadata.ConfigRecord{ResourceType: metadata.ResourceGroup, ResourceName: "g", Name: "streams.acceptable.recovery.lag", Value: new("7")},
	)
	if reply := a.send(a.start("p")); reply.TaskOffsetIntervalMillis != 45_000 || reply.AcceptableRecoveryLag != 7 {
		t.Errorf("every %d ms, and within a lag of %d", reply.TaskOffsetIntervalMillis, reply.AcceptableRecoveryLag)
	}
}
