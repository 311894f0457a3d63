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
