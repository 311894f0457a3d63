package sites

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

var topicID = [16]byte{1}

func described(partitions int) kmsg.MetadataResponseTopic {
	return kmsg.MetadataResponseTopic{Topic: new("t"), TopicID: topicID, Partitions: make([]kmsg.MetadataResponseTopicPartition, partitions)}
}

// logs has the start and the end of each partition of the topic "t".
type logs [][2]int64

func (l logs) listed() (starts, ends kadm.ListedOffsets) {
	starts, ends = kadm.ListedOffsets{"t": {}}, kadm.ListedOffsets{"t": {}}
	for p, bounds := range l {
		starts["t"][int32(p)], ends["t"][int32(p)] = kadm.ListedOffset{Offset: bounds[0]}, kadm.ListedOffset{Offset: bounds[1]}
	}
	return starts, ends
}

// saved lists the offsets that a copy takes from these logs, if producer 7 has written all records.
func (l logs) saved(s *SavedTopic) string {
	offsets := make([][]int64, len(l))
	for p, bounds := range l {
		for offset := max(bounds[0], s.ranges()[int32(p)].Next); offset < bounds[1]; offset++ {
			if s.beyond(&kgo.Record{Partition: int32(p), Offset: offset, ProducerID: 7}) {
				offsets[p] = append(offsets[p], offset)
			}
		}
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(offsets), "[] "), "] [", " and ")
}

func configsOf(pairs ...string) kadm.ResourceConfigs {
	all := kadm.ResourceConfigs{{Name: "t"}}
	for i := 0; i < len(pairs); i += 2 {
		all[0].Configs = append(all[0].Configs, kadm.Config{Key: pairs[i], Value: &pairs[i+1], Source: kmsg.ConfigSourceDynamicTopicConfig})
	}
	return all
}

// The cut of partition 0 is at offset 4. Other partitions were added later.
func TestWhatTheOldSideGivesUp(t *testing.T) {
	const deleted, byRelease040 = "deleted", -1
	compact, delay := configsOf("cleanup.policy", "compact,delete", "delete.retention.ms", "86400000"), configsOf(config.DelayTarget, "other")
	open := []link.Transaction{{ProducerID: 7, FirstOffset: 3}, {ProducerID: 8, FirstOffset: 2}}
	for name, c := range map[string]struct {
		old, new               logs
		configs, newConfigs    kadm.ResourceConfigs
		aborted                []link.Transaction
		sourceID               string
		hoursAgo               int
		wantEnds, saved, tells string
	}{
		"no tail":                 {old: logs{{0, 4}}, new: logs{{0, 9}}, wantEnds: "[4]"},
		"a tail":                  {old: logs{{0, 6}}, new: logs{{0, 9}}, wantEnds: "[4]", saved: "4 5"},
		"a tail that has expired": {old: logs{{6, 6}}, new: logs{{6, 9}}, wantEnds: "[4]"},
		"an open transaction":     {old: logs{{0, 6}}, new: logs{{0, 9}}, aborted: open, wantEnds: "[4]", saved: "3 4 5"},
		"trimmed there":           {old: logs{{0, 5}}, new: logs{{2, 9}}, wantEnds: "[4]", saved: "4", tells: "keeps older records"},
		"trimmed here":            {old: logs{{2, 4}}, new: logs{{0, 9}}, wantEnds: "[4]", tells: "has older records"},

		"a partition added on both": {old: logs{{0, 4}, {0, 2}}, new: logs{{0, 4}, {0, 5}}, wantEnds: "[4 0]", saved: "0 1"},
		"a partition added here":    {old: logs{{0, 4}, {0, 1}}, new: logs{{2, 9}}, wantEnds: deleted, saved: "0 1 and 0", tells: "fewer partitions"},
		"another topic":             {old: logs{{1, 3}}, new: logs{{0, 9}}, sourceID: "other", wantEnds: deleted, saved: "1 2", tells: "another topic"},

		"compacted":                   {old: logs{{0, 4}}, new: logs{{2, 9}}, configs: compact, hoursAgo: 11, wantEnds: "[4]", tells: "keeps older records"},
		"compacted with a tail":       {old: logs{{0, 5}}, new: logs{{2, 9}}, configs: compact, wantEnds: "[4] or anew", saved: "0 1 4", tells: "keeps older records"},
		"compacted, open transaction": {old: logs{{0, 5}}, new: logs{{0, 9}}, configs: compact, aborted: open, wantEnds: "[2] or anew", saved: "3 4"},
		"tombstones may be gone":      {old: logs{{0, 4}}, new: logs{{2, 9}}, configs: compact, hoursAgo: 13, wantEnds: "[0]", saved: "0 1", tells: "tombstones"},
		"the promotion has no time":   {old: logs{{0, 4}}, new: logs{{0, 9}}, configs: compact, hoursAgo: byRelease040, wantEnds: "[0]", tells: "tombstones"},
		"nothing was written there":   {old: logs{{0, 4}}, new: logs{{0, 4}}, configs: compact, hoursAgo: 13, wantEnds: "[4]"},
		"compacted only here":         {old: logs{{0, 4}}, new: logs{{0, 9}}, configs: compact, newConfigs: configsOf(), hoursAgo: 13, wantEnds: "[4]"},

		"delivered here":  {old: logs{{2, 5}, {0, 0}}, new: logs{{1, 9}, {0, 0}}, configs: delay, wantEnds: "[0 0]", saved: "4", tells: "may be pending"},
		"delivered there": {old: logs{{0, 4}}, new: logs{{2, 9}}, configs: delay, wantEnds: "[4]"},
	} {
		s := &sides{configs: c.configs, newConfigs: c.newConfigs}
		if c.newConfigs == nil {
			s.newConfigs = c.configs
		}
		s.starts, s.ends = c.old.listed()
		s.newStarts, s.newEnds = c.new.listed()
		promotion := &link.Promotion{Ms: time.Now().Add(-time.Duration(c.hoursAgo) * time.Hour).UnixMilli()}
		if c.hoursAgo == byRelease040 {
			promotion = nil
		}
		tail := newTail(new(described(len(c.old))), &link.Topic{SourceID: cmp.Or(c.sourceID, client.FormatID(topicID)), Cuts: []link.Cut{{Offset: 4, Aborted: c.aborted}}})
		notice := tail.plan(s, promotion)
		ends := fmt.Sprint(tail.truncation().Ends())
		if tail.replaced {
			ends = deleted
		} else if tail.truncation().Compacted {
			ends += " or anew"
		}
		if saved := c.old.saved(tail.SavedTopic); ends != c.wantEnds || saved != c.saved || tail.hasRecords() != (saved != "") {
			t.Errorf("%s: it is to be %s, and saves %q (%v); want %s and %q", name, ends, saved, tail.hasRecords(), c.wantEnds, c.saved)
		}
		if !strings.Contains(notice, c.tells) || c.tells == "" && notice != "" {
			t.Errorf("%s: the notice is %q, want %q", name, notice, c.tells)
		}
	}
}

