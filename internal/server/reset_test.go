package server

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/internal/api"
)

// askOnce sends the first request of a connection with franz-go, and returns its error.
func (x *test) askOnce() error {
	x.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(x.server.Addr("PLAINTEXT").String()), kgo.MaxVersions(kversion.V0_9_0()))
	if err != nil {
		x.Fatal(err)
	}
	defer cl.Close()
	_, err = cl.SeedBrokers()[0].Request(x.Context(), kmsg.NewPtrMetadataRequest())
	return err
}

func TestNewClientRetriesOnlyWhatPasses(t *testing.T) {
	after := func(do func(*Server)) func(context.Context, *Server) error {
		return func(ctx context.Context, s *Server) error {
			do(s)
			<-ctx.Done()
			return ctx.Err()
		}
	}
	for name, tc := range map[string]struct {
		handle  func(context.Context, *Server) error
		retries bool
	}{
		"behind the metadata": {func(context.Context, *Server) error { return api.ErrStale }, true},
		"sent away":           {after((*Server).CloseClients), true},
		"a shutdown":          {after(func(s *Server) { go s.Shutdown(context.Background()) }), true},
		"room for a broker":   {after((*Server).closeLeastActive), true},
		"a bad request":       {func(context.Context, *Server) error { return errors.New("malformed") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTest(t)
			x.echo = func(ctx context.Context, _ *api.Request) (api.Reply, error) {
				return api.Reply{}, tc.handle(ctx, x.server)
			}
			x.onSockets()
			x.start()
			if err := x.askOnce(); err == nil || kgo.IsRetryableBrokerErr(err) != tc.retries {
				t.Errorf("franz-go gets %v", err)
			}
		})
	}
}

func TestOnlyAnAnswerOtherThanApiVersionsMakesTheEndOrderly(t *testing.T) {
	x := newTest(t)
	x.onSockets()
	fresh, used := x.dial(), x.dial()
	for c, key := range map[*client]int16{fresh: testVersions, used: testEcho} {
		for correlation := range int32(2) { // the second shows that the first write has returned
			c.write(request(key, 0, correlation, []byte("a")))
			c.expect(correlation, "a")
		}
	}
	x.server.CloseClients()
	for c, orderly := range map[*client]bool{fresh: false, used: true} {
		if _, _, err := c.tryRead(); err == nil || errors.Is(err, io.EOF) != orderly {
			t.Errorf("the end is %v, want orderly %t", err, orderly)
		}
	}
}
