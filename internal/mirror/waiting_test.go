package mirror

import (
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

func statusWith(p link.Partition) *link.Status {
	return &link.Status{Topics: []link.Topic{{Name: "t", State: config.Mirroring, ID: "here", SourceID: "there", Partitions: []link.Partition{p}}}}
}

func needing(end int64) map[string]need {
	return map[string]need{"t": {id: "here", sourceID: "there", ends: []int64{end}}}
}

// The source gets one record a round, and the mirror always lacks those of the last rounds.
func TestGroupsOfALaggingMirrorAdvance(t *testing.T) {
	const lag = 100
	for bytes, mostBehind := range map[int]int64{0: lag * 3 / 2, maxWaitingBytes: lag * 3} {
		var q snapshots
		q.add(newSnapshot(nil, moment{}, needing(1<<40))) // the source has lost these records
		for round := int64(1); round < 20*lag; round++ {
			s := newSnapshot(nil, moment{elapsed: time.Duration(round) * syncInterval}, needing(round))
			s.bytes = bytes
			q.add(s)
			q.advance(statusWith(link.Partition{Matches: true, End: max(0, round-lag), Stable: max(0, round-lag)}))
			if n := len(q.waiting); n > maxWaiting || bytes > 0 && n > minWaiting {
				t.Fatalf("%d snapshots of %d bytes wait", n, bytes)
			}
			if round < 3*lag {
				continue
			}
			if q.usable == nil {
				t.Fatalf("with %d bytes none is usable in round %d", bytes, round)
			}
			if behind := round - q.usable.needs["t"].ends[0]; behind < lag || behind > mostBehind {
				t.Fatalf("with %d bytes the groups are %d rounds behind in round %d", bytes, behind, round)
			}
		}
	}
}

func TestWhatHoldsGroupsBack(t *testing.T) {
	for name, c := range map[string]struct {
		p           link.Partition
		waited      time.Duration
		held, stuck bool
	}{
		"all is here":           {p: link.Partition{Matches: true, End: 5, Stable: 5}},
		"a later transaction":   {p: link.Partition{Matches: true, End: 9, Stable: 5}},
		"a lag":                 {p: link.Partition{Matches: true, End: 4, Stable: 4}, waited: time.Hour, held: true},
		"no marker":             {p: link.Partition{Matches: true, End: 9, Stable: 4}, held: true},
		"a hanging transaction": {p: link.Partition{Matches: true, End: 9, Stable: 4}, waited: time.Hour, held: true, stuck: true},
		"another log":           {p: link.Partition{End: 9, Blocked: true}, held: true, stuck: true},
	} {
		if l := newSnapshot(nil, moment{}, needing(5)).lacks(statusWith(c.p), c.waited); (l.text != "") != c.held || l.stuck != c.stuck {
			t.Errorf("%s: %+v", name, l)
		}
	}
}

func TestSnapshotEndsWithItsTopic(t *testing.T) {
	q := snapshots{usable: newSnapshot(nil, moment{}, needing(1))}
	q.add(newSnapshot(nil, moment{}, needing(2)))
	status := statusWith(link.Partition{Matches: true, End: 5, Stable: 5})
	status.Topics[0].ID = "copied anew"
	q.advance(status)
	if q.usable != nil || len(q.waiting) > 0 {
		t.Errorf("left are %+v", q)
	}
}

func TestRedriveGetsOnlyItsOwnProgress(t *testing.T) {
	at := func(offset int64) link.Group {
		return link.Group{Topics: map[string]map[int32]link.Position{"t": {0: {Offset: offset, Metadata: "redrive id 2"}}}}
	}
	status := statusWith(link.Partition{Matches: true, Start: 3, End: 9})
	if moves := safeMoves("ottla-redrive-g", link.Group{}, at(8), status); len(moves) > 0 {
		t.Errorf("without usable progress: %+v", moves)
	}
	if mv := safeMoves("ottla-redrive-g", at(1), at(8), status)[0]; mv.bounds.Clamp(mv.to.Offset) != 1 {
		t.Errorf("its progress is moved: %+v", mv)
	}
	if mv := safeMoves("g", at(1), at(8), status)[0]; mv.bounds.Clamp(mv.to.Offset) != 3 {
		t.Errorf("a group stays below the first record: %+v", mv)
	}
}

func TestSharePositionOfKafka(t *testing.T) {
	for lag, want := range map[int64][2]int64{0: {10, 0}, 2: {4, 4}, 6: {4, 0}, -1: {4, 6}} {
		position, repeats := sharePosition(&kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{StartOffset: 4, Lag: lag}, 10)
		if !reflect.DeepEqual(position, link.Position{Offset: want[0]}) || repeats != want[1] {
			t.Errorf("with the lag %d it is %+v, and %d repeat", lag, position, repeats)
		}
	}
}
