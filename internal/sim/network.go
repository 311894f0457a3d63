package sim

import (
	"bytes"
	"context"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/interbroker"
	"ottla/internal/protocol"
	"ottla/internal/sim/plan"
	"ottla/internal/workload"
)

// dialer returns the Dial of a process.
func (m *machine) dialer(p *process) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := p.host.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		for _, to := range m.machines {
			if strings.HasPrefix(addr, to.name+":") {
				return &nodeConn{Conn: conn, process: p, from: m, to: to, toBroker: strings.HasSuffix(addr, ":9092")}, nil
			}
		}
		return conn, nil
	}
}

// clientDialer returns the Dial of the clients. In liveness mode a dial of the failed broker
// fails fast. franz-go has one queue for each broker, and sends Metadata to all in turn.
// Behind five Produce requests that each dial twice, a Metadata would wait for 10 s.
func (w *world) clientDialer() func(context.Context, string, string) (net.Conn, error) {
	host := w.net.Host(clientHost)
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == w.unreachable {
			time.Sleep(10 * time.Millisecond) // franz-go repeats some requests without a pause
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.EHOSTUNREACH}
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		conn, err := host.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return clientConn{conn}, nil
	}
}

// clientConn is a connection of a client. franz-go waits 30 s for the answer to a ListOffsets,
// has no option for that time, and may queue its Metadata behind it. With an isolated broker
// it would miss convergeTimeout, whatever the others do.
type clientConn struct{ net.Conn }

func (c clientConn) SetReadDeadline(t time.Time) error {
	if latest := time.Now().Add(convergeTimeout / 3); t.After(latest) {
		t = latest
	}
	return c.Conn.SetReadDeadline(t)
}

// nodeConn is a connection between two nodes. Each write is one request.
type nodeConn struct {
	net.Conn
	process  *process
	from, to *machine
	toBroker bool
	held     []byte // a raft message that others overtake
}

func (c *nodeConn) Write(request []byte) (int, error) {
	const msgSnap = "\x08\x07" // begins the one raft message that has a response
	r := kbin.Reader{Src: request}
	_, key, version, _, _ := r.Int32(), r.Int16(), r.Int16(), r.Int32(), r.UnsafeString()
	switch odds := max(c.from.raftOdds, c.to.raftOdds); {
	case key == protocol.QuorumMessage && odds > 0 && !bytes.HasPrefix(r.Src, []byte(msgSnap)):
		return c.disturb(request, odds)
	case key == kmsg.Fetch.Int16() && c.toBroker:
		time.Sleep(time.Until(c.from.fetchesHeldTo))
	case key == kmsg.WriteTxnMarkers.Int16():
		kmsg.SkipTags(&r)
		if req := (kmsg.WriteTxnMarkersRequest{Version: version}); req.ReadFrom(r.Src) == nil {
			c.from.checkMarkers(c.process, req.Markers)
		}
	}
	return c.Conn.Write(request)
}

// disturb does to a single raft message what TCP cannot.
func (c *nodeConn) disturb(request []byte, odds int) (int, error) {
	sent := request
	switch c.from.rand.IntN(odds) {
	case 0:
		c.from.reach("raft-lost")
		sent = nil
	case 1:
		c.from.reach("raft-doubled")
		sent = bytes.Repeat(request, 2)
	case 2:
		c.from.reach("raft-overtaken")
		sent, c.held = c.held, bytes.Clone(request)
	}
	_, err := c.Conn.Write(sent)
	return len(request), err
}

// seesaw lets two replicas lead in turn before either has fetched from the other.
// Each then has leader epochs that the other lacks (KIP-279). Random faults hardly
// ever do that, because a follower truncates within milliseconds of an election.
// In half of the cases the first replica's disk is slow.
func (m *machine) seesaw(f plan.Fault) func() {
	t := m.metadata.newest.TopicByName(workload.Topic)
	if t == nil || len(m.brokers) == 1 || time.Now().Before(m.fetchesHeldTo) {
		return nil
	}
	m.fetchesHeldTo = time.Now().Add(3 * time.Second)
	ctx, cancel := context.WithDeadline(context.Background(), m.fetchesHeldTo)
	go func() {
		defer cancel()
		m.load.Alternate(ctx, t.Partition(0).Replicas[:3], 500*time.Millisecond+m.upTo(time.Second))
	}()
	speedUp := set(&m.machines[t.Partition(0).Replicas[0]-1].disk.slow, f.Seed%2 == 0)
	return func() {
		<-ctx.Done()
		speedUp()
	}
}

// haunt sends the last heartbeat of a broker's former process, as if the network
// had held it until now. The controller must refuse it (R12).
func (m *machine) haunt(plan.Fault) func() {
	to := m.target(plan.Controller)
	if m.formerEpoch == 0 || to.process == nil || to.process.image.Offset < m.metadata.newest.Offset {
		return nil
	}
	req := kmsg.BrokerHeartbeatRequest{BrokerID: m.id, BrokerEpoch: m.formerEpoch, CurrentMetadataOffset: m.formerEpoch, WantShutdown: true}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	go func() {
		conn, err := m.net.Host(clientHost).Dial(ctx, "tcp", to.name+":9093")
		if err != nil {
			return
		}
		controller := interbroker.New(conn, "ghost")
		defer controller.Close()
		if resp, err := req.RequestWith(ctx, controller); err == nil {
			m.check("R12", resp.ErrorCode != 0, "a heartbeat of %s with its former epoch %d is accepted", m.name, req.BrokerEpoch)
		}
	}()
	return cancel
}
