package mirror

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/service"
)

// The source begins at offset 5.
func TestWhatAStandbyTrims(t *testing.T) {
	type configs = map[string]string
	forEver := configs{"retention.ms": "-1"}
	for name, c := range map[string]struct {
		topic     string
		configs   configs
		committed []int64
		unlisted  error
		want      int64
	}{
		"a delay topic":           {"t", configs{config.DelayTarget: "other"}, nil, nil, 5},
		"any other topic":         {"t", forEver, []int64{9}, nil, 0},
		"a repartition topic":     {"a-repartition", forEver, []int64{9}, nil, 5},
		"of Streams before 2.2":   {"a-repartition", configs{"retention.ms": "9223372036854775807"}, []int64{9}, nil, 5},
		"of a join":               {"a-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic", forEver, []int64{9}, nil, 5},
		"a group is behind":       {"a-repartition", forEver, []int64{9, 3}, nil, 3},
		"no group reads it":       {"a-repartition", forEver, nil, nil, 0},
		"a group may be missing":  {"a-repartition", forEver, []int64{9}, errors.New("no answer"), 0},
		"it has a retention":      {"a-repartition", nil, []int64{9}, nil, 0},
		"it has a limit of bytes": {"a-repartition", configs{"retention.ms": "-1", "retention.bytes": "9"}, []int64{9}, nil, 0},
		"it is compacted":         {"a-repartition", configs{"cleanup.policy": "compact"}, []int64{9}, nil, 0},
	} {
		groups := &sourceGroups{offsets: link.Groups{}, unlisted: c.unlisted}
		for i, offset := range c.committed {
			groups.offsets.Set(fmt.Sprint(i), false, c.topic, 0, link.Position{Offset: offset})
		}
		var got int64
		if n := (&note{Configs: c.configs}); n.onlyTrimmed(c.topic) {
			var held error
			if got, held = doneBefore(c.topic, n, &link.Partition{SourceStart: 5}, groups); (held != nil) != (got < 5) {
				t.Errorf("%s: it is trimmed to %d, and the reason for that is: %v", name, got, held)
			}
		}
		if got != c.want {
			t.Errorf("%s: it is trimmed to %d, want %d", name, got, c.want)
		}
	}
}

// The source begins at offset 5, and this cluster at 0.
func TestARepartitionTopicThatCannotBeTrimmedIsDue(t *testing.T) {
	const name = "a-repartition"
	for _, c := range []struct {
		committed         int64
		retention, reason string
	}{
		{-1, "-1", "no group that the mirror follows"},
		{0, "-1", "the group app has not read"},
		{-1, "1000", ""},
	} {
		records := []metadata.Message{&metadata.TopicRecord{Name: name, TopicID: topicID}, partitionRecord(0)}
		for key, value := range map[string]string{config.MirrorName: "m", config.MirrorState: string(config.Mirroring), "retention.ms": c.retention} {
			records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: name, Name: key, Value: &value})
		}
		notes := map[string]*note{name: {Configs: map[string]string{"retention.ms": "-1"}}}
		v := view{&state{notes: notes, names: []string{name}}, "m", metadata.Empty()}.with(t, records...)
		status, groups := statusWith(link.Partition{SourceStart: 5, Matches: true}), &sourceGroups{offsets: link.Groups{}}
		if status.Topics[0].Name = name; c.committed >= 0 {
			groups.offsets.Set("app", false, name, 0, link.Position{Offset: c.committed})
		}
		s := &syncer{mirror: &mirror{Service: &Service{host: service.Host{Now: time.Now}}}}
		s.followStarts(t.Context(), v, nil, groups, status)
		due := len(s.trims) == 1 && s.trims[0].Goal == 5 && strings.Contains(s.trims[0].Reason, c.reason)
		if due != (c.reason != "") || len(s.seen.requests) > 0 {
			t.Errorf("%+v: due are %+v, and it would trim %+v", c, s.trims, s.seen.requests)
		}
	}
}

// The source's start was seen at the time 100.
func TestTrimmingWaitsForAllTopicsAndGroups(t *testing.T) {
	for name, c := range map[string]struct {
		topicMs  int64
		state    config.MirrorPhase
		groupsAt *time.Time
		want     bool
	}{
		"all is here":          {101, config.Mirroring, new(time.UnixMilli(101)), true},
		"a topic is behind":    {99, config.Paused, new(time.UnixMilli(101)), false},
		"a topic is promoted":  {0, link.Promoted, new(time.UnixMilli(101)), true},
		"groups are behind":    {101, config.Mirroring, new(time.UnixMilli(99)), false},
		"groups are not known": {101, config.Mirroring, nil, false},
	} {
		status := statusWith(link.Partition{CurrentMs: c.topicMs})
		status.Topics[0].State = c.state
		topics, groups := (&syncer{Sync: link.Sync{GroupsAt: c.groupsAt}}).behind(status, time.UnixMilli(100))
		if (len(topics) == 0 && !groups) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}

func TestOnlyALowerRetentionDeletesWhatTheSourceHas(t *testing.T) {
	for _, c := range []struct {
		name, here, there string
		want              bool
	}{
		{"retention.ms", "5", "5", false},
		{"retention.ms", "4", "5", true},
		{"retention.ms", "-1", "5", false},
		{"retention.ms", "5", "-1", true},
		{"retention.bytes", "0", "-1", true},
		{"retention.bytes", "6", "5", false},
		{"cleanup.policy", "delete", "compact", true},
		{"cleanup.policy", "compact", "delete", false},
	} {
		if topicView(t, config.Mirroring, note{Configs: map[string]string{c.name: c.there}}, c.name, c.here).keepsLess("t") != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}
