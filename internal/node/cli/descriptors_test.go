package cli

import (
	"math"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/rest"
)

// TestBoundDescriptors: files and connections divide the limit, and configured
// values are respected.
func TestBoundDescriptors(t *testing.T) {
	const most = math.MaxInt32
	one, both := []config.Listener{{}}, []config.Listener{{}, {Controller: true}}
	for name, c := range map[string]struct {
		limit              int64
		listeners          []config.Listener
		files, connections int32 // configured
		wantFiles, want    int32
		fails              string
	}{
		"unknown":                  {0, both, 0, most, 0, most, ""},
		"1,024":                    {1024, one, 0, most, 297, 519, ""},
		"a port of controllers":    {1024, both, 0, most, 297, 259, ""},
		"20,000":                   {20000, one, 0, most, 6986, 11549, ""},
		"a million":                {1 << 20, one, 0, most, 406272, 609408, ""},
		"unlimited":                {math.MaxInt64, one, 0, most, 416074905, 624112359, ""},
		"few connections wanted":   {1024, one, 0, 10, 297, 10, ""},
		"many files wanted":        {1024, one, 800, most, 800, 64, ""},
		"few files wanted":         {1024, one, 7, most, 6, 857, ""},
		"files leave nothing":      {1024, one, 864, most, 0, 0, "segments need 864 (ottla.open.files.max)"},
		"too few for the node":     {100, one, 0, most, 0, 0, "ottla.http.connections.max need 131"},
		"too few for both, barely": {134, one, 0, most, 0, 0, "leaves none for connections"},
	} {
		cfg := &config.Broker{Listeners: c.listeners, Ottla: config.Own{OpenFilesMax: c.files}, Network: config.Network{MaxConnections: c.connections}}
		err := boundDescriptors(cfg, c.limit)
		if c.fails != "" {
			if err == nil || !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%s: %v, want …%s…", name, err, c.fails)
			}
			continue
		}
		if err != nil || cfg.Ottla.OpenFilesMax != c.wantFiles || cfg.Network.MaxConnections != c.want {
			t.Errorf("%s: %d files and %d connections, %v; want %d and %d", name, cfg.Ottla.OpenFilesMax, cfg.Network.MaxConnections, err, c.wantFiles, c.want)
		}
	}
}

// Release 0.3.0 had no extra connections, and gave clients all that segments left.
func TestExtraConnectionsTakeNothingFromClients(t *testing.T) {
	for limit := int64(256); limit < 1<<22; limit += limit / 3 {
		for groups, listeners := range map[int64][]config.Listener{1: {{}}, 2: {{}, {Controller: true}}} {
			cfg := &config.Broker{Listeners: listeners, Network: config.Network{MaxConnections: math.MaxInt32}}
			if err := boundDescriptors(cfg, limit); err != nil {
				t.Fatal(err)
			}
			files, regular, extra := int64(cfg.Ottla.OpenFilesMax), int64(cfg.Network.MaxConnections), int64(cfg.Network.ExtraConnections)
			http := int64(cfg.HTTP.PossibleConnections) - config.MinHTTPConnections
			if config.MinHTTPConnections+http < min(limit/17, 1000) {
				t.Errorf("%d descriptors: only %d more HTTP connections", limit, http)
			}
			http -= int64(cfg.HTTP.BorrowedConnections)
			left := limit - 128 - limit/32
			if regular < (left-left*2/5)/groups || extra < min(regular/8, 1024) || files+http+groups*(regular+extra) > limit-128-limit/64 {
				t.Errorf("%d descriptors: %d files, and %d times %d regular and %d extra connections", limit, files, groups, regular, extra)
			}
			if got, had := rest.LimitsFor(0, int(files)).Requests, min(max(int(left*2/5/16), 16), 256); got < had {
				t.Errorf("%d descriptors: %d requests over HTTP, and were %d", limit, got, had)
			}
		}
	}
}
