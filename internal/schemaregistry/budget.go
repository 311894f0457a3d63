package schemaregistry

import (
	"context"
	"strings"

	"ottla/internal/budgets"
)

// Budgets is a budgets.Source. It reports what this node has last read, and does not load the log.
func (r *Registry) Budgets(u *budgets.Uses) {
	use := budgets.Use{Limit: int64(r.capacity), Refusals: r.refusals.Load()}
	if s := r.store.last(); s != nil {
		use.Used, use.Users = int64(s.size), s.tally
	}
	u[budgets.Schemas], u[budgets.ParsedSchemas] = use, r.parser.use()
}

// tally names the largest prefix of subjects, since that is what a team has. It takes a longer
// one while that has most of the bytes: all teams may begin with "com.".
func (s *state) tally(ctx context.Context, t *budgets.Tally) {
	prefix, bytes := s.largestBelow("")
	for ctx.Err() == nil {
		longer, part := s.largestBelow(prefix)
		if longer == prefix || part <= bytes/2 {
			break
		}
		prefix, bytes = longer, part
	}
	t.Add("subject prefix", prefix, int64(bytes))
}

// largestBelow returns the largest of the prefixes that have one more word.
func (s *state) largestBelow(prefix string) (largest string, size int) {
	sums := map[string]int{}
	for name, bytes := range s.sizes {
		rest, below := strings.CutPrefix(name, prefix)
		if !below {
			continue
		}
		if i := strings.IndexAny(rest, ".-_:/"); i >= 0 {
			name = name[:len(prefix)+i+1]
		}
		if sums[name] += bytes; sums[name] > size {
			largest, size = name, sums[name]
		}
	}
	return largest, size
}
