package backup

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/objstore"
	"ottla/internal/tier"
)

// The retention is 10 ms, so a series must stay until the next one is that old.
func TestExpiryByTheTimeThatTheClusterHasRun(t *testing.T) {
	for ran, want := range map[int64]int64{20: 3, 29: 3, 30: 4, 34: 4, 35: 5, 9000: 5} {
		x := index{bounds: bounds{Oldest: 3}, running: running{Ran: ran}, Begins: []begin{{3, 0}, {4, 20}, {5, 25}}}
		if got := x.oldestForRan(10 * time.Millisecond); got != want {
			t.Errorf("after %d ms series %d is the oldest, want %d", ran, got, want)
		}
	}
}

func TestOnlyObjectsOfExpiredSeriesAreDeleted(t *testing.T) {
	c := &tier.Catalog{Store: objstore.NewMem()}
	for _, name := range []string{"0-foreign", "00000000000001-a/p", "00000000000002-a/p", "00000000000003-a/p"} {
		if err := c.Store.Put(t.Context(), point.Points+name, strings.NewReader(""), 0); err != nil {
			t.Fatal(err)
		}
	}
	for name, x := range map[string]struct {
		oldest  int64
		kept    []kept
		refusal error
		want    string
	}{
		"none has expired":     {1, nil, nil, "[]"},
		"two have expired":     {3, nil, nil, "[1 2]"},
		"one is set aside":     {3, []kept{{Point: point.Name{Series: point.Series{Number: 1}}}}, nil, "[2]"},
		"the bucket is shared": {3, nil, errors.New("another cluster writes here"), "[]"},
	} {
		var deleted []int64
		for key, err := range below(t.Context(), c, point.Points, x.oldest, x.kept, func() error { return x.refusal }) {
			if series, _ := point.SeriesOf(key); err == nil {
				deleted = append(deleted, series)
			}
		}
		if got := fmt.Sprint(deleted); got != x.want {
			t.Errorf("%s: it deletes the series %s, want %s", name, got, x.want)
		}
	}
}
