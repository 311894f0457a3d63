package iosched

import (
	"testing"
	"time"
)

func TestThrottle(t *testing.T) {
	now, rate, copied := time.Hour, int64(1000), 0
	throttle := NewThrottle(func() time.Duration { return now }, func() int64 { return rate })
	for ; now < time.Hour+time.Minute; now += throttle.Delay() {
		if throttle.Delay() == 0 {
			copied += 700
			throttle.Add(700)
		}
	}
	if copied < 60_000 || copied > 61_000 {
		t.Errorf("%d bytes in a minute", copied)
	}
	now, rate = now+throttle.Add(1<<30), 1<<63-1
	if d := throttle.Delay(); d != 0 {
		t.Errorf("%v after the limit was removed", d)
	}
}

func TestThrottleIgnoresAClockThatGoesBack(t *testing.T) {
	now := time.Hour
	throttle := NewThrottle(func() time.Duration { return now }, func() int64 { return 1000 })
	throttle.Delay()
	now = 0
	if d := throttle.Add(150); d != 50*time.Millisecond { // it had a credit of 100 bytes
		t.Errorf("150 bytes take %v", d)
	}
}
