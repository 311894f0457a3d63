package mirror

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

func TestPromotionNeedsAllOfTheSource(t *testing.T) {
	type ends = map[int32]kadm.ListedOffset
	for name, c := range map[string]struct {
		here       link.Partition
		partitions int
		there      ends
		want       bool
	}{
		"equal":               {link.Partition{End: 4}, 1, ends{0: {Offset: 4}}, true},
		"behind":              {link.Partition{End: 3, LogEnd: 4}, 1, ends{0: {Offset: 4}}, false},
		"ahead":               {link.Partition{End: 5}, 1, ends{0: {Offset: 4}}, false},
		"other records":       {link.Partition{End: 4, Diverged: true}, 1, ends{0: {Offset: 4}}, false},
		"an open transaction": {link.Partition{End: 4, Open: make([]link.Transaction, 1)}, 1, ends{0: {Offset: 4}}, false},
		"a new partition":     {link.Partition{}, 2, ends{0: {}, 1: {}}, false},
		"no end":              {link.Partition{}, 1, nil, false},
		"an error":            {link.Partition{}, 1, ends{0: {Err: kerr.LeaderNotAvailable}}, false},
	} {
		if err := checkEnd(statusWith(c.here).Topic("t"), c.partitions, c.there); (err == nil) != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A reversal or an undo truncates at these cuts.
func TestCutsOfAPromotion(t *testing.T) {
	open := []link.Transaction{{ProducerID: 7, FirstOffset: 2}}
	for name, c := range map[string]struct {
		phase    config.MirrorPhase
		note     note
		here     link.Partition
		want     link.Cut
		promoted bool
	}{
		"planned":                {config.Promoting, note{}, link.Partition{End: 4, SourceEnd: 4}, link.Cut{Offset: 4}, true},
		"behind the source":      {config.FailingOver, note{}, link.Partition{End: 4, SourceEnd: 9}, link.Cut{Offset: 4, Missing: 5}, true},
		"before its markers":     {config.FailingOver, note{}, link.Partition{End: 4, Open: open, Markers: 1}, link.Cut{Offset: 4, Aborted: open}, false},
		"after its markers":      {config.Ending, note{Cuts: []link.Cut{{Offset: 4, Aborted: open}}}, link.Partition{End: 6}, link.Cut{Offset: 4, Aborted: open, Markers: 2}, true},
		"during an undo":         {config.FailingOver, note{Undone: []link.Cut{{Offset: 2, Markers: 1}}}, link.Partition{End: 4}, link.Cut{Offset: 2, Markers: 1}, true},
		"the undo has truncated": {config.FailingOver, note{Undone: []link.Cut{{Offset: 4, Markers: 1}}}, link.Partition{End: 4}, link.Cut{Offset: 4}, true},
	} {
		change, _ := idleMirror(t).nextStep(topicView(t, c.phase, c.note), &link.Topic{Name: "t", State: c.phase, Partitions: []link.Partition{c.here}}, c.note)
		var n note
		if err := json.Unmarshal([]byte(change.Notes[topicNotes+"t"]), &n); err != nil || fmt.Sprint(n.Cuts[0]) != fmt.Sprint(c.want) || change.Promote != c.promoted {
			t.Errorf("%s: the cuts are %+v, and promoted is %v: %v", name, n.Cuts, change.Promote, err)
		}
	}
}

func TestOnlyAFailoverTakesOverAPauseOfRetention(t *testing.T) {
	for name, c := range map[string]struct {
		phase                 config.MirrorPhase
		retentionMs           string
		paused, warns, pauses bool
	}{
		"a failover":      {config.FailingOver, "5", true, true, true},
		"without a pause": {config.FailingOver, "5", false, true, false},
		"nothing expires": {config.FailingOver, "-1", true, false, false},
		"a promotion":     {config.Promoting, "5", true, true, false},
	} {
		v := topicView(t, config.Mirroring, note{Configs: map[string]string{"retention.ms": c.retentionMs}}, "retention.ms", c.retentionMs)
		v.differences.RetentionPaused = c.paused
		if notices, pauses := idleMirror(t).planRetention(v, []string{"t"}, c.phase); (len(notices) > 0) != c.warns || pauses != c.pauses {
			t.Errorf("%s: %q, %v", name, notices, pauses)
		}
	}
}
