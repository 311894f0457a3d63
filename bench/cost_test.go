package main

import (
	"math"
	"testing"
)

func TestEventThatWasNotCountedIsNoZero(t *testing.T) {
	const perf = "# started on Sat Jan  9\n\n12;;a:read;1000;100.00;;\n30;;a:write;1000;100.00;;\n<not counted>;;a:futex;0;0.00;;\n"
	if sum := sumOfEvents(perf, "a:read,a:write"); sum != 42 {
		t.Error(sum)
	}
	if sum := sumOfEvents(perf, "a:read,a:futex"); !math.IsNaN(sum) {
		t.Error(sum)
	}
}
