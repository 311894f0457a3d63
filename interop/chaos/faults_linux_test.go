package chaos

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"ottla/interop/target"
)

// fault begins with the nodes in a random order. It returns the function that
// ends it.
type fault struct {
	name  string
	begin func(nodes []*node) (end func())
}

var faults = []fault{
	{"kill -9", func(nodes []*node) func() { return nodes[0].kill() }},
	{"power loss of all", func(nodes []*node) func() { return losePower(nodes) }},
	{"SIGSTOP", func(nodes []*node) func() { return nodes[0].pause() }},
	{"one-way blackhole", func(nodes []*node) func() { return nodes[0].dropTo(nodes[1]) }},
	{"SIGTERM", func(nodes []*node) func() { return nodes[0].terminate() }},
	{"isolation", isolate},
	{"power loss", func(nodes []*node) func() { return losePower(nodes[:1]) }},
	{"kill -9 of a majority", func(nodes []*node) func() { return each(nodes[:len(nodes)/2+1], (*node).kill) }},
	{"kill -9 beside SIGSTOP", func(nodes []*node) func() { return all(nodes[1].pause(), nodes[0].kill()) }},
	{"slow link", func(nodes []*node) func() { return nodes[0].slowDown() }},
	{"full disk", func(nodes []*node) func() { return nodes[0].fillDisk() }},
	{"failing disk", func(nodes []*node) func() { return nodes[0].failDisk() }},
}

func all(ends ...func()) func() {
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

func each(nodes []*node, begin func(*node) func()) func() {
	var ends []func()
	for _, n := range nodes {
		ends = append(ends, begin(n))
	}
	return all(ends...)
}

// isolate cuts the first node off from the others, but not from the clients.
func isolate(nodes []*node) func() {
	return each(nodes[1:], func(n *node) func() { return all(n.dropTo(nodes[0]), nodes[0].dropTo(n)) })
}

func (n *node) kill() func() {
	n.Kill()
	return n.restart
}

// terminate does not judge the exit status, because the node may still be starting.
func (n *node) terminate() func() {
	if err := n.Stop(); errors.Is(err, target.ErrHangs) {
		n.t.Fatalf("%s: %v", n.name, err)
	} else if err != nil {
		n.t.Logf("%s ended with %v", n.name, err)
	}
	return n.restart
}

func (n *node) pause() func() {
	must(n.t, syscall.Kill(n.PID(), syscall.SIGSTOP))
	return func() { must(n.t, syscall.Kill(n.PID(), syscall.SIGCONT)) }
}

// dropTo sends the packets for another node to a hardware address that nobody
// has. Unlike a blackhole route, this gives the sender no error.
func (n *node) dropTo(other *node) func() {
	run(n.t, "ip -n %s neighbour replace %s lladdr 02:00:00:00:00:02 dev eth0", n.name, other.ip)
	return func() { run(n.t, "ip -n %s neighbour delete %s dev eth0", n.name, other.ip) }
}

func (n *node) slowDown() func() {
	run(n.t, "tc qdisc add dev %s root tbf rate 200kbit burst 4kb latency 500ms", n.name)
	return func() { run(n.t, "tc qdisc delete dev %s root", n.name) }
}

// failDisk lets every operation on the disk fail. What was not synced is lost.
func (n *node) failDisk() func() {
	must(n.t, n.disk.Cut(n.PID()))
	return func() {
		n.Kill()
		must(n.t, n.disk.Power())
		n.restart()
	}
}

// losePower stops all processes first, so that none sees the end of another.
func losePower(nodes []*node) func() {
	each(nodes, (*node).pause)
	each(nodes, (*node).kill)
	return each(nodes, (*node).failDisk)
}

func (n *node) fillDisk() func() {
	filler, err := os.Create(filepath.Join(n.disk.Dir, "filler"))
	must(n.t, err)
	defer filler.Close()
	for size, step := int64(0), int64(256<<20); step >= 4096; {
		if syscall.Fallocate(int(filler.Fd()), 0, size, step) == nil {
			size += step
		} else {
			step /= 2
		}
	}
	return func() {
		must(n.t, os.Remove(filler.Name()))
		if n.ended() { // it was starting, and had no reserve yet
			n.restart()
		}
	}
}
