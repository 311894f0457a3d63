package tier

import (
	"math"
	"testing"

	"ottla/internal/tier/extent"
)

// The extent ends at offset 10, has 100 bytes, and is from the time 50.
func TestWhichExtentsExpire(t *testing.T) {
	const noTime, noSize = math.MinInt64, -1
	for name, c := range map[string]struct {
		retention
		want bool
	}{
		"no retention":               {retention{limit: 10, excess: noSize, oldest: noTime}, false},
		"below the log start":        {retention{start: 10, excess: noSize, oldest: noTime}, true},
		"partly below the log start": {retention{start: 9, limit: 10, excess: noSize, oldest: noTime}, false},
		"too old":                    {retention{limit: 10, excess: noSize, oldest: 51}, true},
		"as old as the retention":    {retention{limit: 10, excess: noSize, oldest: 50}, false},
		"the rest has enough bytes":  {retention{limit: 10, excess: 100, oldest: noTime}, true},
		"the rest has too few bytes": {retention{limit: 10, excess: 99, oldest: noTime}, false},
		"above the high watermark":   {retention{limit: 9, excess: 100, oldest: 51}, false},
	} {
		if c.expires(&extent.Ref{End: 10, Bytes: 100, Time: 50}) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}
