package config

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestSettingsThatPause(t *testing.T) {
	for setting, want := range map[string]string{
		"log.retention.ms=0":                  "retention by time",
		"log.retention.ms=forever":            "retention by time",
		"log.retention.hour=720":              "retention by time",
		"log.retention.days=30":               "retention by time",
		"log.retention.seconds=2592000":       "retention by time",
		"kafka.log.retention.hours=720":       "retention by time",
		"cfg.log.retention.hours=720":         "retention by time",
		"log.retention=720h":                  "retention by time",
		"log.retension.hrs=720":               "retention by time",
		"retention.ms=-1":                     "retention by time",
		"log.cleanup.policy=compcat":          "retention and compaction",
		"log.cleanup.polcy=compact":           "retention and compaction",
		"log.cleaner.delete.retention.ms=x":   "compaction",
		"offset.retention.minutes=100000":     "the expiry of offsets",
		"ottla.retention.pause=true":          "retention and the expiry of offsets",
		"log.retention.days=3":                "",
		"log.retention.hour=1":                "",
		"log.retention.check.interval.mss=10": "",
		"cordoned.log.dirs=/typo":             "",
	} {
		name, value, _ := strings.Cut(setting, "=")
		b, _ := mustLoad(t, "").With(map[string]string{name: value}, nil)
		got := ""
		for _, c := range b.Ignored() {
			got += c.Pauses()
		}
		topic, _ := b.TopicInForce(nil)
		if keeps := topic.RetentionMs < 0 || !topic.Delete; got != want || keeps != strings.Contains(want, "retention") ||
			topic.CompactionPaused != strings.Contains(want, "compaction") || b.OffsetsExpire() == strings.Contains(want, "offsets") {
			t.Errorf("%s pauses %q, want %q: %+v", setting, got, want, topic)
		}
		if own, _ := b.TopicInForce(map[string]string{"retention.ms": "5"}); want == "retention by time" && own.RetentionMs != 5 {
			t.Errorf("%s pauses a topic with a retention of its own", setting)
		}
	}
}

func TestInvalidTopicConfigAffectsOnlyItself(t *testing.T) {
	b := mustLoad(t, "log.retention.bytes=9")
	got, err := b.Topic(map[string]string{"retention.ms": "x", "min.insync.replicas": "2", "delete.retention.ms": "-5", RemoteEnable: "ture"})
	if err == nil || got.RetentionMs != -1 || got.RetentionBytes != 9 || got.MinInsyncReplicas != 2 || !got.CompactionPaused || !got.Remote.Enable {
		t.Errorf("%v: %+v", err, got)
	}
	if got, err := b.Topic(map[string]string{"cleanup.policy": "delete,compcat"}); err == nil || got.Delete {
		t.Errorf("%v: %+v", err, got)
	}
}

func TestAlterationKeepsLimitsOfTheMachine(t *testing.T) {
	b := mustLoad(t, "")
	b.Ottla.MemoryMax, b.Ottla.OpenFilesMax, b.Network.PossibleConnections, b.Network.MaxConnections = 1<<28, 100, 50, 50
	got, _ := b.With(nil, map[string]string{"log.retention.ms": "5"})
	if !reflect.DeepEqual(got.Ottla, b.Ottla) || !reflect.DeepEqual(got.Network, b.Network) {
		t.Errorf("%+v, %+v", got.Ottla, got.Network)
	}
}

func TestLongestOffsetsRetention(t *testing.T) {
	if got := mustLoad(t, "offsets.retention.minutes=2147483647").Groups.OffsetsRetention; got < 200*365*24*time.Hour {
		t.Errorf("the retention is %v", got)
	}
}

func TestSuggestionWorksAtItsLevel(t *testing.T) {
	for typo, want := range map[string][2]string{ // in a file, and as a dynamic config
		"log.retention.hour=2000":       {"log.retention.hours=2000", "log.retention.ms=7200000000"},
		"log.retention.hour=30d":        {"log.retention.hours=720", "log.retention.ms=2592000000"},
		"log.retention.min=-1":          {"log.retention.minutes=-1", "log.retention.ms=-1"},
		"log.retention.min=20000":       {"log.retention.minutes=20000", "log.retention.ms=1200000000"},
		"log.retention.seconds=2592000": {"log.retention.ms=2592000000", "log.retention.ms=2592000000"},
		"log.retention.hour=long":       {"log.retention.hours", "log.retention.ms"},
	} {
		name, value, _ := strings.Cut(typo, "=")
		dynamic, _ := mustLoad(t, "").With(nil, map[string]string{name: value})
		for i, b := range []*Broker{mustLoad(t, typo), dynamic} {
			if got := b.Ignored(); len(got) != 1 || !strings.HasSuffix(got[0].Reason, "is "+want[i]+" meant?") {
				t.Errorf("%s: %v, want %s", typo, got, want[i])
			}
		}
	}
}
