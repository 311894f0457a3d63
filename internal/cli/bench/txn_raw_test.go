package bench

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestRawEndTxn: only CONCURRENT_TRANSACTIONS is asked again, and only a success changes the epoch.
func TestRawEndTxn(t *testing.T) {
	busy := kerr.ConcurrentTransactions.Code
	for name, c := range map[string]struct {
		codes []int16
		err   error
		epoch int16
	}{
		"at once":       {[]int16{0}, nil, 1},
		"busy twice":    {[]int16{busy, busy, 0}, nil, 1},
		"fenced":        {[]int16{busy, kerr.ProducerFenced.Code, 0}, kerr.ProducerFenced, 0},
		"busy and gone": {[]int16{busy}, io.ErrClosedPipe, 0},
	} {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			for i, code := range c.codes {
				body := (&kmsg.EndTxnResponse{Version: endTxnVersion, ErrorCode: code, ProducerEpoch: 1}).AppendTo(nil)
				answer := binary.BigEndian.AppendUint32(nil, uint32(5+len(body)))
				answer = append(binary.BigEndian.AppendUint32(answer, uint32(i+1)), 0)
				_, _ = far.Read(make([]byte, 1024)) // both fail when the producer has given up
				_, _ = far.Write(append(answer, body...))
			}
		}()
		p := &RawProducer{ID: "job", Coordinator: "c", wires: map[string]*wire{"c": newWire(near)}}
		if err := p.end(t.Context(), true); !errors.Is(err, c.err) || p.Epoch != c.epoch {
			t.Errorf("%s: %v and epoch %d, want %v and %d", name, err, p.Epoch, c.err, c.epoch)
		}
		_ = near.Close()
	}
}
