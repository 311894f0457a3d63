package config

import (
	"strings"
	"testing"
)

func TestWithoutUnit(t *testing.T) {
	for setting, want := range map[string]string{
		"retention.ms=7d":          "604800000",
		"retention.ms=1h30m":       "5400000",
		"retention.ms=010s":        "10000",
		"retention.ms=-1":          "-1",
		"retention.ms=1h30":        "1h30",
		"retention.ms=6M":          "retention.ms=6M: the unit M is not one of d, h, m, ms, s, w",
		"retention.ms=1GiB":        "retention.ms=1GiB: the unit GiB is not one of d, h, m, ms, s, w",
		"log.retention.hours=1w":   "168",
		"log.retention.hours=90m":  "log.retention.hours=90m: give a multiple of 1h",
		"segment.bytes=1.5 GiB":    "1610612736",
		"ottla.memory.max=2GB":     "2000000000",
		"broker.rack=1d":           "1d",
		"ssl.keystore.password=1x": "1x",
	} {
		key, value, _ := strings.Cut(setting, "=")
		got, err := WithoutUnit(key, value)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s gives %q, want %q", setting, got, want)
		}
	}
	b, err := Load(Sources{Set: []string{"ottla.memory.max=2GiB"}})
	if err != nil || b.Ottla.MemoryMax != 2<<30 {
		t.Errorf("--set does not take a unit: %v", err)
	}
}
