package server

import (
	"io"
	"slices"
	"testing"

	"ottla/internal/health"
)

func TestWarnings(t *testing.T) {
	of := func(listeners ...Usage) []health.Finding { return connectionWarnings(1, listeners) }
	full := func(name, key string) Usage { return Usage{Listener: name, Open: 2, Max: 2, Key: key} }
	for name, c := range map[string]struct {
		got  []health.Finding
		want []health.Code
	}{
		"room":              {of(Usage{Open: 1, Max: 2}), nil},
		"closed on purpose": {of(Usage{}), nil},
		"one shared limit":  {of(full("A", "k"), full("B", "k")), []health.Code{health.OutOfConnections}},
		"two limits":        {of(full("A", "a"), full("B", "b")), []health.Code{health.OutOfConnections, health.OutOfConnections}},
		"no accept":         {of(Usage{AcceptError: io.EOF}), []health.Code{health.AcceptFailing}},
		"two addresses":     {refusalWarnings(1, make([]Refusal, 2)), []health.Code{health.AddressRefused}},
	} {
		if !slices.EqualFunc(c.got, c.want, func(f health.Finding, code health.Code) bool { return f.Code == code }) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}
