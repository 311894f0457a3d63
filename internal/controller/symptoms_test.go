package controller

import (
	"slices"
	"testing"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

func TestBlameForLinks(t *testing.T) {
	const down, late = silentTime, silentTime / 2
	for name, tc := range map[string]struct {
		links      links
		sick, want []int32
	}{
		"all pass":                 {links: links{{1, 2, 0}, {1, 3, 0}}},
		"not yet":                  {links: links{{1, 2, late}, {1, 3, late}}},
		"one follower":             {links: links{{3, 2, down}, {3, 1, 0}}, want: []int32{2}},
		"all followers":            {links: links{{1, 2, down}, {1, 3, late}}, want: []int32{1}},
		"a port":                   {links: links{{1, 2, down}, {1, 3, down}, {2, 1, down}, {3, 1, down}, {2, 3, 0}, {3, 2, 0}}, want: []int32{1}},
		"one cable costs only one": {links: links{{1, 2, down}, {2, 1, down}, {1, 3, 0}, {3, 1, 0}}, want: []int32{2}},
		"overload":                 {links: links{{1, 2, down}, {1, 3, down}, {2, 3, late / 2}, {3, 2, 0}}},
		"a sick leader":            {links: links{{1, 2, down}}, sick: []int32{1}, want: []int32{1}},
		"beside a sick one":        {links: links{{1, 2, late}, {3, 4, down}, {3, 5, 0}}, sick: []int32{2}, want: []int32{4}},
	} {
		if got := tc.links.blame(func(id int32) bool { return slices.Contains(tc.sick, id) }); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestDiagnosisIsByComparison(t *testing.T) {
	type status = protocol.BrokerStatus
	flush := func(d time.Duration) func(int32) status {
		return func(int32) status { return status{Flush: d, LongestFlush: d} }
	}
	quick := flush(time.Millisecond)
	loaded := func(d time.Duration, bytes int64) func(int32) status {
		return func(int32) status { return status{Flush: d, LongestFlush: d, Appended: bytes} }
	}
	stale := func(int32) status { return status{Stale: true, MetadataLag: time.Minute} }
	staleAndBusy := func(flush time.Duration) func(int32) status {
		return func(int32) status {
			return status{Stale: true, MetadataLag: 4 * time.Second, LongestFlush: flush, Appended: 1 << 20}
		}
	}
	pausing := func(round int32) status { return status{Pauses: round, Flush: time.Second, LongestFlush: time.Second} }
	waitsFor1 := func(int32) status { return status{Followers: []protocol.FollowerWait{{Broker: 1, Wait: time.Minute}}} }
	for name, tc := range map[string]struct {
		first, others func(round int32) status
		want          metadata.Cause
	}{
		"slow":                     {flush(slowFlush), quick, metadata.SlowDisk},
		"slower, but quick enough": {flush(slowFlush / 2), flush(time.Microsecond), metadata.Healthy},
		"all slow":                 {flush(time.Second), flush(200 * time.Millisecond), metadata.Healthy},
		"nothing to compare":       {flush(time.Minute), flush(0), metadata.Healthy},
		"busier than the others":   {loaded(time.Second, 10<<20), loaded(time.Millisecond, 1<<20), metadata.Healthy},
		"slow under a like load":   {loaded(time.Second, 2<<20), loaded(time.Millisecond, 1<<20), metadata.SlowDisk},
		"slow under a light load":  {loaded(time.Second, lightLoad), quick, metadata.SlowDisk},
		"now and then": {func(round int32) status {
			return flush(time.Duration(round%3)*time.Second + 1)(0)
		}, quick, metadata.Healthy},
		"only its probes":            {func(int32) status { return status{Probe: time.Minute} }, quick, metadata.Healthy},
		"stale":                      {stale, quick, metadata.StaleMetadata},
		"stale by its own load":      {staleAndBusy(time.Second), quick, metadata.Healthy},
		"stale under a like load":    {staleAndBusy(time.Second), loaded(time.Millisecond, 1<<20), metadata.StaleMetadata},
		"stale with quick flushes":   {staleAndBusy(time.Millisecond), quick, metadata.StaleMetadata},
		"all stale":                  {stale, stale, metadata.Healthy},
		"stale, and all disks stall": {stale, func(round int32) status { return flush(time.Duration((round+1)%2) * 10 * time.Second)(0) }, metadata.Healthy},
		"pausing":                    {pausing, quick, metadata.Flapping},
		"all pausing":                {pausing, pausing, metadata.Healthy},
		"silent":                     {quick, waitsFor1, metadata.Unreachable},
		"silent and receiving": {func(int32) status { return status{Senders: []int32{2, 3}} }, func(round int32) status {
			return status{Followers: []protocol.FollowerWait{{Broker: 1, Wait: time.Duration(round) * 500 * time.Millisecond}}}
		}, metadata.Healthy},
		"silent and full": {func(int32) status { return status{Full: true} }, waitsFor1, metadata.Healthy},
	} {
		c := cluster{1: {reportAge: time.Second}, 2: {reportAge: time.Second}, 3: {reportAge: time.Second}}
		got := metadata.Healthy
		for round := range int32(20) {
			now := time.Minute + time.Duration(round)*500*time.Millisecond
			c.note(2, tc.others(round), now)
			c.note(3, tc.others(round), now)
			c.note(1, tc.first(round), now)
			found := c.diagnose(now, func(int32) bool { return false })
			if got = max(got, found[1]); found[2]+found[3] != metadata.Healthy {
				t.Errorf("%s: %v", name, found)
			}
		}
		if got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestHoldsGrowAndAreForgotten(t *testing.T) {
	var h hold
	now := time.Hour
	for _, want := range []int{30, 60, 120, 240, 480, 900, 900} {
		h.update(metadata.Flapping, now)
		if now += time.Duration(want) * time.Second; h.update(metadata.Healthy, now-1) == metadata.Healthy || h.update(metadata.Healthy, now) != metadata.Healthy {
			t.Fatalf("the hold is %v, want %d s", h.length, want)
		}
	}
	h.update(metadata.Flapping, now+holdMemory+1)
	if h.length != firstHold {
		t.Errorf("after good health the hold is %v", h.length)
	}
}

func TestInheritedHoldIsAcuteOnlyWithASymptom(t *testing.T) {
	var h hold
	h.inherit(metadata.SlowDisk, time.Hour)
	if h.acute(time.Hour) || h.update(metadata.Healthy, time.Hour) != metadata.SlowDisk {
		t.Errorf("inherited: %+v", h)
	}
	h.update(metadata.SlowDisk, time.Hour)
	if !h.acute(time.Hour) {
		t.Errorf("after a symptom: %+v", h)
	}
}
