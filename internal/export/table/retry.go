package table

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/client"
	"ottla/internal/export/iceberg"
	"ottla/internal/fetch"
	"ottla/internal/xsync"
)

// stopError is a state that only an operator can resolve.
type stopError struct{ error }

func (e *stopError) Unwrap() error { return e.error }

func stopf(format string, args ...any) error { return &stopError{fmt.Errorf(format, args...)} }

// isFinal reports whether trying again cannot help.
func isFinal(err error) bool {
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return refusal.Code == kerr.TopicAuthorizationFailed.Code || refusal.Code == kerr.GroupAuthorizationFailed.Code ||
			refusal.Code == kerr.SaslAuthenticationFailed.Code
	}
	return errors.As(err, new(*stopError)) || errors.Is(err, iceberg.ErrUnsupported) ||
		errors.Is(err, fetch.ErrOvertaken) || errors.As(err, new(*fetch.StalledError)) ||
		iceberg.HasStatus(err, http.StatusBadRequest, http.StatusUnauthorized, iceberg.StatusTokenExpired, http.StatusForbidden, http.StatusNotFound)
}

var pauses = xsync.Backoff{First: 20 * time.Millisecond, Max: 15 * time.Second}

// quietConflicts in a row are usual among several writers.
const quietConflicts = 5

// backoff paces the attempts since the last success.
type backoff struct {
	failures int
	since    time.Time
}

// pause waits before another attempt. It returns the error if there is to be none.
func (w *writer) pause(ctx context.Context, err error) error {
	b := &w.backoff
	b.failures++
	if b.failures == 1 {
		b.since = w.Now()
	}
	if isFinal(err) || ctx.Err() != nil || w.RetryTimeout > 0 && w.Now().Sub(b.since) > w.RetryTimeout {
		return err
	}
	if b.failures > quietConflicts || !iceberg.HasStatus(err, http.StatusConflict) {
		w.Notef("ottla: trying again: %s", client.Explain(err))
	}
	limit := pauses.Pause(b.failures)
	if !xsync.Sleep(ctx, limit/2+rand.N(limit/2)) {
		return err
	}
	return nil
}

// retry repeats a step of a session, until it succeeds or needs a new session.
func (w *writer) retry(ctx context.Context, step func() error) error {
	for {
		err := step()
		if err == nil || errors.Is(err, errMoved) || errors.Is(err, errRewritten) || errors.Is(err, errTooOld) {
			return err
		}
		if err := w.pause(ctx, err); err != nil {
			return err
		}
	}
}
