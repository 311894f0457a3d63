package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// floorCommand runs this program as the floor. The data folder follows as an
// argument. Then comes floorFlush if writes must be flushed, or floorTLS and a PEM key store.
// The floor is a single node, and prints its address.
const (
	floorCommand = "floor"
	floorFlush   = "flush"
	floorTLS     = "tls"
)

// floorServer does the minimum work of a broker. On Produce it reads a frame,
// checks the CRC of the batch, writes the batch to a file and responds. On
// Fetch it sends the written data by sendfile. It has no index and no limits,
// and flushes only on request. It answers EndTxn at once, and keeps neither a
// log of transactions nor markers. It implements the part of the protocol that
// `ottla bench --raw` and `ottla bench txn` need.
type floorServer struct {
	port    int32
	dir     string
	journal *floorJournal // nil if writes need no flush

	mu     sync.Mutex
	topics map[string][]*floorLog
}

// floorLog is a partition, stored in one file.
type floorLog struct {
	mu    sync.Mutex // held by the writer
	grown sync.Cond
	file  *os.File
	// size is the position of the next batch. All batches have the same number
	// of bytes and records as the first.
	size, batchBytes, batchRecords atomic.Int64
}

func floorMain(dir string, more []string) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil && len(more) == 2 && more[0] == floorTLS {
		var key tls.Certificate
		key, err = tls.LoadX509KeyPair(more[1], more[1])
		l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{key}, DynamicRecordSizingDisabled: true})
	}
	if err != nil {
		return err
	}
	fmt.Println(l.Addr())
	s := newFloor(l, dir)
	if slices.Contains(more, floorFlush) {
		if s.journal, err = openJournal(dir); err != nil {
			return err
		}
	}
	s.accept(l)
	return nil
}

func newFloor(l net.Listener, dir string) *floorServer {
	return &floorServer{port: int32(l.Addr().(*net.TCPAddr).Port), dir: dir, topics: map[string][]*floorLog{}}
}

// accept serves until the listener is closed.
func (s *floorServer) accept(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()   //nolint:errcheck // the error of serve is reported instead
			var cut *net.OpError // the load ended, possibly in the middle of a request
			err := s.serve(conn)
			if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.As(err, &cut) {
				fmt.Fprintln(os.Stderr, "floor:", err)
			}
		}()
	}
}

// floorConn is a connection of a client.
type floorConn struct {
	net.Conn
	reply *bufio.Writer
	more  bool // further requests have arrived, which can share a flush
	out   []byte
}

// serve answers one request after the other. Responses to requests that arrived
// together are flushed together.
func (s *floorServer) serve(conn net.Conn) error {
	c := &floorConn{Conn: conn, reply: bufio.NewWriterSize(conn, 16<<10)}
	in, buf := bufio.NewReaderSize(conn, 16<<10), make([]byte, 64<<10)
	for {
		if in.Buffered() == 0 {
			if err := c.reply.Flush(); err != nil {
				return err
			}
		}
		if _, err := io.ReadFull(in, buf[:4]); err != nil {
			return err
		}
		n := int(binary.BigEndian.Uint32(buf))
		if n > len(buf) {
			buf = make([]byte, n)
		}
		if _, err := io.ReadFull(in, buf[:n]); err != nil {
			return err
		}
		c.more = in.Buffered() > 0
		if err := s.handle(c, buf[:n]); err != nil {
			return err
		}
	}
}

func (s *floorServer) handle(c *floorConn, req []byte) (err error) {
	key, version := int16(binary.BigEndian.Uint16(req)), int16(binary.BigEndian.Uint16(req[2:]))
	body := requestBody(key, version, req)
	c.out = append(c.out[:0], 0, 0, 0, 0, req[4], req[5], req[6], req[7])
	if isFlexible(key, version) && key != 18 { // ApiVersions responses keep the old header
		c.out = append(c.out, 0)
	}
	if key == 1 {
		return s.fetch(c.Conn, c.out, body, version)
	}
	if err := s.answer(c, key, version, body); err != nil {
		return err
	}
	binary.BigEndian.PutUint32(c.out, uint32(len(c.out)-4))
	_, err = c.reply.Write(c.out)
	return err
}

func isFlexible(key, version int16) bool {
	r := kmsg.RequestForKey(key)
	r.SetVersion(version)
	return r.IsFlexible()
}

// requestBody skips the header of a request.
func requestBody(key, version int16, req []byte) []byte {
	at := 8
	if n := int16(binary.BigEndian.Uint16(req[at:])); n > 0 {
		at += int(n)
	}
	at += 2
	if isFlexible(key, version) {
		at++ // no tagged fields
	}
	return req[at:]
}

