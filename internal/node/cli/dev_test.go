package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"ottla/internal/cli"
)

// TestDev runs a cluster twice on the same folder, and changes its quorum.
func TestDev(t *testing.T) {
	args := []string{"dev", "--port", "0", "--data", t.TempDir(), "--set", "ottla.disk.reserve.bytes=0", "--set", "broker.session.timeout.ms=60000"}
	cluster := startCommand(t, args...)
	// until runs a command until another one prints a pattern. A change is refused
	// while a voter connects or catches up, and after an election it may be there twice.
	until := func(command, check, pattern string) {
		t.Helper()
		streams := cli.Streams{Env: []string{cli.BootstrapEnv + "=" + cluster.Bootstrap}}
		for deadline := time.Now().Add(time.Minute); ; <-time.After(50 * time.Millisecond) {
			_, _, errs := call(t, streams, strings.Fields(command)...)
			_, out, _ := call(t, streams, strings.Fields(check)...)
			if regexp.MustCompile(pattern).MatchString(out) {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s: %s\n%s does not print %q:\n%s", command, errs, check, pattern, out)
			}
		}
	}
	until("topic create orders", "topic describe orders", `\d,\d,\d`)
	until("quorum remove 3", "quorum describe", `3 +observer .* CONTROLLER://127.0.0.1:`)
	until("quorum add 3", "quorum describe", `3 +(follower|leader) +\d+ +0 `)
	if code, log := cluster.stop(); code != 0 {
		t.Fatalf("exit %d\n%s", code, log)
	}
	cluster = startCommand(t, args...)
	until("cluster info", "topic list", "orders")
}

func TestDevSaysThatItsDataGoes(t *testing.T) {
	var text strings.Builder
	startCommand(t, "dev", "-n", "1", "--port", "0", "--set", "ottla.disk.reserve.bytes=0").write(&text, "ottla")
	if !strings.Contains(text.String(), "removed at exit") {
		t.Error(&text)
	}
}
