package cli

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/config"
	"ottla/internal/node"
	"ottla/internal/node/console"
)

// site is a cluster of one node with all services, on one side of a mirror.
type site struct {
	*testing.T
	terminal  bool
	node      node.Node
	data, url string
	// flags end each command.
	flags string
	env   []string

	mu  sync.Mutex
	log bytes.Buffer
}

var withAuthorizer = map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}

func startSite(t *testing.T, set map[string]string) *site {
	s := &site{T: t, data: t.TempDir()}
	all := map[string]string{"log.dirs": s.data, "listeners": "PLAINTEXT://127.0.0.1:0", "ottla.http.listener": "127.0.0.1:0", "offsets.topic.num.partitions": "1"}
	maps.Copy(all, set)
	cfg, err := config.Load(config.Sources{Flags: all})
	s.check(err)
	s.node, err = console.Start(t.Context(), cfg, broker.OS(slog.New(slog.NewTextHandler(s, &slog.HandlerOptions{Level: slog.LevelDebug}))))
	s.check(err)
	t.Cleanup(func() { s.node.Close() })
	s.url, s.flags = "http://"+s.node.MonitoringAddr().String(), " -b "+s.node.Addr()
	s.env = []string{cli.RegistryEnv + "=" + s.url}
	return s
}

func (s *site) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

// stop returns the log.
func (s *site) stop() string {
	s.check(s.node.Close())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.log.Len() == 0 {
		s.Error("the log is empty")
	}
	return s.log.String()
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) file(name, content string) string {
	path := filepath.Join(s.TempDir(), name)
	s.check(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// ask runs a command, and returns what it prints and then its exit code. What follows " < " is
// its input. A line that begins with a slash is a page.
func (s *site) ask(line string) string {
	s.Helper()
	if strings.HasPrefix(line, "/") {
		resp, err := http.Get(s.url + line)
		s.check(err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		s.check(err)
		return fmt.Sprint(string(body), " status ", resp.StatusCode)
	}
	line, input, _ := strings.Cut(line, " < ")
	write := func(name string, content []byte) error { return os.WriteFile(name, content, 0o600) }
	code, out, errs := call(s.T, cli.Streams{In: strings.NewReader(input), WriteFile: write, Env: s.env, OutTTY: s.terminal}, strings.Fields(line+s.flags)...)
	return fmt.Sprint(errs, out, " exit ", code)
}

// lacking returns the first pattern that a text lacks, whose spaces are made single. One that begins with "!" must be missing.
func lacking(text string, patterns []string) string {
	text = strings.Join(strings.Fields(text), " ")
	for _, p := range patterns {
		if pattern, absent := strings.CutPrefix(p, "!"); regexp.MustCompile(pattern).MatchString(text) == absent {
			return p
		}
	}
	return ""
}

func (s *site) want(line string, patterns ...string) string {
	s.Helper()
	return s.within(0, line, patterns)
}

// await is want for what happens in the background.
func (s *site) await(line string, patterns ...string) string {
	s.Helper()
	return s.within(time.Minute, line, patterns)
}

func (s *site) within(patience time.Duration, line string, patterns []string) string {
	s.Helper()
	for tick, end := time.Tick(50*time.Millisecond), time.Now().Add(patience); ; <-tick {
		text := s.ask(line)
		if p := lacking(text, patterns); p == "" {
			return text
		} else if time.Now().After(end) {
			s.Fatalf("%s: want %s in:\n%.6000s", line, p, text)
		}
	}
}

const succeeds = "exit 0$"
