package dial

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"time"
)

// name is what a Dialer remembers of a host. Dialer.mu guards it.
type name struct {
	host    string
	ips     []string       // of the last answer
	lost    map[string]int // the turn in which each of them has failed, unless it has worked since
	used    int            // the turn of the last dial
	running *lookUp
}

// lookUp is one question to the resolver. Its result may be read once done is closed.
type lookUp struct {
	done, late chan struct{}
	ips        []string
	err        error
}

func (l *lookUp) ended() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// answered also holds for the answer that the name does not exist.
func (l *lookUp) answered() bool {
	failure, ok := errors.AsType[*net.DNSError](l.err)
	return l.err == nil || ok && failure.IsNotFound
}

func (l *lookUp) names(ip string) bool { return l.ended() && slices.Contains(l.ips, ip) }

// find makes room for a new name by forgetting the one that was dialed longest ago.
func (d *Dialer) find(host string) *name {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.names[host]
	if n == nil {
		if len(d.names) >= maxNames {
			delete(d.names, slices.MinFunc(slices.Collect(maps.Values(d.names)), func(a, b *name) int { return cmp.Compare(a.used, b.used) }).host)
		}
		n = &name{host: host, lost: map[string]int{}}
		d.names[host] = n
	}
	d.turn++
	n.used = d.turn
	return n
}

// ask returns the look-up that is under way, and starts one if there is none.
func (d *Dialer) ask(n *name) *lookUp {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n.running == nil {
		n.running = &lookUp{done: make(chan struct{}), late: after(headStart)}
		go d.resolve(n, n.running)
	}
	return n.running
}

func (d *Dialer) resolve(n *name, l *lookUp) {
	ctx, cancel := context.WithTimeout(context.Background(), lookUpTimeout)
	defer cancel()
	found, err := d.lookUp(ctx, n.host)
	for _, addr := range alternateFamilies(found) {
		l.ips = append(l.ips, addr.String())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if l.err, n.running = err, nil; l.answered() {
		n.ips = l.ips
		maps.DeleteFunc(n.lost, func(ip string, _ int) bool { return !slices.Contains(l.ips, ip) })
	}
	close(l.done)
}

// alternateFamilies lets IPv6 and IPv4 take turns, beginning with the resolver's first choice (RFC 8305). Otherwise
// a family without a route would use up a short dial with the head starts of its addresses.
func alternateFamilies(addrs []net.IPAddr) (ordered []net.IPAddr) {
	var first, other []net.IPAddr
	for _, addr := range addrs {
		if (addr.IP.To4() == nil) == (addrs[0].IP.To4() == nil) {
			first = append(first, addr)
		} else {
			other = append(other, addr)
		}
	}
	for i := range max(len(first), len(other)) {
		for _, family := range [][]net.IPAddr{first, other} {
			if i < len(family) {
				ordered = append(ordered, family[i])
			}
		}
	}
	return ordered
}

// best returns the address to try next.
func (d *Dialer) best(n *name, tried []string) (string, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := slices.DeleteFunc(slices.Clone(n.ips), func(ip string) bool { return slices.Contains(tried, ip) })
	if len(left) == 0 {
		return "", false
	}
	return slices.MinFunc(left, func(a, b string) int { return cmp.Compare(n.lost[a], n.lost[b]) }), true
}

// rank puts the addresses that were tried last, except for the winner.
func (d *Dialer) rank(n *name, tried []string, winner string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, ip := range tried {
		d.turn++
		n.lost[ip] = d.turn
	}
	delete(n.lost, winner)
}

// confirmPause lies between the look-ups for a connection to a remembered address.
const confirmPause = 5 * time.Second

// confirm asks until a name server answers, and closes the socket if the name has lost its address.
func (d *Dialer) confirm(n *name, l *lookUp, ip string, socket *watched) {
	for <-l.done; !l.answered(); <-l.done {
		select {
		case <-socket.closed:
			return
		case <-time.After(confirmPause):
			l = d.ask(n)
		}
	}
	if !l.names(ip) {
		_ = socket.Close() // its user gets an error, and dials again
	}
}
