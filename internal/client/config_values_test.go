package client

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func TestConfigValuesInWords(t *testing.T) {
	for _, c := range [][3]string{
		{"retention.ms", "604800000", "7 days"}, {"retention.ms", "5400001", "1 hour 30 minutes 1 millisecond"},
		{"retention.ms", "-1", "unlimited"}, {"flush.ms", "9223372036854775807", "unlimited"}, {"local.retention.ms", "-2", "-2"},
		{"log.retention.hours", "36", "1 day 12 hours"}, {"segment.bytes", "1073741824", "1 GiB"}, {"segment.bytes", "2000000", "2 MB"},
		{"max.message.bytes", "1048588", "1048588 bytes"}, {"broker.rack", " 7 days", " 7 days"}, {"min.insync.replicas", "2", "2"},
	} {
		words := FormatConfigValue(c[0], c[1])
		if value, err := ParseConfigValue(c[0], c[2]); words != c[2] || value != c[1] {
			t.Errorf("%q: printed %q, read %q, %v", c, words, value, err)
		}
	}
	random := rand.New(rand.NewPCG(1, 0))
	for range 300 {
		value := strconv.FormatInt(random.Int64()>>random.IntN(63)<<random.IntN(32), 10)
		for _, name := range []string{"retention.ms", "retention.bytes", "offsets.retention.minutes"} {
			if back, err := ParseConfigValue(name, FormatConfigValue(name, value)); back != value {
				t.Errorf("%s=%s comes back as %s, %v", name, value, back, err)
			}
		}
	}
}

func TestAmbiguousConfigValuesAreRefused(t *testing.T) {
	for _, setting := range []string{
		"retention.ms=1 month", "retention.ms=6M", "retention.ms=1,5 days", "retention.ms=1h30", "retention.ms=-1 day", "retention.ms=1 000 ms",
		"segment.ms=unlimited", "retention.bytes=1G", "retention.bytes=1 gb", "retention.bytes=7 days",
	} {
		name, text, _ := strings.Cut(setting, "=")
		if got, err := ParseConfigValue(name, text); err == nil || !strings.Contains(err.Error(), "such as") {
			t.Errorf("%s: %v, %v", setting, got, err)
		}
	}
}
