package controller

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"ottla/internal/protocol"
)

func TestUnexpectedErrorIsLogged(t *testing.T) {
	c, q := newController(t)
	var lines bytes.Buffer
	c.o.Log = slog.New(slog.NewTextHandler(&lines, &slog.HandlerOptions{Level: slog.LevelWarn}))
	q.lead()
	c.background.Wait()
	for _, err := range []error{errors.New("unheard of"), protocol.InvalidRequest, errOutdated} {
		_, _ = submit(t.Context(), c, func(*view) (none outcome[int], _ error) { return none, err })
	}
	if got := lines.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, `reason="unheard of" remedy=`) {
		t.Errorf("want one line with the cause and a remedy, got: %s", got)
	}
}
