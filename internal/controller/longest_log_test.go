package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// What a broker of a row registers.
var (
	current  = []metadata.BrokerFeature{{Name: FeatureLogEnds, MaxSupportedVersion: LogEndsVersion}}
	previous = []metadata.BrokerFeature{{Name: FeatureLogEnds}}
	kafka    = []metadata.BrokerFeature{}
)

// withLogEnds is partitionOf for brokers that have sent log ends. Broker 1 registers first, and the others current.
func withLogEnds(t *testing.T, live []int32, p metadata.PartitionRecord, first []metadata.BrokerFeature, ends protocol.LogEnds, more ...metadata.Message) *view {
	t.Helper()
	v := partitionOf(t, live, p, append(more, elrOn)...)
	var records []metadata.Message
	for m := range v.img.Records() {
		if b, ok := m.(*metadata.RegisterBrokerRecord); ok {
			if b.Features = current; b.BrokerID == 1 && first != nil {
				b.Features = first
			}
			records = append(records, b)
		}
	}
	v, err := v.after(records)
	if err != nil {
		t.Fatal(err)
	}
	v.logEnds = map[int32]logEnds{}
	for id, e := range ends {
		e.TopicID, e.LeaderEpoch = uuid(0xe, 1), 5
		v.logEnds[id] = logEnds{{e.TopicID, 0}: e}
	}
	return v
}

func endAt(epoch int32, offset int64) protocol.LogEnd {
	return protocol.LogEnd{LastEpoch: epoch, Offset: offset}
}

// damagedAt is a log that ended at offset 100 of epoch 4.
func damagedAt(offset int64, complete bool) protocol.LogEnd {
	return protocol.LogEnd{LastEpoch: 4, Offset: offset, Doubt: &protocol.LogDoubt{LastEpoch: 4, Offset: 100, Complete: complete}}
}

// outcomeOf describes the election of a change.
func outcomeOf(c *partitionChange) string {
	m := c.build()
	switch {
	case len(c.chosen.untold) > 0:
		return fmt.Sprint("waits for ", c.chosen.untold)
	case m == nil || m.Leader < 0:
		return "none"
	case !c.chosen.unclean:
		return fmt.Sprint(m.Leader, " clean")
	case m.LastKnownELR == nil:
		return fmt.Sprint(m.Leader, " behind")
	}
	return fmt.Sprint(m.Leader)
}

