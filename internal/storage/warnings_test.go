package storage

import (
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"ottla/internal/health"
)

func TestWarnings(t *testing.T) {
	flushes := func(each time.Duration, nowSeconds int, atSeconds ...int) []health.Finding {
		var d SlowDisk
		for _, at := range atSeconds {
			d.Observe(each, time.Duration(at)*time.Second)
		}
		return d.Warnings(1, time.Duration(nowSeconds)*time.Second)
	}
	pauses := func(n int, spacing, silence time.Duration) []health.Finding {
		var d SlowDisk
		for i := range n {
			d.ObservePause(shortestPause, time.Duration(i)*spacing)
			d.ObservePause(0, time.Duration(i)*spacing+spacing/2)
		}
		return d.Warnings(1, time.Duration(n)*spacing+silence)
	}
	for name, c := range map[string]struct {
		got  []health.Finding
		want []health.Code
	}{
		"many pauses":    {pauses(2*manyPauses, 2*pauseSpacing, 0), []health.Code{health.DiskPauses}},
		"few pauses":     {pauses(manyPauses-1, 2*pauseSpacing, 0), nil},
		"one bad minute": {pauses(60, time.Second, 0), nil},
		"old pauses":     {pauses(manyPauses, pauseSpacing, pausesWindow), nil},
		"slow series":    {flushes(verySlowFlush, 6, 1, 6), []health.Code{health.DiskSlow}},
		"fast enough":    {flushes(verySlowFlush-1, 6, 1, 6), nil},
		"short series":   {flushes(verySlowFlush, 6, 1, 5), nil},
		"series ended":   {flushes(verySlowFlush, 17, 1, 6), nil},
		"far apart":      {flushes(verySlowFlush, 12, 1, 12), nil},
		"offline dir":    {offlineDirWarnings(1, []string{"/a/", "/b"}, []Dir{{Path: "/a"}}), []health.Code{health.LogDirOffline}},
		"statfs fails":   {usageWarnings(1, "/a", io.EOF), []health.Code{health.DiskSpaceUnknown}},
		"no statfs":      {usageWarnings(1, "/a", errors.ErrUnsupported), nil},
	} {
		if !slices.EqualFunc(c.got, c.want, func(f health.Finding, code health.Code) bool { return f.Code == code }) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}
