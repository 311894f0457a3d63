package httpserver

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
)

func TestHealthCheckMayBeginWithAProxyHeader(t *testing.T) {
	const signature = "\r\n\r\n\x00\r\nQUIT\n"
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := Serve(l, testOptions(t, nil))
	defer s.Close(t.Context())
	for _, header := range []string{"", "PROXY TCP4 192.0.2.7 10.0.0.9 40000 9644\r\n", signature + "\x20\x00\x00\x00", signature + "\x21\x00\x00\x00"} {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(c, header+"GET /readyz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("after %q: %v, %v", header, resp, err)
		}
		resp.Body.Close()
		c.Close()
	}
}