// answer appends the response to any request except Fetch to c.out.
func (s *floorServer) answer(c *floorConn, key, version int16, body []byte) (err error) {
	req := kmsg.RequestForKey(key)
	if req == nil {
		return fmt.Errorf("request %d is not supported", key)
	}
	req.SetVersion(version)
	if err := req.ReadFrom(body); err != nil {
		return err
	}
	resp := req.ResponseKind()
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		s.apiVersions(resp.(*kmsg.ApiVersionsResponse))
	case *kmsg.MetadataRequest:
		s.metadata(req, resp.(*kmsg.MetadataResponse))
	case *kmsg.CreateTopicsRequest:
		err = s.createTopics(req, resp.(*kmsg.CreateTopicsResponse))
	case *kmsg.ListOffsetsRequest:
		s.listOffsets(req, resp.(*kmsg.ListOffsetsResponse))
	case *kmsg.FindCoordinatorRequest:
		r := resp.(*kmsg.FindCoordinatorResponse)
		r.NodeID, r.Host, r.Port = 1, "127.0.0.1", s.port
	case *kmsg.InitProducerIDRequest:
		resp.(*kmsg.InitProducerIDResponse).ProducerID = 1
	case *kmsg.EndTxnRequest:
		r := resp.(*kmsg.EndTxnResponse)
		r.ProducerID, r.ProducerEpoch = req.ProducerID, (req.ProducerEpoch+1)%math.MaxInt16
	case *kmsg.ProduceRequest:
		err = s.produce(c, req, resp.(*kmsg.ProduceResponse))
	}
	c.out = resp.AppendTo(c.out)
	return err
}

func (s *floorServer) apiVersions(resp *kmsg.ApiVersionsResponse) {
	for key, most := range map[int16]int16{0: 12, 1: 12, 2: 6, 3: 9, 10: 3, 18: 3, 19: 6, 22: 4, 26: 5} {
		k := kmsg.NewApiVersionsResponseApiKey()
		k.ApiKey, k.MaxVersion = key, most
		resp.ApiKeys = append(resp.ApiKeys, k)
	}
	resp.FinalizedFeaturesEpoch = 1
	resp.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: "transaction.version", MinVersionLevel: 2, MaxVersionLevel: 2}}
}

func (s *floorServer) metadata(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	resp.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: s.port}}
	resp.ControllerID = 1
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, asked := range req.Topics {
		t := kmsg.NewMetadataResponseTopic()
		t.Topic = asked.Topic
		for i := range s.topics[*asked.Topic] {
			p := kmsg.NewMetadataResponseTopicPartition()
			p.Partition, p.Leader = int32(i), 1
			p.Replicas, p.ISR = []int32{p.Leader}, []int32{p.Leader}
			t.Partitions = append(t.Partitions, p)
		}
		if len(t.Partitions) == 0 {
			t.ErrorCode = 3
		}
		resp.Topics = append(resp.Topics, t)
	}
}

func (s *floorServer) createTopics(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, asked := range req.Topics {
		t := kmsg.NewCreateTopicsResponseTopic()
		t.Topic = asked.Topic
		if s.topics[asked.Topic] != nil {
			t.ErrorCode = 36
			resp.Topics = append(resp.Topics, t)
			continue
		}
		logs := make([]*floorLog, asked.NumPartitions)
		for i := range logs {
			f, err := os.Create(filepath.Join(s.dir, asked.Topic+"-"+strconv.Itoa(i)))
			if err != nil {
				return err
			}
			logs[i] = &floorLog{file: f}
			logs[i].grown.L = &logs[i].mu
		}
		s.topics[asked.Topic] = logs
		resp.Topics = append(resp.Topics, t)
	}
	return nil
}

