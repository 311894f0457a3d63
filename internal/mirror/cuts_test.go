package mirror

import (
	"fmt"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

// The cut is from the time 100. The topic has got a second partition since.
func TestWhatAConsistentFailoverTruncates(t *testing.T) {
	const stays, refused = "[]", "refused"
	inCut := map[string]link.CutTopic{"t": {ID: idHere, SinceMs: 50, Cuts: cutsAt(4)}}
	for name, c := range map[string]struct {
		note   note
		topics map[string]link.CutTopic
		want   string
	}{
		"it is in the cut":          {note{SinceMs: 50}, inCut, "[4 0]"},
		"it was created later":      {note{SinceMs: 101}, nil, "[0 0]"},
		"the source has deleted it": {note{SinceMs: 100}, nil, stays},
		"it is open already":        {note{SinceMs: 50, ID: idHere}, inCut, stays},
		"it was resumed":            {note{SinceMs: 60}, inCut, refused},
		"it was resumed later":      {note{SinceMs: 101, CompleteMs: 70}, nil, refused},
		"it was copied anew":        {note{SinceMs: 50}, map[string]link.CutTopic{"t": {ID: "other", SinceMs: 50}}, refused},
	} {
		v, cut := topicView(t, config.Paused, c.note).with(t, partitionRecord(1)), &link.ConsistentCut{AtMs: 100, Topics: c.topics}
		all, err := truncationsOf(v, cut)
		got := fmt.Sprint(all["t"].Ends())
		if err != nil {
			got = refused
		}
		if notice := v.leftOut(cut)["t"]; got != c.want || (notice != "") != (got == stays) {
			t.Errorf("%s: got %s and the notice %q, want %s", name, got, notice, c.want)
		}
	}
}

// The cut is at offset 4, and a second old.
func TestWhenACutHasArrived(t *testing.T) {
	const whole, waits, never = "whole", "waits", "never"
	for name, c := range map[string]struct {
		here         link.Partition
		id, sourceID string
		want         string
	}{
		"all is here":                 {link.Partition{End: 4, Matches: true}, "", idThere, whole},
		"a record is not committed":   {link.Partition{End: 3, LogEnd: 4, Matches: true}, "", idThere, waits},
		"the logs are not compared":   {link.Partition{End: 4}, "", idThere, waits},
		"the logs differ":             {link.Partition{End: 4, Matches: true, Diverged: true}, "", idThere, waits},
		"no leader":                   {link.Partition{Leader: -1}, "", idThere, waits},
		"another topic in the source": {link.Partition{End: 4, Matches: true}, "", "other", waits},
		"it was copied anew":          {link.Partition{End: 4, Matches: true}, "other", idThere, never},
		"compacted since the cut":     {link.Partition{End: 4, Matches: true, Gaps: []link.Gap{{From: 3, AgeMs: 1000}}}, "", idThere, never},
		"compacted before the cut":    {link.Partition{End: 4, Matches: true, Gaps: []link.Gap{{From: 3, AgeMs: 1001}}}, "", idThere, whole},
		"compacted beyond the cut":    {link.Partition{End: 9, Matches: true, Gaps: []link.Gap{{From: 4}}}, "", idThere, whole},
	} {
		cut := &link.ConsistentCut{Topics: map[string]link.CutTopic{"t": {ID: c.id, SourceID: c.sourceID, Cuts: cutsAt(4)}}}
		p, got := &pendingCut{ConsistentCut: cut, lacking: map[string][]int32{"t": {0}}}, whole
		if !p.advance(topicView(t, config.Mirroring, note{SourceID: idThere}), statusWith(c.here), time.Second) {
			got = never
		} else if len(p.lacking) > 0 {
			got = waits
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
