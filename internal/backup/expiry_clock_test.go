package backup

import (
	"testing"
	"time"

	"ottla/internal/backup/point"
)

func TestExpiryAfterAWrongClock(t *testing.T) {
	for name, c := range map[string]struct {
		times []int64
		want  int64
	}{
		"right":        {[]int64{70, 80, 85, 95}, 2},
		"once ahead":   {[]int64{70, 9000, 85, 95}, 2},
		"ahead lately": {[]int64{70, 80, 9000, 95}, 1},
		"once behind":  {[]int64{70, 92, 1, 95}, 0},
		"behind now":   {[]int64{7000, 8000, 9000, 95}, 0},
	} {
		var x index
		for i, ms := range c.times {
			x.Firsts = append(x.Firsts, point.Name{Series: point.Series{Number: int64(i)}, Time: ms})
		}
		if got := x.oldestFor(time.UnixMilli(100), 10*time.Millisecond); got != c.want {
			t.Errorf("%s: series %d is the oldest, want %d", name, got, c.want)
		}
	}
}
