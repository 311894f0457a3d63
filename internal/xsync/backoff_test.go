package xsync

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoff(t *testing.T) {
	b, pause := Backoff{First: 3, Max: 25}, time.Duration(0)
	for n, want := range []time.Duration{3, 6, 12, 24, 25, 25} {
		if pause = b.After(pause); pause != want || b.Pause(n) != want {
			t.Errorf("pause %d is %v by After and %v by Pause, want %v", n, pause, b.Pause(n), want)
		}
	}
	if got := (Backoff{First: time.Hour, Max: 2 * time.Hour}).Pause(1000); got != 2*time.Hour {
		t.Errorf("a late pause is %v", got)
	}
}

func TestAttemptsEndWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
		defer cancel()
		began := time.Now()
		var at []time.Duration
		for range (Backoff{First: time.Second, Max: 4 * time.Second}).Attempts(ctx) {
			at = append(at, time.Since(began)/time.Second)
		}
		if !slices.Equal(at, []time.Duration{0, 1, 3, 7, 11}) {
			t.Errorf("attempts at the seconds %d", at)
		}
	})
}
