package cli

import (
	"strings"
	"testing"

	"ottla/ottlatest"
)

func TestUnitsOfThrottle(t *testing.T) {
	for text, want := range map[string]byteCount{
		"1": 1, "1.5 MiB": 3 << 19, "50MB": 50 << 20, "50mb": 50 << 20, "50M": 50 << 20, "2k": 2 << 10, "1Gi": 1 << 30, "1gib": 1 << 30, "5b": 5,
		"0": 0, "-1": 0, "": 0, "M": 0, "1 day": 0, "9999999TiB": 0,
	} {
		var got byteCount
		if err := got.Set(text); got != want || (err == nil) != (want > 0) {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestCommandsTakeUnits(t *testing.T) {
	t.Parallel()
	ottla := typist(t, ottlatest.Start(t).Addr())
	for _, step := range [][2]string{
		{"quota set --user a producer_byte_rate=10MiB ottla.quota.storage.bytes=2GB", "2000000000 a - - producer_byte_rate 10485760"},
		{"quota set --user a producer_byte_rate=10x", "10 MiB"},
		{"quota set --user a request_percentage=1MiB", "not a number"},
		{"config broker 1 --set leader.replication.throttled.rate=1MiB", "altered"},
		{"topic create t", "created"},
		{"consume t -e -o @-2w -X fetch.max.bytes=2MiB -X max.request.size=1MB -X linger.ms=1s", ""},
		{"group reset-offsets g --topic t --by-duration 2weeks", "--execute"},
		{"group reset-offsets g --topic t --by-duration 999999w", "not a duration"},
		{"bench consume t --max-bytes 2GiB", "too large"},
	} {
		if got := ottla(step[0]); !strings.Contains(got, step[1]) || step[1] == "" && got != "" {
			t.Errorf("%s: %s", step[0], got)
		}
	}
}
