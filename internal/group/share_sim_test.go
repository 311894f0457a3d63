package group

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/share/state"
	"ottla/internal/testkit/race"
)

// shareSim is a share group with clients, and a share coordinator that may fail.
type shareSim struct {
	*harness
	clients [5]shareClient
	jobs    []*stateJob // begun, not finished
	stored  map[state.Key]bool
	used    map[state.Key]bool // was assigned
	faults  bool
}

type shareClient struct {
	epoch    int32
	topics   []string
	changed  bool
	assigned []state.Key
}

// TestShareGroupSimulation runs heartbeats, lost answers, failed writes, failed
// initializations and moves of the coordinator. Only initialized partitions are
// assigned, none is reset after that, a compacted log gives the same group, and
// without faults every subscribed partition gets a reader.
func TestShareGroupSimulation(t *testing.T) {
	for seed := range race.Less[uint64](60, 10) {
		s := &shareSim{harness: newHarness(t, seed), stored: map[state.Key]bool{}, used: map[state.Key]bool{}, faults: true}
		s.cfg.ShareGroups.MaxSize = 10
		s.cfg.ShareGroups.Default.ConsumerGroup = config.ConsumerGroup{SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second, AssignmentInterval: time.Second}
		for i := range s.clients {
			s.subscribe(i)
		}
		for range 200 {
			s.step()
		}
		s.faults, s.failing = false, false
		for i := range 5 * len(s.clients) {
			s.beat(i % len(s.clients))
			s.finishJobs()
			s.advance(time.Second)
		}
		s.checkReaders()
		if live, loaded := durableShares(s.m), durableShares(s.loaded(true)); live != loaded {
			t.Errorf("live:\n%s\nloaded:\n%s", live, loaded)
		}
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func (s *shareSim) fault() bool { return s.faults && s.rng.IntN(6) == 0 }

func (s *shareSim) subscribe(i int) {
	s.clients[i].topics, s.clients[i].changed = [][]string{{"t"}, {"u"}, {"t", "u"}}[s.rng.IntN(3)], true
}

func (s *shareSim) step() {
	s.failing = s.fault()
	switch i := s.rng.IntN(len(s.clients)); s.rng.IntN(14) {
	case 0:
		s.subscribe(i)
	case 1:
		name, n := []string{"t", "u"}[i%2], 0
		if t := s.image.TopicByName(name); t != nil {
			n = t.NumPartitions()
		}
		s.topic(name, int32(n+1))
	case 2, 3:
		s.advance(time.Duration(s.rng.IntN(15)) * time.Second)
	case 4, 5:
		s.finishJobs()
	case 6:
		s.jobs = nil
		s.reload()
	case 7:
		s.clients[i].epoch = epochLeave
		fallthrough
	default:
		s.beat(i)
	}
}

func (s *shareSim) beat(i int) {
	c, job := &s.clients[i], &stateJob{}
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: string(rune('a' + i)), MemberEpoch: c.epoch}
	if c.changed || c.epoch == epochJoin {
		req.SubscribedTopicNames = c.topics
	}
	records, resp := s.m.shareGroupHeartbeat(s.at(), Client{}, req, job)
	written := !s.failing || len(records) == 0
	s.do(coordinator.Output{Records: records})
	switch {
	case resp == nil && written:
		s.jobs = append(s.jobs, job)
	case resp == nil:
		_, _ = s.m.finish(s.at(), job, false) // writes nothing
	case !written || s.fault():
	case resp.ErrorCode != 0 || c.epoch == epochLeave:
		c.epoch, c.assigned = epochJoin, nil
	default:
		if c.epoch, c.changed = resp.MemberEpoch, false; resp.Assignment != nil {
			s.take(c, resp.Assignment)
		}
	}
}

func (s *shareSim) take(c *shareClient, a *kmsg.ShareGroupHeartbeatResponseAssignment) {
	c.assigned = nil
	for _, tp := range a.TopicPartitions {
		for _, p := range tp.Partitions {
			key := state.NewKey("g", tp.TopicID, p)
			if c.assigned, s.used[key] = append(c.assigned, key), true; !s.stored[key] || !slices.Contains(c.topics, s.image.TopicByID(tp.TopicID).Name) {
				s.t.Errorf("%v is assigned to a subscriber of %v; initialized: %t", key, c.topics, s.stored[key])
			}
		}
	}
}

func (s *shareSim) finishJobs() {
	for _, job := range s.jobs {
		for i, op := range job.ops {
			if s.fault() {
				job.ops[i].Err = protocol.CoordinatorNotAvailable
			} else if s.stored[op.Key] = true; s.used[op.Key] && s.m.stateJobs["g"] == job {
				s.t.Errorf("%v is reset while it is in use", op.Key)
			}
		}
		records, _ := s.m.finish(s.at(), job, true)
		s.do(coordinator.Output{Records: records})
	}
	s.jobs = nil
}

func (s *shareSim) checkReaders() {
	for _, c := range s.clients {
		for _, op := range newShareGroup(s.m, "g").uninitialized(s.image, c.topics) {
			if len(c.assigned) == 0 || !slices.ContainsFunc(s.clients[:], func(c shareClient) bool { return slices.Contains(c.assigned, op.Key) }) {
				s.t.Errorf("%v has no reader, or its subscriber no work: %v", op.Key, s.clients)
			}
		}
	}
}

func durableShares(m *Machine) string {
	g := m.groups["g"].(*shareGroup)
	text := fmt.Sprint(g.meta, g.assignment, g.target, g.topics, m.kept.bytes.Load())
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		text += fmt.Sprint(id, *g.members[id])
	}
	return text
}

