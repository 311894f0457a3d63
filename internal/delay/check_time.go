package delay

import (
	"fmt"
	"time"

	"ottla/internal/delay/header"
	"ottla/internal/record"
	"ottla/internal/timetext"
)

// checkTimes refuses a time that is not in milliseconds, and says what to write instead.
//
// Rejected: to accept each form that commands take. The log keeps the text, so every later leader would have to read each form.
// Rejected: to have header.Parse refuse more. It also reads the records that are stored already.
func checkTimes(r *record.Record, now time.Time) error {
	for _, h := range r.Headers {
		var err error
		switch string(h.Key) {
		case header.DeliverAt:
			err = checkDeliverAt(string(h.Value), now)
		case header.DelayMs:
			err = checkDelay(h.Value)
		}
		if err != nil {
			return fmt.Errorf("the header %s: %w", h.Key, err)
		}
	}
	return nil
}

// maxTimeText spares the reader of times a long text. header.Parse refuses that.
const maxTimeText = 64

func checkDeliverAt(text string, now time.Time) error {
	if len(text) > maxTimeText {
		return nil
	}
	at, err := timetext.Parse(text, now)
	if err != nil {
		return fmt.Errorf("give milliseconds since 1970 as decimal digits: %w", err)
	}
	if at.Form != timetext.Milliseconds {
		return fmt.Errorf("%s, but the header takes milliseconds since 1970 as decimal digits: write %d", at, at.UnixMilli())
	}
	return nil
}

func checkDelay(text []byte) error {
	if n := len(text); n == 0 || n > maxTimeText || text[n-1] <= '9' { // it has no unit
		return nil
	}
	if d, err := timetext.ParseDuration(string(text)); err == nil && d >= 0 {
		return fmt.Errorf("give milliseconds as decimal digits: for %q, write %d", text, d.Milliseconds())
	}
	return nil
}
