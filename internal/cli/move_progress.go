package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/placement"
	"ottla/internal/xsync"
)

// manageOngoing lists the ongoing moves, and may throttle, follow or cancel them.
func (m *mover) manageOngoing(ctx context.Context, wait, cancel bool) error {
	moves, err := client.ListMoves(ctx, m.client, m.timeout)
	if err != nil {
		return err
	}
	if err := errors.Join(m.printOngoing(client.MeasureMoves(ctx, m.client, moves, m.timeout)), m.setThrottle(ctx, moves)); err != nil || !wait && !cancel {
		return err
	}
	if cancel {
		err = m.assign(ctx, moves, true)
	} else {
		err = m.follow(ctx, moves)
	}
	if err != nil {
		return err
	}
	throttled, err := m.throttledTopics(ctx)
	if err == nil {
		err = m.clearThrottle(ctx, throttled)
	}
	if err != nil || len(moves) == 0 {
		return err
	}
	if cancel {
		m.app.Notef("Cancelled %s.", client.CountOf(len(moves), "move"))
		return nil
	}
	return m.finish(ctx, moves)
}

func (m *mover) printOngoing(moves []client.MeasuredMove) error {
	return m.app.Print(map[string]any{"partitions": moves}, func(w io.Writer) {
		if len(moves) == 0 {
			fmt.Fprintln(w, "No partition is moving.")
			return
		}
		table := newTable("TOPIC", "#PARTITION", "FROM", "TO", "#COPIED", "#OF", "#PROGRESS")
		for _, move := range moves {
			table.row(move.Topic, move.Index, display.IDs(move.From), display.IDs(move.Replicas), byteCount(move.Copied), byteCount(move.Bytes),
				fmt.Sprintf("%d%%", move.Percent()))
		}
		table.write(w)
	})
}

const (
	progressInterval = 5 * time.Second
	// followRetryTime outlasts the election of a new controller.
	followRetryTime = time.Minute
	// blockedTimeouts times --timeout outlasts the restart of a broker.
	blockedTimeouts = 6
)

// follow reports the progress until no partition is moving, or none can.
func (m *mover) follow(ctx context.Context, planned []placement.Move) error {
	var progress moveProgress
	var stuck error
	notes, next, advanced := waitNotes{app: m.app}, time.Now().Add(time.Second), time.Now()
	err := pollCluster(ctx, followRetryTime, func() (bool, error) {
		moves, err := client.ListMoves(ctx, m.client, m.timeout)
		if err != nil && ctx.Err() == nil {
			notes.say("waiting for the controller: ", err.Error())
		}
		if err != nil || len(moves) == 0 || time.Now().Before(next) {
			return len(moves) == 0, err
		}
		var left byteCount
		for _, move := range client.MeasureMoves(ctx, m.client, moves, m.timeout) {
			left += byteCount(move.Bytes) - byteCount(move.Copied)
		}
		text := progress.report(time.Now(), left)
		awaited, err := client.BlockedMoves(ctx, m.client, moves)
		if len(awaited) > 0 {
			text += fmt.Sprintf("; %d blocked, waiting for %s", len(awaited), awaited[0])
		}
		m.app.Notef("%d of %s still moving: %s", len(moves), client.CountOf(max(len(planned), len(moves)), "partition"), text)
		if next = time.Now().Add(progressInterval); len(awaited) < len(moves) {
			advanced = time.Now()
		} else if time.Since(advanced) > blockedTimeouts*m.timeout {
			stuck = fmt.Errorf("no move can continue without %s", awaited[0])
		}
		return stuck != nil, err
	})
	return errors.Join(err, stuck)
}

// moveProgress estimates the end from the last reports. It watches what is left
// and not what was copied, because producers add to it.
type moveProgress []progressSample

type progressSample struct {
	at   time.Time
	left byteCount
}

func (p *moveProgress) report(now time.Time, left byteCount) string {
	const window = int(time.Minute / progressInterval)
	*p = append((*p)[max(0, len(*p)-window):], progressSample{now, left})
	first, text := (*p)[0], left.String()+" left"
	rate := byteCount(float64(first.left-left) / max(now.Sub(first.at).Seconds(), 1))
	switch {
	case rate > 0:
		return fmt.Sprintf("%s, %v/s, about %v", text, rate, left.takes(rate))
	case len(*p) > window:
		return text + ", no progress: the throttle may be below what producers write"
	}
	return text
}

// pollCluster calls done until it returns true and no error. It gives up when
// errors last longer than retryTime.
func pollCluster(ctx context.Context, retryTime time.Duration, done func() (bool, error)) error {
	for pause, good := 10*time.Millisecond, time.Now(); ; pause = min(pause*3/2, time.Second) {
		switch ok, err := done(); {
		case err == nil && ok:
			return nil
		case err == nil:
			good = time.Now()
		case time.Since(good) > retryTime:
			return err
		}
		if !xsync.Sleep(ctx, pause) {
			return errors.New("interrupted")
		}
	}
}
