package share

import (
	"testing"

	"ottla/internal/record"
)

func TestBatchExpiresWithItsNewestRecord(t *testing.T) {
	for name, c := range map[string]struct {
		limit timeLimit
		times []int64
		want  bool
	}{
		"all are older":       {100, []int64{99, 50}, true},
		"one is at the limit": {100, []int64{50, 100, 60}, false},
		"no timestamp":        {100, []int64{-1}, false},
		"no limit":            {0, []int64{50}, false},
	} {
		b := record.NewBuilder(record.BuilderOptions{})
		for _, ms := range c.times {
			b.Append(ms, nil, nil)
		}
		if batch, err := b.Build(); err != nil || c.limit.outdates(batch) != c.want {
			t.Errorf("%s: want %v: %v", name, c.want, err)
		}
	}
}
