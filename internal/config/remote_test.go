package config

import "testing"

func TestTieringEndsOnlyIfItsLossIsAccepted(t *testing.T) {
	tiered, accepted := TopicRemote{Enable: true}, TopicRemote{DeleteOnDisable: true}
	for name, c := range map[string]struct {
		before, after Topic
		want          bool
	}{
		"it stays on":           {Topic{Remote: tiered}, Topic{Remote: tiered, Compact: true}, true},
		"it was never on":       {Topic{}, Topic{Compact: true}, true},
		"the loss is accepted":  {Topic{Remote: tiered}, Topic{Remote: accepted}, true},
		"the loss is not named": {Topic{Remote: tiered}, Topic{}, false},
		"it was compacted":      {Topic{Remote: tiered, Compact: true}, Topic{Remote: accepted}, false},
		"it becomes compacted":  {Topic{Remote: tiered}, Topic{Remote: accepted, Compact: true}, false},
	} {
		if err := c.before.CheckChange(&c.after); (err == nil) != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}