// A share group that is away for a year must still get the records that retention has kept.
func TestShareGroupExpiresOnlyWithoutProgress(t *testing.T) {
	w := newOffsetWorld(t)
	w.topic("kept", 1)
	w.topic("deleted", 1)
	sim := &shareSim{harness: w.harness, stored: map[state.Key]bool{}, used: map[state.Key]bool{}}
	beat := func(group string, epoch int32, job *stateJob, topics ...string) {
		req := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: topics}
		records, _ := w.m.shareGroupHeartbeat(w.at(), Client{}, req, job)
		w.do(coordinator.Output{Records: records})
	}
	for group, topics := range map[string][]string{"one": {"kept"}, "both": {"kept", "deleted"}, "gone": {"deleted"}} {
		job := &stateJob{}
		beat(group, epochJoin, job, topics...)
		sim.jobs = append(sim.jobs, job)
	}
	sim.finishJobs()
	w.changed(&metadata.RemoveTopicRecord{TopicID: topicID("deleted")})
	beat("waits", epochJoin, nil, "missing")
	w.do(w.m.expire(w.at(), timerKey{}))
	if got := fmt.Sprint(w.m.sorted()); got != "[both one waits]" {
		t.Errorf("while a member waits for its topic: %s", got)
	}
	w.cfg.Groups.RetentionCheckInterval = 24 * time.Hour
	w.advance(365 * 24 * time.Hour)
	if live, loaded := fmt.Sprint(w.m.sorted()), fmt.Sprint(w.loaded(true).sorted()); live != "[both one]" || loaded != live {
		t.Errorf("after a year: %s, and after a load %s", live, loaded)
	}
}

// The coordinator dies after any record of the deletion. Then the topic is created again and one group returns.
func TestShareGroupReturnsAfterATornDeletion(t *testing.T) {
	const tombstones = 3 // of a group
	for written := range 2*tombstones + 1 {
		w := newOffsetWorld(t)
		w.topic("t", 1)
		s := &shareSim{harness: w.harness, stored: map[state.Key]bool{}, used: map[state.Key]bool{}}
		s.clients[0].topics = []string{"t"}
		job := &stateJob{}
		records, _ := w.m.shareGroupHeartbeat(w.at(), Client{}, &kmsg.ShareGroupHeartbeatRequest{GroupID: "abandoned", MemberID: "m", SubscribedTopicNames: []string{"t"}}, job)
		w.do(coordinator.Output{Records: records})
		s.jobs = append(s.jobs, job)
		join := func() {
			s.beat(0)
			s.finishJobs()
			s.advance(time.Second)
			s.beat(0)
		}
		join()
		s.clients[0].epoch = epochLeave
		s.beat(0)
		w.changed(&metadata.RemoveTopicRecord{TopicID: topicID("t")})

		deletion := w.m.expire(w.at(), timerKey{}).Records
		if len(deletion) != 2*tombstones {
			t.Fatalf("the deletion has %d records", len(deletion))
		}
		w.do(coordinator.Output{Records: deletion[:written]})
		w.reload()
		id := w.newTopic("t", 9)
		w.changed(&metadata.PartitionRecord{TopicID: id})
		join()
		if got := s.clients[0].assigned; !slices.Equal(got, []state.Key{state.NewKey("g", id, 0)}) {
			t.Errorf("after %d records the member gets %v", written, got)
		}
		w.do(w.m.expire(w.at(), timerKey{}))
		if got := fmt.Sprint(w.m.sorted()); got != "[g]" || durableShares(w.m) != durableShares(w.loaded(true)) {
			t.Errorf("after %d records the next check leaves %s, and a load gives %s", written, got, durableShares(w.loaded(true)))
		}
	}
}