func (s *floorServer) listOffsets(req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	for _, asked := range req.Topics {
		t := kmsg.NewListOffsetsResponseTopic()
		t.Topic = asked.Topic
		for _, part := range asked.Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition = part.Partition
			p.Offset = 0
			if log := s.log(asked.Topic, part.Partition); part.Timestamp == -1 && log.batchBytes.Load() > 0 {
				p.Offset = log.size.Load() / log.batchBytes.Load() * log.batchRecords.Load()
			}
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
}

func (s *floorServer) log(topic string, partition int32) *floorLog {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.topics[topic][partition]
}

// Offsets of the fields in the header of a batch.
const (
	batchCRC     = 17
	batchChecked = 21 // start of the bytes covered by the CRC
	batchCount   = 57
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checkBatch(batch []byte) error {
	if crc32.Checksum(batch[batchChecked:], castagnoli) != binary.BigEndian.Uint32(batch[batchCRC:]) {
		return errors.New("a batch with a wrong CRC")
	}
	return nil
}

func (s *floorServer) produce(c *floorConn, req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) error {
	for i := range req.Topics {
		asked := &req.Topics[i]
		t := kmsg.NewProduceResponseTopic()
		t.Topic = asked.Topic
		for j := range asked.Partitions {
			part := &asked.Partitions[j]
			if err := checkBatch(part.Records); err != nil {
				return err
			}
			if err := s.log(asked.Topic, part.Partition).append(part.Records, s.journal, !c.more); err != nil {
				return err
			}
			p := kmsg.NewProduceResponseTopicPartition()
			p.Partition = part.Partition
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return nil
}

// append writes a batch and wakes the waiting fetches.
func (l *floorLog) append(batch []byte, journal *floorJournal, flush bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.size.Load()
	l.batchBytes.Store(int64(len(batch)))
	l.batchRecords.Store(int64(binary.BigEndian.Uint32(batch[batchCount:])))
	binary.BigEndian.PutUint64(batch, uint64(at/int64(len(batch))*l.batchRecords.Load()))
	if _, err := l.file.WriteAt(batch, at); err != nil {
		return err
	}
	journal.add(l.file, batch)
	if flush {
		if err := journal.flush(); err != nil {
			return err
		}
	}
	l.grown.Broadcast()
	l.size.Add(int64(len(batch)))
	return nil
}

// position is the file position of an offset, which may be past the end.
func (l *floorLog) position(offset int64) int64 {
	return offset / max(1, l.batchRecords.Load()) * l.batchBytes.Load()
}

// await returns when the record at an offset exists.
func (l *floorLog) await(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.position(offset) >= l.size.Load() {
		l.grown.Wait()
	}
}

// fetch sends the written data by sendfile, one region per partition. A fetch
// of a single partition waits until there is data.
func (s *floorServer) fetch(conn net.Conn, out, body []byte, version int16) error {
	req := kmsg.FetchRequest{Version: version}
	if err := req.ReadFrom(body); err != nil {
		return err
	}
	type region struct {
		at, length int64
		slot       int
		file       *os.File
	}
	var regions []region
	left := int64(req.MaxBytes)
	out = append(out, make([]byte, 4+2+4)...) // throttle, error, session
	out = appendUvarint(out, uint64(len(req.Topics)+1))
	for _, t := range req.Topics {
		out = appendUvarint(out, uint64(len(t.Topic)+1))
		out = append(out, t.Topic...)
		out = appendUvarint(out, uint64(len(t.Partitions)+1))
		for _, p := range t.Partitions {
			log := s.log(t.Topic, p.Partition)
			if len(req.Topics) == 1 && len(t.Partitions) == 1 {
				log.await(p.FetchOffset)
			}
			at := log.position(p.FetchOffset)
			n := max(0, min(log.size.Load()-at, int64(p.PartitionMaxBytes), left))
			left -= n
			out = binary.BigEndian.AppendUint32(out, uint32(p.Partition))
			out = append(out, make([]byte, 2+8+8+8)...) // error, high watermark, stable, start
			out = append(out, 0)                        // aborted: null
			out = binary.BigEndian.AppendUint32(out, 1<<32-1)
			out = appendUvarint(out, uint64(n+1))
			regions = append(regions, region{at, n, len(out), log.file})
			out = append(out, 0) // tags
		}
		out = append(out, 0)
	}
	out = append(out, 0)
	total := int64(len(out) - 4)
	for _, r := range regions {
		total += r.length
	}
	binary.BigEndian.PutUint32(out, uint32(total))
	done := 0
	for _, r := range regions {
		if r.length == 0 {
			continue
		}
		if _, err := conn.Write(out[done:r.slot]); err != nil {
			return err
		}
		done = r.slot
		if err := sendFile(conn, r.file, r.at, r.length); err != nil {
			return err
		}
	}
	_, err := conn.Write(out[done:])
	return err
}

func appendUvarint(dst []byte, v uint64) []byte { return binary.AppendUvarint(dst, v) }

var copyBuffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// sendFile sends a part of a file. It opens the file again, because the
// position of the shared descriptor is used by all connections.
func sendFile(conn net.Conn, f *os.File, at, n int64) error {
	own, err := os.Open(f.Name())
	if err != nil {
		return err
	}
	defer own.Close() //nolint:errcheck // opened for reading only
	if _, err := own.Seek(at, io.SeekStart); err != nil {
		return err
	}
	buffer := copyBuffers.Get().(*[256 << 10]byte)
	defer copyBuffers.Put(buffer)
	_, err = io.CopyBuffer(conn, io.LimitReader(own, n), buffer[:]) // sendfile, unless conn has TLS
	return err
}
