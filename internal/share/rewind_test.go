package share

import (
	"testing"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/share/state"
)

// A reversal rewinds the groups just before its mirror begins, maybe by another node's clock.
func TestMirrorReplacesARewoundState(t *testing.T) {
	s := newShard(t)
	for _, verb := range []state.Verb{state.Initialize, state.Write} {
		if err := s.do(verb, "g", state.State{StartOffset: 10}); err != nil {
			t.Fatal(err)
		}
	}
	s.second()
	var err error
	s.at.Image, _, err = s.at.Image.Apply([]metadata.Message{
		&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "t", Name: config.MirrorName, Value: new("m")},
	}, 2, 1)
	if err != nil {
		t.Fatal(err)
	}
	targets := &coordinator.RewindTargets{Topics: map[string]map[int32]coordinator.RewindTarget{"t": {0: {TopicID: someTopic, LeaderEpoch: 1, End: 4}}}}
	var ticket coordinator.Ticket
	s.write(s.m.rewind(s.at, ticket, targets).Records)

	key := state.NewKey("g", someTopic, 0)
	if got := s.m.states[key].StartOffset; got != 4 {
		t.Fatalf("the group is rewound to %d", got)
	}
	_, own, err := s.m.mirror(s.at, &MirroredStates{Mirror: "m"}, &MirroredState{Key: key, SinceMs: s.at.Wall, StartOffset: 7})
	if own || err != nil {
		t.Errorf("the state counts as the group's own: %v; error %v", own, err)
	}
}
