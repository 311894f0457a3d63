package fetch

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/xsync"
)

// UnavailableError is a failure that may pass, such as a partition without a leader.
type UnavailableError struct{ Err error }

func (e *UnavailableError) Error() string { return e.Err.Error() }

func (e *UnavailableError) Unwrap() error { return e.Err }

func isUnavailable(err error) bool { return errors.As(err, new(*UnavailableError)) }

// MayPass marks the error of a request as an UnavailableError, unless it is final.
func MayPass(err error) error {
	refusal, refused := errors.AsType[*kerr.Error](err)
	if err == nil || refused && !refusal.Retriable && refusal.Code != kerr.ConcurrentTransactions.Code || errors.Is(err, kgo.ErrMaxDecompress) {
		return err
	}
	return &UnavailableError{err}
}

// Retry repeats an attempt that fails with an UnavailableError, for timeout after the first failure.
func Retry(ctx context.Context, timeout time.Duration, attempt func() error) error {
	err := attempt()
	deadline := time.Now().Add(timeout)
	pauses := xsync.Backoff{First: 20 * time.Millisecond, Max: Wait}
	for pause := pauses.First; isUnavailable(err); pause = pauses.After(pause) {
		if !time.Now().Before(deadline) || !xsync.Sleep(ctx, pause) {
			break
		}
		err = attempt()
	}
	return err
}

// RetryWithin is Retry that also gives each attempt the timeout.
func RetryWithin(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) error {
	return Retry(ctx, timeout, func() error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return attempt(ctx)
	})
}
