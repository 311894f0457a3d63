package console

import (
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"ottla/internal/broker"
	"ottla/internal/config"
)

// A listener that other machines reach always has metrics and health. Console and
// registry need TLS or the operator's consent.
func TestExposedListener(t *testing.T) {
	for _, c := range []struct {
		key, value       string
		status, warnings int
	}{
		{"ottla.http.insecure", "false", http.StatusNotFound, 1},
		{"ottla.http.insecure", "true", http.StatusOK, 0},
		{"ottla.http.services", "", http.StatusNotFound, 0},
	} {
		t.Run(c.key+"="+c.value, func(t *testing.T) {
			cfg, err := config.Load(config.Sources{Flags: map[string]string{
				"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0", "ottla.http.listener": ":0", c.key: c.value,
			}})
			if err != nil {
				t.Fatal(err)
			}
			log := &logTail{}
			env := broker.OS(slog.New(slog.NewTextHandler(log, nil)))
			env.Listen = func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") }
			n, err := Start(t.Context(), cfg, env)
			if err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			base := strings.TrimSuffix(URLsOf(n.Node).Metrics, "/metrics")
			for path, want := range map[string]int{"/metrics": http.StatusOK, "/readyz": http.StatusOK, "/console/": c.status, "/subjects": c.status} {
				response, err := http.Get(base + path)
				if err != nil {
					t.Fatal(err)
				}
				response.Body.Close()
				if response.StatusCode != want {
					t.Errorf("%s: %s, want %d", path, response.Status, want)
				}
			}
			if got := strings.Count(log.String(), "set ottla.http.tls=true"); got != c.warnings {
				t.Errorf("%d warnings, want %d:\n%s", got, c.warnings, log)
			}
		})
	}
}
