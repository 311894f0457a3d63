package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/xsync"
)

const (
	// quietWait is how long a command may wait before it says for what.
	quietWait = 2 * time.Second
	// repeatWait is when it says the same again.
	repeatWait = 30 * time.Second
)

// waitNotes prints what a command waits for, without flooding standard error.
type waitNotes struct {
	app  *App
	last string
	at   time.Time
}

func (n *waitNotes) say(prefix, what string) {
	if since := time.Since(n.at); what != "" && (since > repeatWait || what != n.last && since > quietWait) {
		n.app.Notef("ottla: %s%s", prefix, what)
		n.last, n.at = what, time.Now()
	}
}

// explainWaits says what the cluster lacks, until stop is called. It has its own client,
// because the command's connections are busy with the requests that wait.
func (l *link) explainWaits(ctx context.Context, needs client.Needs) (stop func()) {
	own := *l // the command may change its settings
	own.verbose = false
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		if xsync.Sleep(ctx, quietWait) {
			own.watchNeeds(ctx, needs)
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

func (l *link) watchNeeds(ctx context.Context, needs client.Needs) {
	cl, _, err := l.newClient(append(l.skipSilentBrokers(), kgo.WithContext(ctx))...)
	if err != nil {
		return // the command reports the same error
	}
	defer cl.Close()
	notes := waitNotes{app: l.app}
	for again := true; again; again = xsync.Sleep(ctx, progressInterval) {
		asking, cancel := context.WithTimeout(ctx, l.timeout)
		if what := needs.Missing(asking, cl); ctx.Err() == nil {
			notes.say("waiting for ", what)
		}
		cancel()
	}
}

// skipSilentBrokers makes a client try another broker within --timeout.
func (l *link) skipSilentBrokers() []kgo.Opt {
	limit := min(max(l.timeout/4, time.Second), time.Minute)
	return []kgo.Opt{dialTimeout{kgo.DialTimeout(limit), limit}, kgo.RequestTimeoutOverhead(limit), kgo.RetryTimeout(limit + time.Second)}
}

// isDenied reports whether a login or a right is missing.
func isDenied(err error) bool {
	denials := []*kerr.Error{kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.ClusterAuthorizationFailed, kerr.TopicAuthorizationFailed}
	return hasCode(err, denials...) || errors.As(err, new(*tls.CertificateVerificationError))
}

// hasCode is errors.Is for errors that carry a broker's own message.
func hasCode(err error, codes ...*kerr.Error) bool {
	refusal, ok := errors.AsType[*kerr.Error](err)
	return ok && slices.ContainsFunc(codes, func(c *kerr.Error) bool { return c.Code == refusal.Code })
}
