package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// floorCopy is the API key of the request that brings batches to a follower. After the
// key comes a uint16 with the number of logs. Each log has a uint8 with the length of
// its topic, the topic, and as uint32 the partition, the size of a batch and the size
// of all. The batches of all logs follow. The response is one byte.
const floorCopy = 0x7fff

// floorReplicator does the minimum work of a leader with acks=all. For each follower
// one goroutine repeats these steps:
//
//  1. Wait until a log has grown.
//  2. Send the new batches of all logs in one request, by sendfile.
//  3. Wait until the follower has checked and written them.
//  4. Release the responses whose batches all followers have.
//
// These are the rounds of Kafka's Fetch, without its fields. There are no epochs, no
// ISR, no timeouts and no recovery. If writes must be flushed, the leader's own disk
// counts as a further follower. So the batches of a round share one flush.
type floorReplicator struct {
	mu               sync.Mutex
	grown, committed sync.Cond
	followers        []*floorFollower
	err              error // of a follower; it ends all waits
}

// floorFollower is the leader's view of another node.
type floorFollower struct {
	conn   net.Conn            // nil for the leader's disk
	dirty  []*floorLog         // guarded by the replicator's mu
	copied map[*floorLog]int64 // bytes; likewise
	// files have their position at the first byte that is not sent.
	files map[*floorLog]*os.File
}

// floorPosition is a position in a log, in bytes.
type floorPosition struct {
	log *floorLog
	end int64
}

// replicateTo connects to the followers. Their goroutines end with the process.
func replicateTo(addrs []*net.TCPAddr, journal *floorJournal) (*floorReplicator, error) {
	r := &floorReplicator{}
	r.grown.L, r.committed.L = &r.mu, &r.mu
	for _, addr := range addrs {
		conn, err := net.DialTCP("tcp", nil, addr)
		if err != nil {
			return nil, err
		}
		f := r.add(conn)
		go r.feed(f, f.send)
	}
	if journal != nil {
		go r.feed(r.add(nil), func([]floorPosition) error { return journal.flush() })
	}
	return r, nil
}

func (r *floorReplicator) add(conn net.Conn) *floorFollower {
	f := &floorFollower{conn: conn, copied: map[*floorLog]int64{}, files: map[*floorLog]*os.File{}}
	r.followers = append(r.followers, f)
	return f
}

// appended tells the followers' goroutines that a log has grown.
func (r *floorReplicator) appended(l *floorLog) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.followers {
		if !slices.Contains(f.dirty, l) {
			f.dirty = append(f.dirty, l)
		}
	}
	r.grown.Broadcast()
}

func (r *floorReplicator) feed(f *floorFollower, send func([]floorPosition) error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var round []floorPosition
	for r.err == nil {
		for len(f.dirty) == 0 {
			r.grown.Wait()
		}
		round = round[:0]
		for _, l := range f.dirty {
			round = append(round, floorPosition{l, l.size.Load()})
		}
		f.dirty = f.dirty[:0]
		r.mu.Unlock()
		err := send(round)
		r.mu.Lock()
		if err != nil {
			r.err, round = err, nil
		}
		for _, p := range round {
			f.copied[p.log] = p.end
		}
		r.committed.Broadcast()
	}
}

// send does steps 2 and 3. Only its goroutine writes copied, so it reads without a lock.
func (f *floorFollower) send(round []floorPosition) error {
	head := binary.BigEndian.AppendUint16(make([]byte, 4, 256), floorCopy)
	head = binary.BigEndian.AppendUint16(head, uint16(len(round)))
	total := int64(0)
	for _, p := range round {
		n := p.end - f.copied[p.log]
		head = append(append(head, byte(len(p.log.topic))), p.log.topic...)
		head = binary.BigEndian.AppendUint32(head, uint32(p.log.partition))
		head = binary.BigEndian.AppendUint32(head, uint32(p.log.batchBytes.Load()))
		head = binary.BigEndian.AppendUint32(head, uint32(n))
		total += n
	}
	binary.BigEndian.PutUint32(head, uint32(total)+uint32(len(head)-4))
	_, err := f.conn.Write(head)
	for _, p := range round {
		if err == nil && f.files[p.log] == nil {
			f.files[p.log], err = os.Open(p.log.file.Name())
		}
		if err == nil {
			_, err = io.CopyN(f.conn, f.files[p.log], p.end-f.copied[p.log])
		}
	}
	if err == nil {
		_, err = f.conn.Read(head[:1])
	}
	return err
}

