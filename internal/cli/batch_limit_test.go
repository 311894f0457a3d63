package cli

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/testkit/clienttest"
)

func TestBatchesKeepToTheLimitOfTheirTopic(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("from", 1)
		r.Create("small", 1, "max.message.bytes=2000")
		lines, large := strings.Join(clienttest.Fillers("k", 100), "\n"), strings.Repeat("x", 5000)
		var want []string
		for _, c := range []struct{ line, input, writes, says string }{
			{line: "produce small", input: lines, writes: lines},
			{line: "produce from", input: lines},
			{line: "copy from small", writes: lines},
			{line: "produce small -z zstd", input: lines + "\n" + large, writes: lines + "\n" + large},
			{line: "produce small", input: large, says: "-X max.request.size"},
		} {
			if code, _, notes := inBubble(r, c.line, c.input, func() {}); (code == 0) != (c.says == "") || !strings.Contains(notes, c.says) {
				r.Errorf("%s: exit %d, %.300q", c.line, code, notes)
			}
			if c.writes != "" {
				want = append(want, strings.Split(c.writes, "\n")...)
			}
			var got []string
			for _, record := range r.Committed("small") {
				got = append(got, string(record.Value))
			}
			if !slices.Equal(got, want) {
				r.Fatalf("after %s, the topic has %d records, want the %d that were written", c.line, len(got), len(want))
			}
		}
	})
}
