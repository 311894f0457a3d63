package raft

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"

	"ottla/internal/metadata"
	"ottla/internal/release"
)

// The answers of node 2 to a handshake, reduced to what tells the releases apart.
const (
	of020      = `{"key": {"NodeID": 2}}`
	of070      = `{"key": {"NodeID": 2}, "versions": {"min": 0, "max": 1}, "progress": {"epoch": 1, "acked": 0, "applied": 9}}`
	of080      = `{"key": {"NodeID": 2}, "versions": {"min": 0, "max": 1}, "progress": {"epoch": 1, "applied": 9}}`
	ofStarting = `{"key": {"NodeID": 2}, "versions": {"min": 0, "max": 1}}`
)

// transportBeside returns a transport whose only other controller gives one answer to each handshake.
func transportBeside(t *testing.T, answer string) *Transport {
	t.Helper()
	dial := func(context.Context, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go func() {
			defer theirs.Close()
			var size int32
			_ = binary.Read(theirs, binary.BigEndian, &size)
			request := make([]byte, size)
			_, _ = io.ReadFull(theirs, request)
			response := slices.Concat(request[4:8], []byte(answer))
			_, _ = theirs.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...))
		}()
		return ours, nil
	}
	o := TransportOptions{NodeID: 1, Dial: dial, Bootstrap: []string{"other:9093"}, RequestTimeout: holdTime, Log: slog.New(slog.DiscardHandler)}
	o.Endpoints = []metadata.VoterEndpoint{{Host: "this", Port: 9093}}
	transport := NewTransport(o)
	t.Cleanup(transport.Close)
	return transport
}

func TestOldControllerIsFound(t *testing.T) {
	for answer, want := range map[string]bool{of020: true, of070: true, of080: false, ofStarting: false} {
		if err := transportBeside(t, answer).CheckReleases(t.Context()); errors.As(err, new(*release.TooOldError)) != want {
			t.Errorf("%s: %v", answer, err)
		}
	}
}

func TestHandshakeOfAnotherRelease(t *testing.T) {
	const ofVersion1 = `{"key": {"NodeID": 2}, "versions": {"min": 0, "max": 1}, "endpoints": [{"Host": "other", "Port": 9093}]}`
	for _, c := range []struct{ request, answer, refusal string }{
		{of020, of020, "node 2 runs a release of Ottla before 0.8.0"},
		{ofVersion1, of070, "node 2 runs a release of Ottla before 0.8.0"},
		{ofVersion1, of080, ""},
		{`{"to": {"NodeID": 1}, ` + ofVersion1[1:], of070, ""}, // a refused link would split the quorum
		{`{"versions": {"min": 2, "max": 7}, "later": true}`, "", ""},
		{`{"versions": {"min": 6, "max": 7}}`, "", "6 to 7"},
	} {
		body, _, err := transportBeside(t, c.answer).AnswerHandshake(t.Context(), []byte(c.request))
		var answer handshakeResponse
		if err != nil || json.Unmarshal(body, &answer) != nil || answer.Versions != supportedVersions ||
			!strings.Contains(answer.Refusal, c.refusal) || (answer.Refusal == "") != (c.refusal == "") {
			t.Errorf("%s: %s, %v", c.request, body, err)
		}
	}
}
