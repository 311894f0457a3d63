package config

import "testing"

func TestTrustedProxies(t *testing.T) {
	for entry, want := range map[string]string{
		"10.0.0.7": "10.0.0.7/32", "10.1.2.3/16": "10.1.0.0/16", "fd00::/8": "fd00::/8", "::ffff:10.0.0.7": "10.0.0.7/32",
		"proxy.example": "", "*": "", "10.0.0.7:80": "", "10.0.0.0/33": "",
	} {
		why := networks{}.Check("key", []string{entry})
		if got := parseNetwork(entry); (why != "") != (want == "") || why == "" && got.String() != want {
			t.Errorf("%s: %v, %q", entry, got, why)
		}
	}
}

func TestHTTPConnections(t *testing.T) {
	for _, c := range []struct {
		set, possible int32
		memory        int64
		want          int
	}{{0, 0, 0, 2048}, {0, 0, 256 << 20, 512}, {0, 100, 1 << 30, 100}, {5000, 100, 256 << 20, 5000}, {1, 0, 0, 64}} {
		if got := (HTTP{Connections: c.set, PossibleConnections: c.possible}).MaxConnections(c.memory); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
