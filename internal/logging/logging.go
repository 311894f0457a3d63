// Package logging limits a node's log output regardless of client input: the length of
// values, their characters and the number of lines.
package logging

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/xsync"
)

// The bounds of one line.
const (
	maxText  = 1 << 10  // bytes of a value or a message, escaped
	maxTrace = 16 << 10 // bytes of a Trace
)

// Rate limits per reason: a burst, then one line per second. Errors get a larger
// burst, because each may report different damage.
const (
	burst      = 100
	burstError = 1000
	pause      = time.Second
)

// maxReasons limits the reasons that are tracked separately. Further reasons are
// counted together.
const maxReasons = 1024

// Handler limits what it passes to another slog.Handler:
//
//  1. Values are truncated to 1 KiB. Control characters and invalid UTF-8 are escaped,
//     so a value cannot start a new line.
//  2. Lines are rate-limited per reason: a burst of 100 (1,000 at level ERROR), then
//     one per second. A reason is a call site, a level and the kind of the line's
//     Reason, if any. Clients control none of these. With CausedBy, each client has
//     that limit, and the reason ten times as much.
//  3. The first line after suppressed lines has their count as "suppressed". Report
//     logs the counts that no later line has reported.
type Handler struct {
	next  slog.Handler
	lines *lines // shared with all handlers derived by With
}

// New returns a Handler that wraps next. elapsed is a monotonic clock.
func New(next slog.Handler, elapsed func() time.Duration) *Handler {
	return &Handler{next, &lines{elapsed: elapsed, reasons: map[reason]*bucket{}}}
}

// Reason is a log value that explains an event. Each Kind is rate-limited separately
// and must come from a small set.
type Reason struct{ Kind, Text string }

// LogValue returns the text.
func (r Reason) LogValue() slog.Value { return slog.StringValue(r.Text) }

// Trace is a long text without client input, such as a stack trace. It is truncated to
// 16 KiB and not escaped.
type Trace string

// Enabled delegates to the wrapped handler.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// WithAttrs truncates and escapes the values once.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	kept := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		kept[i] = bounded(a)
	}
	return &Handler{h.next.WithAttrs(kept), h.lines}
}

// WithGroup opens a group in the wrapped handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{h.next.WithGroup(name), h.lines}
}

// Handle forwards the line unless its reason is over the rate limit.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	is := reasonOf(r)
	by, shared := ctx.Value(causeKey{}).(cause)
	is.shared = shared
	admitted, suppressed := h.lines.admit(is, by, r.Message)
	if !admitted {
		return nil
	}
	line := slog.NewRecord(r.Time, r.Level, clean(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		line.AddAttrs(bounded(a))
		return true
	})
	if suppressed > 0 {
		line.AddAttrs(slog.Int64("suppressed", suppressed))
	}
	return h.next.Handle(ctx, line)
}

// Report logs one line for each reason with unreported suppressed lines. Call it every
// few seconds and at shutdown.
func (h *Handler) Report(ctx context.Context, now time.Time) {
	for _, s := range h.lines.take() {
		if !h.next.Enabled(ctx, s.reason.level) {
			continue
		}
		line := slog.NewRecord(now, s.reason.level, "log lines were left out", 0)
		line.AddAttrs(slog.String("line", clean(s.message)), slog.Int64("suppressed", s.count))
		if s.reason.kind != "" {
			line.AddAttrs(slog.String("kind", clean(s.reason.kind)))
		}
		_ = h.next.Handle(ctx, line) // slog.Logger also ignores this error
	}
}

// Suppressed returns the number of lines suppressed since startup.
func (h *Handler) Suppressed() int64 { return h.lines.suppressed.Load() }

// reason is the key for rate limiting.
type reason struct {
	level  slog.Level
	place  uintptr // program counter of the call
	kind   string
	shared bool // its lines name the client that has caused them
}

func reasonOf(r slog.Record) reason {
	is := reason{level: r.Level, place: r.PC}
	r.Attrs(func(a slog.Attr) bool {
		if a.Value.Kind() != slog.KindLogValuer {
			return true
		}
		why, ok := a.Value.Any().(Reason)
		if ok {
			is.kind = why.Kind
		}
		return !ok
	})
	return is
}

// lines counts the lines of each reason.
type lines struct {
	elapsed    func() time.Duration
	suppressed atomic.Int64

	mu      xsync.Mutex
	reasons map[reason]*bucket
}

// bucket is the token bucket of a reason. It also counts the lines suppressed since
// the last written one.
type bucket struct {
	tokens  int
	refill  time.Duration // when tokens last grew
	missed  int64
	message string // of the last suppressed line
	shares  shares
}

// admit reports whether a line may be written, and how many were suppressed before it.
func (l *lines) admit(is reason, by cause, message string) (admitted bool, suppressed int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.bucket(is)
	if b.tokens == 0 || is.shared && !b.shares.take(by, l.elapsed()) {
		b.missed++
		b.message = message
		l.suppressed.Add(1)
		return false, 0
	}
	b.tokens--
	suppressed, b.missed = b.missed, 0
	return true, suppressed
}

// bucket returns the bucket of a reason, refilled up to now.
func (l *lines) bucket(is reason) *bucket {
	now, limit, every := l.elapsed(), burst, pause
	if is.shared {
		limit, every = sharedBy*burst, pause/sharedBy
	}
	if is.level >= slog.LevelError {
		limit = burstError
	}
	b := l.reasons[is]
	if b == nil && len(l.reasons) >= maxReasons {
		is = reason{level: is.level}
		b = l.reasons[is]
	}
	if b == nil {
		b = &bucket{tokens: limit, refill: now}
		l.reasons[is] = b
	}
	more := (now - b.refill).Truncate(every)
	b.tokens = int(min(int64(limit), int64(b.tokens)+int64(more/every)))
	b.refill += more
	return b
}

// missing is the number of suppressed lines for one reason.
type missing struct {
	reason  reason
	message string
	count   int64
}

// take returns the suppressed counts and resets them.
func (l *lines) take() (all []missing) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for is, b := range l.reasons {
		if b.missed > 0 {
			all = append(all, missing{is, b.message, b.missed})
			b.missed = 0
		}
	}
	slices.SortFunc(all, func(x, y missing) int {
		return cmp.Or(cmp.Compare(x.message, y.message), cmp.Compare(x.reason.kind, y.reason.kind), cmp.Compare(x.reason.place, y.reason.place))
	})
	return all
}

// bounded truncates and escapes the text in an attribute. Numbers, times and similar
// values are unchanged.
func bounded(a slog.Attr) slog.Attr {
	v := a.Value.Resolve()
	switch v.Kind() {
	case slog.KindGroup:
		group := make([]slog.Attr, len(v.Group()))
		for i, inner := range v.Group() {
			group[i] = bounded(inner)
		}
		return slog.Attr{Key: a.Key, Value: slog.GroupValue(group...)}
	case slog.KindString:
		return slog.String(a.Key, clean(v.String()))
	case slog.KindAny:
		return slog.String(a.Key, text(v.Any()))
	}
	return slog.Attr{Key: a.Key, Value: v}
}

// text formats any value like slog's text handler.
func text(value any) string {
	switch v := value.(type) {
	case Trace:
		return cut(string(v), maxTrace)
	case []byte:
		return clean(string(v))
	}
	return clean(fmt.Sprintf("%+v", value))
}
