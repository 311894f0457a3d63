package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"
)

// StallTimeout is how long a call of WithDeadlines may go without progress.
const StallTimeout = 30 * time.Second

// ErrStalled is the error of a call that made no progress for StallTimeout.
var ErrStalled = fmt.Errorf("the store did not answer for %v: check that it runs and can be reached", StallTimeout)

// WithDeadlines makes every call of s, and every read of a body, fail when it stalls. A
// slow transfer may take any time, and the time that the caller takes does not count.
func WithDeadlines(s Store) Store { return deadlines{s} }

type deadlines struct{ store Store }

// watchdog cancels one call when its timer expires.
type watchdog struct {
	op     Op
	key    string
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

func watch(ctx context.Context, op Op, key string) *watchdog {
	ctx, cancel := context.WithCancelCause(ctx)
	return &watchdog{op, key, ctx, cancel, time.AfterFunc(StallTimeout, func() { cancel(ErrStalled) })}
}

func (w *watchdog) pause()  { w.timer.Stop() }
func (w *watchdog) resume() { w.timer.Reset(StallTimeout) }

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// explain replaces the error of a call that w has canceled.
func (w *watchdog) explain(err error) error {
	if err != nil && !errors.Is(err, io.EOF) && errors.Is(context.Cause(w.ctx), ErrStalled) {
		return fmt.Errorf("%s %s: %w", w.op, w.key, ErrStalled)
	}
	return err
}

func (d deadlines) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	w := watch(ctx, OpPut, key)
	defer w.stop()
	return w.explain(d.store.Put(w.ctx, key, watchedUpload{w, body}, size))
}

type watchedUpload struct {
	*watchdog
	body io.ReaderAt
}

func (u watchedUpload) ReadAt(p []byte, pos int64) (int, error) {
	u.pause()
	defer u.resume()
	return u.body.ReadAt(p, pos)
}

func (d deadlines) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	w := watch(ctx, OpGet, key)
	body, err := d.store.Get(w.ctx, key, pos, length)
	if err != nil {
		w.stop()
		return nil, w.explain(err)
	}
	w.pause()
	return watchedDownload{w, body}, nil
}

type watchedDownload struct {
	*watchdog
	body io.ReadCloser
}

func (d watchedDownload) Read(p []byte) (int, error) {
	d.resume()
	defer d.pause()
	n, err := d.body.Read(p)
	return n, d.explain(err)
}

func (d watchedDownload) Close() error {
	defer d.stop()
	return d.body.Close()
}

func (d deadlines) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		w := watch(ctx, OpList, prefix)
		defer w.stop()
		for o, err := range d.store.List(w.ctx, prefix) {
			w.pause()
			if !yield(o, w.explain(err)) {
				return
			}
			w.resume()
		}
	}
}

func (d deadlines) Folders(ctx context.Context, prefix string) ([]string, error) {
	w := watch(ctx, OpList, prefix)
	defer w.stop()
	names, err := d.store.Folders(w.ctx, prefix)
	return names, w.explain(err)
}

func (d deadlines) Delete(ctx context.Context, key string) error {
	w := watch(ctx, OpDelete, key)
	defer w.stop()
	return w.explain(d.store.Delete(w.ctx, key))
}
