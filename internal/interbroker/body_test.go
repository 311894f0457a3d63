package interbroker

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
)

// answer reads a request, and sends body in packets of random size.
func answer(c net.Conn, body []byte, seed uint64) {
	request := make([]byte, 100)
	c.Read(request)
	frame := slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(4+len(body))), request[8:12], body)
	for rng := rand.New(rand.NewPCG(seed, 1)); len(frame) > 0; {
		n := min(len(frame), 1+rng.IntN(1<<rng.IntN(23)))
		c.Write(frame[:n])
		frame = frame[n:]
	}
}

func TestBodyIsReadInLittleMemory(t *testing.T) {
	const largestPeek = 300 << 10
	all := make([]byte, 10<<20)
	rand.NewChaCha8([32]byte{}).Read(all)
	ours, theirs := net.Pipe()
	c := New(ours, "")
	defer c.Close()
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		want := all[:len(all)>>(seed%3*8)-int(seed)]
		go answer(theirs, want, seed)
		body, err := c.Stream(t.Context(), API{}, func(dst []byte) []byte { return dst })
		if err != nil {
			t.Fatal(err)
		}
		for len(want) > 0 {
			n := min(len(want), 1+rng.IntN(largestPeek>>rng.IntN(16)))
			got, err := body.Peek(n)
			if err != nil || len(got) < n || !bytes.Equal(got[:n], want[:n]) || body.Len() != len(want) {
				t.Fatalf("seed %d, %d bytes before the end: %d wrong bytes for %d, Len %d, %v", seed, len(want), len(got), n, body.Len(), err)
			}
			n = rng.IntN(n + 1)
			body.Discard(n)
			want = want[n:]
		}
		if len(body.buffer) > 2*window {
			t.Fatalf("seed %d: a buffer of %d bytes", seed, len(body.buffer))
		}
	}
}
