package operations

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"ottla/interop/target"
)

// limit is how long a step may take on a busy machine.
const limit = 3 * time.Minute

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// cluster is machines with the package of Ottla.
type cluster struct {
	*testing.T
	nodes []*node
	// program is what the package ottla.deb contains.
	program  string
	settings map[string]string
}

type node struct {
	*cluster
	id                     int
	dir, installed         string
	addr, controller, http string
	process                *target.Broker
	// role is "broker" or "controller" for a node that lacks the other one.
	role string
}

func newCluster(t *testing.T, settings map[string]string) *cluster {
	t.Parallel()
	return newClusterOf(t, must(target.Binary()), settings)
}

func newClusterOf(t *testing.T, program string, settings map[string]string) *cluster {
	return &cluster{T: t, program: program, settings: settings}
}

// add makes a machine. Each node lists it as a voter from its next start on.
func (c *cluster) add() *node {
	free := func() string { return fmt.Sprint("127.0.0.1:", must(target.FreePort())) }
	n := &node{cluster: c, id: len(c.nodes) + 1, dir: c.TempDir(), installed: c.program, addr: free(), controller: free(), http: free()}
	c.nodes = append(c.nodes, n)
	c.Cleanup(func() {
		n.process.Kill()
		if c.Failed() {
			log := n.process.Log()
			c.Logf("log of node %d:\n%s", n.id, log[max(0, len(log)-5000):])
		}
	})
	return n
}

func (c *cluster) addrs() (addrs []string) {
	for _, n := range c.nodes {
		addrs = append(addrs, n.addr)
	}
	return addrs
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (n *node) data() string       { return filepath.Join(n.dir, "data") }
func (n *node) properties() string { return filepath.Join(n.dir, "server.properties") }

func (n *node) configure() {
	var voters []string
	for _, v := range n.nodes {
		if v.role != "broker" {
			voters = append(voters, fmt.Sprint(v.id, "@", v.controller))
		}
	}
	listeners := map[string]string{"broker": "PLAINTEXT://" + n.addr, "controller": "CONTROLLER://" + n.controller}
	listeners[""] = listeners["broker"] + "," + listeners["controller"]
	text := fmt.Sprintf("node.id=%d\nlisteners=%s\ncontroller.quorum.voters=%s\nlog.dirs=%s\nottla.http.listener=%s\n",
		n.id, listeners[n.role], strings.Join(voters, ","), n.data(), n.http)
	if n.role != "" {
		text += "process.roles=" + n.role + "\ncontroller.listener.names=CONTROLLER\n"
	}
	for key, value := range n.settings {
		text += key + "=" + value + "\n"
	}
	n.check(os.WriteFile(n.properties(), []byte(text), 0o600))
}

// start returns when the nodes serve clients, as systemd does.
func (c *cluster) start(nodes ...*node) {
	for _, n := range nodes {
		n.configure()
		n.process = must(target.Spawn(n.installed, "serve", "-c", n.properties()))
	}
	for _, n := range nodes {
		c.eventually(fmt.Sprint("the start of node ", n.id), func() bool { return strings.Contains(n.process.Log(), "  bootstrap  ") })
	}
}

func (c *cluster) eventually(what string, holds func() bool) {
	c.Helper()
	for tick, end := time.Tick(50*time.Millisecond), time.Now().Add(limit); !holds(); {
		if (<-tick).After(end) {
			c.Fatal("waited in vain for ", what)
		}
	}
}

// run runs a line of a shell on the node's machine, and returns its output.
func (n *node) run(line string) string {
	n.Helper()
	switch line {
	case "systemctl start ottla":
		n.start(n)
	case "systemctl stop ottla", "systemctl disable --now ottla":
		n.check(n.process.Stop())
	case "systemctl restart ottla", "apt install --allow-downgrades ./ottla.deb":
		n.installed = n.program
		n.check(n.process.Stop())
		n.start(n)
	default:
		return n.shell(strings.NewReplacer("/var/lib/ottla", n.data(), "/etc/ottla/server.properties", n.properties()).Replace(line))
	}
	return ""
}

func (n *node) shell(line string) string {
	n.Helper()
	if !strings.HasPrefix(line, "ottla ") && !strings.HasPrefix(line, "seq ") && !strings.HasPrefix(line, "find "+n.dir) {
		n.Fatalf("%s: this might change the machine of the test; add a stand-in to run", line)
	}
	ctx, cancel := context.WithTimeout(n.Context(), limit)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "sh", "-c", `ottla() { "$0" "$@"; }; `+line, must(target.Binary()))
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = n.dir, &stderr, time.Second
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + n.dir, "OTTLA_BOOTSTRAP_SERVERS=" + strings.Join(n.addrs(), ",")}
	out, err := cmd.Output()
	n.Logf("node %d: %s\n%.1000s%.1000s", n.id, line, out, &stderr)
	if err != nil {
		n.Fatal(err)
	}
	return string(out)
}

func manual() string { return string(must(os.ReadFile("../../docs/operations.md"))) }

// commands returns the lines of the manual's blocks, by heading.
func commands() map[string][]string {
	lines := map[string][]string{}
	for section := range strings.SplitSeq(manual(), "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)\n```").FindAllStringSubmatch(section, -1) {
			lines[heading] = append(lines[heading], strings.Split(block[1], "\n")...)
		}
	}
	return lines
}

// follow runs the commands of a section of the manual.
func (n *node) follow(heading string) {
	n.Helper()
	if len(commands()[heading]) == 0 {
		n.Fatalf("the manual has no commands under %q", heading)
	}
	for _, line := range commands()[heading] {
		n.run(line)
	}
}