func TestOnlyHeldTopicsOfAPromotionHaveTails(t *testing.T) {
	const none, whole, beyondCuts = 0, 1, 2
	held, promoted := link.Topic{Name: "t", State: config.Held}, link.Topic{Name: "t", State: link.Promoted, ID: "id", SourceID: "source"}
	mirroring := link.Topic{Name: "t", State: config.Mirroring, ID: "id"}
	for name, c := range map[string]struct {
		here, there link.Topic
		idThere     string
		dryRun      bool
		want        int
	}{
		"held and promoted":        {here: held, there: promoted, idThere: "id", want: beyondCuts},
		"created again there":      {here: held, there: promoted, idThere: "other", want: whole},
		"created on each side":     {here: held, idThere: "id", want: whole},
		"not promoted yet":         {here: held, there: mirroring, idThere: "id", want: none},
		"still writable here":      {there: promoted, idThere: "id", want: none},
		"a plan before it is held": {there: promoted, idThere: "id", dryRun: true, want: beyondCuts},
		"already a copy":           {here: mirroring, there: promoted, idThere: "id", dryRun: true, want: none},
	} {
		forward, back := &link.Status{Topics: []link.Topic{c.there}}, &link.Status{Topics: []link.Topic{c.here}}
		topics := (&Reversal{DryRun: c.dryRun}).heldTopics(forward, back, map[string]string{"t": c.idThere}, []string{"t"})
		if (len(topics) == 0) != (c.want == none) || slices.Contains(topics, forward.Topic("t")) != (c.want == beyondCuts) {
			t.Errorf("%s: %+v", name, topics)
		}
	}
}

func TestCutFallsToTheFirstDifference(t *testing.T) {
	differs := func(at int64) VerifiedPartition {
		return VerifiedPartition{Verified: link.Verified{Difference: "another record", DiffersAt: at}}
	}
	failed := VerifiedPartition{Error: "no answer"}
	for name, c := range map[string]struct {
		tail     tail
		verified VerifiedPartition
		want     int64
	}{
		"equal":                    {tail{replaced: true}, VerifiedPartition{}, 4},
		"different":                {tail{}, differs(2), 2},
		"different beyond the cut": {tail{}, differs(5), 4},
		"unknown":                  {tail{}, failed, 4},
		"unknown and deleted":      {tail{replaced: true}, failed, 0},
		"unknown and copied anew":  {tail{anew: true}, failed, 0},
	} {
		c.tail.SavedTopic = &SavedTopic{cuts: []link.Cut{{Offset: 4}}}
		c.tail.lowerCut(&c.verified)
		if got := c.tail.cuts[0].Offset; got != c.want {
			t.Errorf("%s: the cut is at %d, want %d", name, got, c.want)
		}
	}
}