// The replicas are 1 to 3, and broker 2 has led last.
func TestLongestLogLeads(t *testing.T) {
	type ends = protocol.LogEnds
	all, two, third := []int32{1, 2, 3}, []int32{1, 2}, []int32{3}
	gone := protocol.LogEnd{LastEpoch: -1, Offset: protocol.LogIsGone, Doubt: &protocol.LogDoubt{LastEpoch: -1}}
	for _, row := range []struct {
		name      string
		kind      election
		live, elr []int32
		first     []metadata.BrokerFeature
		ends      ends
		want      string
	}{
		{"all run", electOnline, all, nil, nil, ends{1: endAt(4, 9), 2: endAt(4, 8), 3: endAt(3, 20)}, "1"},
		{"the last leader wins a tie", electOnline, all, nil, nil, ends{1: endAt(4, 9), 2: endAt(4, 9), 3: endAt(4, 9)}, "2"},
		{"one has not told", electOnline, all, nil, nil, ends{1: endAt(4, 9), 2: endAt(4, 9)}, "waits for [3]"},
		{"one is away", electOnline, two, nil, nil, ends{1: endAt(4, 9), 2: endAt(4, 9)}, "none"},
		{"an eligible one is away", electOnline, two, third, nil, ends{1: endAt(4, 9), 2: endAt(4, 9)}, "none"},
		{"all are gone", electOnline, all, nil, nil, ends{1: gone, 2: gone, 3: gone}, "none"},

		{"the damage is covered", electOnline, all, nil, nil, ends{1: endAt(4, 20), 2: damagedAt(99, true), 3: endAt(4, 100)}, "3 clean"},
		{"the damage is not covered", electOnline, all, nil, nil, ends{1: endAt(4, 20), 2: damagedAt(50, true), 3: endAt(4, 99)}, "3"},
		{"the damaged log may have been longer", electOnline, all, nil, nil, ends{1: endAt(4, 20), 2: damagedAt(99, false), 3: endAt(4, 100)}, "3"},
		{"the same end in another epoch", electEmpty, two, nil, nil, ends{1: endAt(5, 100), 2: damagedAt(99, true)}, "1 behind"},

		{"asked for, beside a dead eligible one", electEmpty, two, third, nil, ends{1: endAt(4, 20), 2: damagedAt(99, true)}, "2 behind"},
		{"asked for, before the ends are told", electEmpty, two, third, nil, ends{1: endAt(4, 20)}, "waits for [2]"},
		{"asked for, without the last leader", electEmpty, []int32{1, 3}, []int32{2}, nil, ends{1: endAt(4, 20), 3: endAt(4, 21)}, "3 behind"},
		{"asked for, with the intact last leader", electEmpty, two, nil, nil, ends{1: endAt(4, 20), 2: endAt(4, 21)}, "2"},
		{"asked for, and all are gone", electEmpty, two, nil, nil, ends{1: gone, 2: gone}, "2 behind"},

		{"allowed", electUnclean, []int32{1, 3}, []int32{2}, nil, ends{1: endAt(4, 20), 3: endAt(4, 21)}, "3 behind"},
		{"allowed, before the ends are told", electUnclean, []int32{1, 3}, []int32{2}, nil, nil, "waits for [1 3]"},
		{"allowed, but only a damaged log runs", electUnclean, []int32{2}, nil, nil, ends{2: damagedAt(99, true)}, "none"},
		{"allowed, and a damaged log is the longest", electUnclean, two, nil, nil, ends{1: endAt(4, 20), 2: damagedAt(99, true)}, "2 behind"},

		{"0.8.0 tells without an ELR", electEmpty, two, nil, previous, ends{2: endAt(4, 9)}, "waits for [1]"},
		{"0.8.0 does not tell beside an ELR", electEmpty, two, third, previous, ends{2: endAt(4, 9)}, "2"},
		{"Kafka never tells", electEmpty, []int32{1, 3}, []int32{2}, kafka, ends{3: endAt(4, 9)}, "1 behind"},
		{"beside Kafka the last leader waits for no broker", electOnline, two, nil, kafka, ends{2: endAt(4, 9)}, "2"},
	} {
		p := metadata.PartitionRecord{Replicas: all, EligibleLeaderReplicas: row.elr, LastKnownELR: []int32{2}, Leader: -1}
		v := withLogEnds(t, row.live, p, row.first, row.ends)
		topic := v.img.TopicByName("t")
		c := v.change(topic, topic.Partition(0))
		c.election = row.kind
		if got := outcomeOf(c); got != row.want {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}

// Both changes take the only replica in sync away from a topic that allows unclean elections.
func TestAllowedElectionFollowsTheLogEnds(t *testing.T) {
	for name, change := range map[string]func(*view) []metadata.Message{
		"the leader is fenced": func(v *view) []metadata.Message { return fence(v, 3, 0) },
		"its move is cancelled": func(v *view) []metadata.Message {
			m, _ := reassign(v, "t", 0, nil, true)
			return []metadata.Message{m}
		},
	} {
		all := []int32{1, 2, 3}
		p := metadata.PartitionRecord{Replicas: all, AddingReplicas: []int32{3}, RemovingReplicas: []int32{1}, ISR: []int32{3}, Leader: 3}
		v := withLogEnds(t, all, p, nil, nil, setting(uncleanKey, "true"))
		v, err := v.after(change(v))
		if err != nil {
			t.Fatal(name, err)
		}
		var sent []protocol.LogEnd
		var got []string
		for id := range int32(2) {
			e := protocol.LogEnd{TopicID: uuid(0xe, 1), LeaderEpoch: 6, Offset: int64(id)}
			v.logEnds[id+1], sent = logEnds{{e.TopicID, 0}: e}, append(sent, e)
			for _, m := range electLongest(v, sent) {
				got = append(got, fmt.Sprint("end ", id+1, " elects ", m.(*metadata.PartitionChangeRecord).Leader))
			}
		}
		if !slices.Equal(got, []string{"end 2 elects 2"}) {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// The broker is alive, and never tells its end.
func TestElectLeadersGivesUpOnASilentBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := oneNode(t)
		req := registration(2, 1)
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: FeatureLogEnds, MaxSupportedVersion: LogEndsVersion})
		epoch := c.RegisterBroker(t.Context(), req).BrokerEpoch
		c.BrokerHeartbeat(t.Context(), &kmsg.BrokerHeartbeatRequest{BrokerID: 2, BrokerEpoch: epoch, CurrentMetadataOffset: c.Image().Offset})
		id := create(t, c, "t", 1).ID
		m := metadata.NewPartitionChangeRecord()
		m.TopicID, m.PartitionID, m.Leader, m.Replicas, m.Directories = id, 0, metadata.NoLeader, []int32{2, 3}, make([]metadata.UUID, 2)
		m.ISR, m.EligibleLeaderReplicas = []int32{}, []int32{3}
		if _, err := submit(t.Context(), c, func(*view) (outcome[bool], error) { return outcome[bool]{records: []metadata.Message{m}}, nil }); err != nil {
			t.Fatal(err)
		}
		resp := c.ElectLeaders(t.Context(), &kmsg.ElectLeadersRequest{Version: 2, ElectionType: 1, TimeoutMillis: 2000})
		if resp.ErrorCode != 0 || !strings.HasPrefix(deref(resp.Topics[0].Partitions[0].ErrorMessage), "Broker 2 runs") {
			t.Errorf("%+v", resp)
		}
	})
}

// The recorded leader is only the likeliest one then, and may lack the marker of an aborted transaction.
func TestSurvivorOfAQuorumIsBehindIfAnotherLogIsEmpty(t *testing.T) {
	all := []int32{1, 2, 3}
	for want, third := range map[string]protocol.LogEnd{"1": endAt(4, 8), "1 behind": endAt(-1, 0)} {
		p := metadata.PartitionRecord{Replicas: all, ISR: all, Leader: 1}
		forgetISR(&p, []int32{2, 3})
		v := withLogEnds(t, all, p, nil, protocol.LogEnds{1: endAt(4, 9), 2: endAt(4, 9), 3: third})
		topic := v.img.TopicByName("t")
		if got := outcomeOf(v.change(topic, topic.Partition(0))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