// await returns when all followers have a position. It calls idle before it waits.
func (r *floorReplicator) await(p floorPosition, idle func() error) error {
	lacks := func(f *floorFollower) bool { return f.copied[p.log] < p.end }
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.ContainsFunc(r.followers, lacks) {
		r.mu.Unlock()
		err := idle()
		r.mu.Lock()
		if err != nil {
			return err
		}
	}
	for r.err == nil && slices.ContainsFunc(r.followers, lacks) {
		r.committed.Wait()
	}
	return r.err
}

// floorReply is a response that waits for the followers.
type floorReply struct {
	frame []byte
	after []floorPosition
}

// reply writes the responses of a connection in order, each when its batches are
// committed. An error closes the connection.
func (r *floorReplicator) reply(conn net.Conn, replies <-chan floorReply) {
	w := bufio.NewWriter(conn)
	for next := range replies {
		var err error
		for _, p := range next.after {
			err = errors.Join(err, r.await(p, w.Flush))
		}
		if err == nil {
			_, err = w.Write(next.frame)
		}
		if err == nil && len(replies) == 0 {
			err = w.Flush()
		}
		if err != nil {
			_ = conn.Close() // the load reports it
		}
	}
}

// follow checks the batches of a floorCopy request, and writes those of a log together.
func (s *floorServer) follow(req []byte) error {
	type region struct {
		log         *floorLog
		batch, size int
	}
	regions := make([]region, binary.BigEndian.Uint16(req[2:]))
	req = req[4:]
	for i := range regions {
		topic, numbers := req[1:1+req[0]], req[1+req[0]:]
		number := func(at int) int { return int(binary.BigEndian.Uint32(numbers[at:])) }
		regions[i], req = region{s.log(string(topic), int32(number(0))), number(4), number(8)}, numbers[12:]
	}
	for _, r := range regions {
		for batch := range slices.Chunk(req[:r.size], r.batch) {
			if err := checkBatch(batch); err != nil {
				return err
			}
		}
		if _, err := r.log.file.Write(req[:r.size]); err != nil {
			return err
		}
		s.journal.add(r.log.file, req[:r.size])
		req = req[r.size:]
	}
	return s.journal.flush()
}

// relay passes a request of the first node on to the others, and waits for their answers.
func (s *floorServer) relay(req kmsg.Request) error {
	if s.node != 0 {
		return nil
	}
	for _, addr := range s.nodes[1:] {
		conn, err := net.DialTCP("tcp", nil, addr)
		if err != nil {
			return err
		}
		if _, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)); err == nil {
			_, err = conn.Read(make([]byte, 4096))
		}
		if err := errors.Join(err, conn.Close()); err != nil {
			return err
		}
	}
	return nil
}

// join makes the server a node of a cluster. The nodes lead the partitions in turn. With
// replicate, every node has a copy of each.
func (s *floorServer) join(addrs []string, replicate bool) (err error) {
	s.node, s.nodes = slices.Index(addrs, s.nodes[0].String()), nil
	for _, text := range addrs {
		addr, err := net.ResolveTCPAddr("tcp", text)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, addr)
	}
	if replicate {
		s.replicator, err = replicateTo(slices.Delete(slices.Clone(s.nodes), s.node, s.node+1), s.journal)
	}
	return err
}
