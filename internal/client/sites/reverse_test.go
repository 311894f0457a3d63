package sites

import (
	"slices"
	"testing"

	"ottla/internal/mirror/link"
)

// Only a held topic is truncated or deleted.
func TestWhichTopicsAReversalHolds(t *testing.T) {
	for name, c := range map[string]struct {
		copied, there    bool
		selects, exclude []string
		held, notice     bool
	}{
		"a copy":                    {copied: true, there: true, held: true},
		"no longer selected":        {copied: true, there: true, selects: []string{"other*"}, held: true},
		"excluded":                  {copied: true, there: true, exclude: []string{"t"}, notice: true},
		"deleted on the other side": {copied: true, notice: true},
		"never copied":              {notice: true},
		"created on each side":      {there: true, held: true},
		"of another application":    {there: true, selects: []string{"other*"}},
	} {
		forward, exist, out := &link.Status{Sync: new(link.Sync)}, map[string]string{}, &Reversed{Result: new(link.Result)}
		if forward.Settings.Topics = c.selects; c.copied {
			forward.Topics = []link.Topic{{Name: "t", State: link.Promoted}}
		}
		if c.there {
			exist["t"] = "there"
		}
		hold := (&Reversal{Exclude: c.exclude}).hold(t.Context(), forward, map[string]string{"t": "here"}, exist, out)
		if slices.Contains(hold.Topics, "t") != c.held || (len(out.Notices) > 0) != c.notice {
			t.Errorf("%s: it holds %q, and says %q", name, hold.Topics, out.Notices)
		}
	}
}
