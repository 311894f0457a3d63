package mirror

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
)

var (
	compactedTopic = map[string]string{"cleanup.policy": "compact"}
	delayTopic     = map[string]string{config.DelayTarget: "other"}
)

func sourceWith(id metadata.UUID, partitions int, end int64) *sourceLogs {
	described := &kmsg.MetadataResponseTopic{TopicID: id, Partitions: make([]kmsg.MetadataResponseTopicPartition, partitions)}
	return &sourceLogs{topics: map[string]*kmsg.MetadataResponseTopic{"t": described}, ends: kadm.ListedOffsets{"t": {0: {Offset: end}}}}
}

func TestWhichTopicsAnUndoTakes(t *testing.T) {
	const stays, refused, goesOn, deleted = "stays", "refused", "goes on", "deleted"
	same, recreated, gone := sourceWith(sourceTopicID, 1, 4), sourceWith(metadata.UUID{9}, 1, 9), new(sourceLogs)
	promoted, copied := note{ID: idHere, SourceID: idThere, Cuts: cutsAt(4)}, note{SourceID: idThere}
	undoing := func(configs map[string]string) note {
		return note{SourceID: idThere, Undone: cutsAt(4), Configs: configs}
	}
	for name, c := range map[string]struct {
		phase              config.MirrorPhase
		note               note
		source             *sourceLogs
		stop               link.Stop
		own                int64
		named, save, alone bool
		want               string
	}{
		"promoted":                      {note: promoted, source: same, want: "held at 4"},
		"own records":                   {note: promoted, source: same, own: 1, want: refused},
		"own records are saved":         {note: promoted, source: same, own: 1, save: true, want: "held at 4"},
		"promoted on its own":           {note: promoted, source: same, alone: true, want: stays},
		"promoted on its own and named": {note: promoted, source: same, named: true, save: true, want: "held at 4"},

		"the source has deleted it":       {note: promoted, source: gone, save: true, want: stays},
		"the only copy is named":          {note: promoted, source: gone, named: true, save: true, want: refused},
		"the source has lost records":     {note: promoted, source: sourceWith(sourceTopicID, 1, 3), want: stays},
		"the source has fewer partitions": {note: promoted, source: sourceWith(sourceTopicID, 0, 4), want: stays},
		"recreated here":                  {note: note{ID: "other", SourceID: idThere}, source: same, want: stays},
		"recreated there":                 {note: promoted, source: recreated, save: true, want: stays},
		"recreated and named":             {note: promoted, source: recreated, named: true, want: refused},
		"recreated, named and saved":      {note: promoted, source: recreated, named: true, save: true, want: deleted},

		"a sound copy":              {phase: config.Mirroring, note: copied, source: same, named: true, save: true, want: stays},
		"a copy that differs":       {phase: config.Mirroring, note: copied, source: same, stop: link.Differs, named: true, save: true, want: deleted},
		"a copy without tombstones": {phase: config.Mirroring, note: copied, source: same, stop: link.MissedTombstones, named: true, save: true, want: deleted},
		"a copy that lacks records": {phase: config.Mirroring, note: copied, source: same, stop: link.MissedRecords, named: true, save: true, want: stays},
		"a copy of a deleted topic": {phase: config.Mirroring, note: copied, source: gone, stop: link.Differs, named: true, save: true, want: stays},

		"repeated":                          {phase: config.Held, note: undoing(compactedTopic), source: same, want: goesOn},
		"repeated, and nothing is recopied": {phase: config.Held, note: undoing(nil), source: gone, want: goesOn},
		"repeated, and all is saved":        {phase: config.Held, note: note{SourceID: idThere, Undone: cutsAt(0), Replaced: true, Configs: compactedTopic}, source: recreated, want: goesOn},
		"repeated for the only delays":      {phase: config.Held, note: undoing(delayTopic), source: gone, want: refused},
		"repeated for the only keys":        {phase: config.Held, note: undoing(compactedTopic), source: recreated, want: refused},
	} {
		v, command, r := topicView(t, c.phase, c.note), &link.Command{SaveRecords: c.save}, &link.Result{Own: map[string]int64{"t": c.own}}
		if v.Promoted = !c.named && !c.alone; c.named {
			command.Topics = []string{"t"}
		}
		change, got := idleMirror(t).chooseUndone(v, command, c.source, statusWith(link.Partition{Stop: c.stop}), r), stays
		var held note
		switch {
		case len(r.Obstacles) > 0:
			got = refused
		case len(change.Topics) == 0 && len(r.Topics) > 0:
			got = goesOn
		case len(change.Topics) == 0 || json.Unmarshal([]byte(change.Topics[0].Notes[topicNotes+"t"]), &held) != nil:
		case held.Replaced && held.Undone[0].Offset == 0 && len(r.Replaced) == 1:
			got = deleted
		default:
			got = fmt.Sprint(change.Topics[0].Phase, " at ", held.Undone[0].Offset)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// The promotion was at offset 4.
func TestWhatAnUndoTruncates(t *testing.T) {
	openAt := func(offset int64) []link.Transaction { return []link.Transaction{{FirstOffset: offset}} }
	for name, c := range map[string]struct {
		configs map[string]string
		here    link.Partition
		start   kadm.ListedOffset
		want    link.Truncation
		waits   bool
	}{
		"a tail":                      {here: link.Partition{LogEnd: 6}, start: kadm.ListedOffset{Offset: 2}},
		"trimmed here":                {here: link.Partition{Start: 2, LogEnd: 6}},
		"compacted":                   {configs: compactedTopic, here: link.Partition{LogEnd: 5}, want: link.Truncation{Compacted: true}},
		"compacted without a tail":    {configs: compactedTopic, here: link.Partition{LogEnd: 4}, start: kadm.ListedOffset{Offset: 2}},
		"compacted and trimmed there": {configs: compactedTopic, here: link.Partition{LogEnd: 5}, start: kadm.ListedOffset{Offset: 2}, want: link.Truncation{Compacted: true, SaveBefore: map[int32]int64{0: 2}}},
		"delivered here":              {configs: delayTopic, here: link.Partition{Start: 1, LogEnd: 6}, want: link.Truncation{Anew: true}},
		"delivered on both sites":     {configs: delayTopic, here: link.Partition{Start: 2, LogEnd: 6}, start: kadm.ListedOffset{Offset: 2}},
		"the source's transaction":    {here: link.Partition{LogEnd: 6, Open: openAt(3)}},
		"a client's transaction":      {here: link.Partition{LogEnd: 6, Open: openAt(4)}, waits: true},
		"no leader here":              {here: link.Partition{Leader: -1}, waits: true},
		"no leader there":             {start: kadm.ListedOffset{Err: kerr.LeaderNotAvailable}, waits: true},
	} {
		v := topicView(t, config.Held, note{Undone: cutsAt(4), Configs: c.configs, Promotion: new(link.Promotion)})
		got, err := undoneTail(v, statusWith(c.here), "t", map[int32]kadm.ListedOffset{0: c.start})
		if c.want.Cuts = cutsAt(4); (err != nil) != c.waits || err == nil && encode(got) != encode(c.want) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}
