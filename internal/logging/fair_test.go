package logging

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestClientsShareTheLog(t *testing.T) {
	const seconds = 300
	for _, c := range []struct {
		name string
		// noise is the cause of 100 lines a second. The client "quiet" has a new subject every other second.
		noise       func(i int) cause
		most, quiet int
	}{
		{"its own retries", func(int) cause { return cause{"quiet", "same"} }, subjectBurst + seconds/10, seconds / 2},
		{"another client", func(i int) cause { return cause{"noisy", fmt.Sprint(i)} }, burst + seconds, seconds / 2},
		{"countless clients", func(i int) cause { return cause{fmt.Sprint(i), "same"} }, sharedBy * (burst + seconds), 0},
	} {
		s := newSink()
		for i := range 100 * seconds {
			by, message := c.noise(i), "noise"
			if i%200 == 199 {
				by, message = cause{"quiet", fmt.Sprint(i)}, "news"
			}
			slog.New(s).InfoContext(CausedBy(by.client, by.subject), message)
			s.now += 10 * time.Millisecond
		}
		lines := s.take()
		if noise, news := strings.Count(lines, "noise"), strings.Count(lines, "news"); noise > c.most || news < c.quiet {
			t.Errorf("%s: %d lines of noise, and %d others", c.name, noise, news)
		}
		for _, b := range s.lines.reasons {
			if n := len(b.shares.rested); n > sharedBy*burst {
				t.Errorf("%s: %d limits are kept", c.name, n)
			}
		}
	}
}
