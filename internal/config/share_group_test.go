package config

import (
	"strings"
	"testing"
	"time"
)

func TestBackoffAndTTL(t *testing.T) {
	b := mustLoad(t, "")
	set := map[string]string{backoffKey: "1000", maxBackoffKey: "5000", recordTTLKey: "60000"}
	if g := b.ShareGroup(set); b.ValidateGroup(set) != nil || g.Backoff != time.Second || g.MaxBackoff != 5*time.Second || g.RecordTTLMs != 60_000 {
		t.Errorf("%+v, %v", g, b.ValidateGroup(set))
	}
	for _, configs := range []map[string]string{nil, {backoffKey: "soon", maxBackoffKey: "0", recordTTLKey: "-5"}} {
		if g := b.ShareGroup(configs); g.Backoff != 0 || g.MaxBackoff != 15*time.Minute || g.RecordTTLMs != 0 {
			t.Errorf("%v: %+v", configs, g)
		}
	}
	if g := mustLoad(t, RetentionPaused+"=true").ShareGroup(set); g.RecordTTLMs != 0 {
		t.Errorf("records expire after %d ms while retention is paused", g.RecordTTLMs)
	}
	for want, configs := range map[string]map[string]string{
		"900000":        {backoffKey: "900001"},
		"which is 1000": {backoffKey: "2000", maxBackoffKey: "1000"},
		recordTTLKey:    {recordTTLKey: "-1"},
	} {
		if err := b.ValidateGroup(configs); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", configs, err, want)
		}
	}
}

func TestReleaseBackoffOfKafka(t *testing.T) {
	b := mustLoad(t, "")
	for _, c := range []struct {
		configs        map[string]string
		first, longest time.Duration
	}{
		{map[string]string{releaseModeKey: "off", releaseBackoffKey: "5"}, 0, 15 * time.Minute},
		{map[string]string{releaseModeKey: "Fixed"}, 2 * time.Second, 2 * time.Second},
		{map[string]string{releaseModeKey: "exponential", releaseBackoffKey: "1000"}, time.Second, time.Minute},
		{map[string]string{releaseModeKey: "exponential", maxReleaseBackoffKey: "1000"}, time.Second, time.Second},
	} {
		if g, err := b.ShareGroup(c.configs), b.ValidateGroup(c.configs); err != nil || g.Backoff != c.first || g.MaxBackoff != c.longest {
			t.Errorf("%v: from %v to %v, %v", c.configs, g.Backoff, g.MaxBackoff, err)
		}
	}
	if b.ValidateGroup(map[string]string{releaseModeKey: "off", backoffKey: "5"}) == nil {
		t.Error("two backoffs that contradict each other are accepted")
	}
}
