package cli

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/ottlatest"
)

// typeLines returns a function that runs "input | command" and matches what it prints.
func typeLines(t *testing.T, replacements ...string) func(line string, code int, want string) {
	return func(line string, wantCode int, want string) {
		t.Helper()
		input, command, piped := strings.Cut(line, " | ")
		if !piped {
			input, command = "", line
		}
		code, out, errs := run(t, Streams{
			In: strings.NewReader(input), ReadFile: os.ReadFile,
			WriteFile: func(name string, content []byte) error { return os.WriteFile(name, content, 0o600) },
		}, strings.Fields(strings.NewReplacer(replacements...).Replace(command))...)
		text := strings.Join(strings.Fields(out+errs), " ")
		if code != wantCode || !regexp.MustCompile(want).MatchString(text) || regexp.MustCompile(`unable to|response size|hush`).MatchString(text) {
			t.Errorf("%s: exit %d, want %d and %s:\n%s%s", command, code, wantCode, want, out, errs)
		}
	}
}

func TestMessagesOfAPlainNode(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t, ottlatest.With(map[string]string{"ottla.http.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "1"}))
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>") }))
	defer page.Close()
	step := typeLines(t, "NODE", "-b "+node.Addr(), "HTTP", node.HTTPAddr(), "PAGE", page.URL)

	step("--version", 0, `^ottla \S+ \(Kafka`)
	step("topic list NODE -X security.protocol=SSL", 1, "has no TLS: set security.protocol")
	step("schema list --registry https://u:hush@HTTP", 1, "has no TLS")
	step("schema list --registry PAGE", 1, "does not come from a schema registry")

	step("/* a */ // b\n\"int\" | schema create s --registry http://HTTP", 0, "has id 1")

	step("topic create t -p 3 -c retention.ms=7d NODE", 0, "")
	step("topic config t --set segment.bytes=2MiB NODE", 0, "")
	step("topic config t --overrides NODE", 0, "retention.ms 604800000 .* segment.bytes 2097152")
	step("topic config t --set retention.ms=7months NODE", 2, "the unit months is not one of")

	step("a\nb | produce t -p 1 NODE", 0, "")
	step("a | produce t -p 3 NODE", 1, "no partition 3; it has 0 to 2")
	step("group reset-offsets g -t t:0 --to-earliest --execute NODE", 0, "")
	step("group lag g NODE", 0, "partitions without a commit: 2 .* t 1 - 2 - ")

	step("topic create checked -c confluent.value.schema.validation=true NODE", 0, "")
	step("a | produce checked NODE", 1, "record 1: INVALID_RECORD: The value does not start with a schema id")
	step("copy t checked NODE", 1, "does not start with a schema id")
	step("topic create keyed -c cleanup.policy=compact NODE", 0, "")
	step(strings.Repeat("k:v\n", 30)+"v | produce keyed -K: NODE", 1, "record 31: INVALID_RECORD: a compacted topic takes no record without a key")
}

func TestMessagesOfASecuredNode(t *testing.T) {
	t.Parallel()
	dir := filepath.ToSlash(t.TempDir())
	typeLines(t)("cluster certs 127.0.0.1 --client admin --dir "+dir, 0, "")
	text, _ := os.ReadFile(dir + "/127.0.0.1.properties")
	entries, _ := config.ParseProperties(string(text))
	settings := map[string]string{
		"listeners": "SSL://127.0.0.1:0", "ottla.http.listener": unusedAddr(t), "ottla.http.tls": "true", "listener.name.http.ssl.client.auth": "requested",
	}
	for _, e := range entries {
		settings[e.Name] = e.Value
	}
	node := ottlatest.Start(t, ottlatest.With(settings))
	step := typeLines(t, "NODE", "-b "+node.Addr(), "HTTP", node.HTTPAddr(), "ADMIN", "-F "+dir+"/admin.properties",
		"TRUST", "-X security.protocol=SSL -X ssl.ca.location="+dir+"/ca.pem")

	step("topic list NODE", 1, "the port speaks TLS: set security.protocol")
	step("schema list --registry http://HTTP", 1, "speaks TLS: give --registry a URL with https://")
	step("schema list --registry https://HTTP", 1, "certificate that is not accepted.*ssl.ca.location")
	step("schema list --registry https://HTTP TRUST", 1, "needs a valid login: set basic.auth.user.info")
	step(`"int" | schema create s --registry https://HTTP ADMIN`, 0, "has id 1")
	step("topic create keyed -c cleanup.policy=compact NODE ADMIN", 0, "")
	step("v | produce keyed NODE ADMIN", 1, "without a key")

	step("schema list NODE ADMIN", 0, `\bs\b`)
	step("schema list NODE ADMIN -X basic.auth.user.info=admin:hush", 1, `^ottla: the schema registry at \S+ needs a valid login`)
}

// unusedAddr returns an address below the ports that the system hands out, for a node
// that must name its port in its config.
func unusedAddr(t *testing.T) string {
	for port := 10_000 + os.Getpid()%9000; port < 20_000; port++ {
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			l.Close()
			return l.Addr().String()
		}
	}
	t.Fatal("no free port")
	return ""
}
