package interop

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// TestClientsRetryAfterAReset checks what a broker relies on when it sends new connections away.
func TestClientsRetryAfterAReset(t *testing.T) {
	if target.Nodes() > 1 || target.LoginMechanism() != "" || target.Default() != target.Ottla {
		t.Skip("it needs one Ottla with a plain listener")
	}
	for _, f := range clients.All() {
		if !slices.Contains([]string{"franz-go", "sarama", "java", "confluent-kafka"}, f.Name) {
			continue
		}
		t.Run(f.Name, func(t *testing.T) {
			front, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer front.Close()
			broker := target.Start(t, target.Options{Set: []string{"advertised.listeners=PLAINTEXT://" + front.Addr().String()}})
			r := &resetter{broker: broker.Addr}
			go r.serve(front)
			if err := clients.NewFranz(broker.Addr).Create(callContext(t), "t", 1, nil); err != nil {
				t.Fatal(err)
			}
			r.armed.Store(true)
			write := clients.Produce{Topic: "t", Acks: "all", Codec: "none", Records: []clients.Record{{Value: []byte("a")}}}
			if _, err := f.Start(t, front.Addr().String()).Produce(callContext(t), write); err != nil {
				t.Error(err)
			}
			if _, was := r.seen.Load(kmsg.Produce); !was {
				t.Error("no write was reset")
			}
		})
	}
}

// resetter passes requests on to a broker, but resets the connection at the first one of each API.
type resetter struct {
	broker string
	armed  atomic.Bool
	seen   sync.Map
}

func (r *resetter) isFirst(key kmsg.Key) bool {
	if !r.armed.Load() {
		return false
	}
	_, again := r.seen.LoadOrStore(key, true)
	return !again
}

func (r *resetter) serve(front net.Listener) {
	for client, err := front.Accept(); err == nil; client, err = front.Accept() {
		go r.pass(client.(*net.TCPConn))
	}
}

func (r *resetter) pass(client *net.TCPConn) {
	defer client.Close()
	broker, err := net.Dial("tcp", r.broker)
	if err != nil {
		return
	}
	defer broker.Close()
	go io.Copy(client, broker)
	for head := make([]byte, 6); ; { // size and key
		if _, err := io.ReadFull(client, head); err != nil {
			return
		}
		if r.isFirst(kmsg.Key(binary.BigEndian.Uint16(head[4:]))) {
			client.SetLinger(0)
			return
		}
		broker.Write(head)
		io.CopyN(broker, client, int64(binary.BigEndian.Uint32(head))-2)
	}
}
