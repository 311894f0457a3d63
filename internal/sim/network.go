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
	"ottla/internal/testkit/workload"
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
		time.Sleep(time.Until(c.to.unfetchedTo))
	case key == kmsg.AlterPartition.Int16():
		time.Sleep(time.Until(c.from.proposalsHeldTo))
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

// killLastReplica keeps followers from fetching until they have left the ISR. The next
// leader of the topic with unclean elections then lacks committed records.
func (m *machine) killLastReplica(f plan.Fault) func() {
	if m.metadata.newest.TopicByName(workload.UncleanTopic) == nil || time.Now().Before(m.fetchesHeldTo) {
		return nil
	}
	leader := func() *machine { return m.target(int(max(1, m.leaderOf(workload.UncleanTopic)))) }
	held, heldTo := 3*time.Second, &m.fetchesHeldTo
	if m.bucket != nil { // the last replica needs time and a working catalog for its uploads
		held, heldTo = 6*time.Second, &leader().unfetchedTo
	} else if f.Kind == plan.UnfetchedLeader {
		heldTo = &leader().unfetchedTo
	}
	*heldTo = time.Now().Add(held)
	killed := make(chan func(), 1)
	time.AfterFunc(held-100*time.Millisecond, func() {
		leader := leader()
		leader.kill()
		killed <- leader.keepDown()
	})
	return func() { (<-killed)() }
}

// haunt sends requests of former times, as if the network had held them until now.
func (m *machine) haunt(plan.Fault) func() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	go m.sendOldHeartbeat(ctx)
	go m.sendOldFetch(ctx)
	go m.sendOldISR(ctx)
	return cancel
}

// sendOldHeartbeat speaks for the broker's former process. The controller must refuse it (R12).
func (m *machine) sendOldHeartbeat(ctx context.Context) {
	to := m.target(plan.Controller)
	if m.formerEpoch == 0 || to.process == nil || to.process.image.Offset < m.metadata.newest.Offset {
		return
	}
	req := kmsg.BrokerHeartbeatRequest{BrokerID: m.id, BrokerEpoch: m.formerEpoch, CurrentMetadataOffset: m.formerEpoch, WantShutdown: true}
	m.asGhost(ctx, to.name+":9093", func(controller *interbroker.Conn) {
		if resp, err := req.RequestWith(ctx, controller); err == nil {
			m.check("R12", resp.ErrorCode != 0, "a heartbeat of %s with its former epoch %d is accepted", m.name, req.BrokerEpoch)
		}
	})
}

// sendOldFetch fetches from a leader in its epoch, and then in the one before. If it has served
// the first, it must refuse the second (R14).
func (w *world) sendOldFetch(ctx context.Context) {
	t, to := w.metadata.newest.TopicByName(workload.Topic), w.target(plan.Leader)
	if t == nil || t.Partition(0).LeaderEpoch == 0 {
		return
	}
	w.asGhost(ctx, to.name+":9092", func(leader *interbroker.Conn) {
		serves := func(epoch int32) bool {
			p := kmsg.NewFetchRequestTopicPartition()
			p.CurrentLeaderEpoch = epoch
			req := kmsg.NewPtrFetchRequest()
			req.Version, req.Topics = 12, []kmsg.FetchRequestTopic{{Topic: t.Name, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp, err := req.RequestWith(ctx, leader)
			return err == nil && len(resp.Topics) == 1 && resp.Topics[0].Partitions[0].ErrorCode == 0
		}
		if epoch := t.Partition(0).LeaderEpoch; serves(epoch) {
			w.check("R14", !serves(epoch-1), "%s serves a fetch of the leader epoch %d after one of %d", to.name, epoch-1, epoch)
		}
	})
}

// sendOldISR proposes an ISR for the partition epoch before the controller's. It must be refused (R10).
func (w *world) sendOldISR(ctx context.Context) {
	img, to := w.metadata.newest, w.target(plan.Controller)
	t := img.TopicByName(workload.Topic)
	if t == nil || to.process == nil || to.process.image.Offset < img.Offset {
		return
	}
	p := t.Partition(0)
	leader := img.Broker(p.Leader)
	if leader == nil || p.PartitionEpoch == 0 {
		return
	}
	old := []kmsg.AlterPartitionRequestTopicPartition{{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch - 1, NewISR: p.ISR}}
	req := kmsg.AlterPartitionRequest{Version: 2, BrokerID: leader.ID, BrokerEpoch: leader.Epoch}
	req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: t.ID, Partitions: old}}
	w.asGhost(ctx, to.name+":9093", func(controller *interbroker.Conn) {
		if resp, err := req.RequestWith(ctx, controller); err == nil && len(resp.Topics) == 1 {
			w.check("R10", resp.Topics[0].Partitions[0].ErrorCode != 0, "%s accepts an ISR of the former partition epoch %d", to.name, old[0].PartitionEpoch)
		}
	})
}

// asGhost calls use with a connection to addr, if there is one.
func (w *world) asGhost(ctx context.Context, addr string, use func(*interbroker.Conn)) {
	if nc, err := w.net.Host(clientHost).Dial(ctx, "tcp", addr); err == nil {
		conn := interbroker.New(nc, "ghost")
		defer conn.Close()
		use(conn)
	}
}
