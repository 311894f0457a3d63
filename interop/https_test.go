package interop

import (
	"fmt"
	"strings"
	"testing"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// TestHTTPS has four other implementations of TLS and HTTP. Each client verifies the node, is
// refused without a login, registers a schema, writes a record with it, and prints the topic.
func TestHTTPS(t *testing.T) {
	s := startSecured(t, "ottla.http.tls=true", "listener.name.http.ssl.client.auth=none", "ottla.http.services=registry,rest")
	url, ca := strings.Replace(s.HTTP, "http:", "https:", 1), s.dir+"/ca.pem"
	for name, command := range map[string]func(testing.TB) clients.Command{
		"curl": func(t testing.TB) clients.Command {
			target.Program(t, "curl")
			return clients.Command{Argv: []string{"sh", "curl/https.sh"}}
		},
		"java":   func(t testing.TB) clients.Command { return clients.Java(t, "Https") },
		"python": func(t testing.TB) clients.Command { return clients.Python(t, "https.py") },
		"node":   func(t testing.TB) clients.Command { return clients.Node(t, "https.cjs") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := command(t)
			c.Env = append(c.Env, "no_proxy=127.0.0.1", "NODE_EXTRA_CA_CERTS="+ca)
			out := outputOf(t, c, url, ca, "alice:hush-alice")
			mustMatch(t, out, `(?m)^401$`)
			mustMatch(t, out, fmt.Sprintf(`"value":"from %s"`, name))
		})
	}
}
