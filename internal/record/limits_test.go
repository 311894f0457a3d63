package record

import (
	"errors"
	"strings"
	"testing"

	"ottla/internal/testkit/race"
)

func TestLimitsOfDecompressionHaveARemedy(t *testing.T) {
	race.Skip(t)
	c := NewCodecs()
	wideWindow := unhex(t, "28b52ffd"+"e0"+"ffffffffffffff0f"+"010000")
	for want, records := range map[string][]byte{"128 MiB": bomb(t, c, Zstd, make([]byte, 1<<20)), "8 MiB,": wideWindow} {
		b := raw(t, 1, records)
		b[atAttributes+1] |= byte(Zstd)
		b.setCRC()
		rules := looseRules()
		_, err := c.Validate(b, &rules)
		if e, ok := errors.AsType[*InvalidError](err); !ok || !strings.Contains(e.Remedy, want) {
			t.Errorf("want a remedy with %q, got %#v", want, err)
		}
	}
}
