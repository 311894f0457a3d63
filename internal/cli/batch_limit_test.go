package cli

import (
	"strings"
	"testing"

	"ottla/internal/testkit/clienttest"
)

func TestBatchesKeepToTheLimitOfTheirTopic(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("from", 1)
		r.Create("small", 1, "max.message.bytes=2000")
		lines, large := strings.Join(clienttest.Fillers("k", 100), "\n"), strings.Repeat("x", 5000)
		for _, c := range []struct{ line, input, says string }{
			{"produce from", lines, ""}, {"produce small", lines, ""}, {"copy from small", "", ""},
			{"produce small -z zstd", lines + "\n" + large, ""}, {"produce small", large, "-X max.request.size"},
		} {
			if code, _, notes := inBubble(r, c.line, c.input, func() {}); (code == 0) != (c.says == "") || !strings.Contains(notes, c.says) {
				r.Errorf("%s: exit %d, %.300q", c.line, code, notes)
			}
		}
	})
}
