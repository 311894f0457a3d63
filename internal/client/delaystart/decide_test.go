package delaystart

import (
	"testing"
)

func TestDecisionOnAPendingRecord(t *testing.T) {
	for facts, want := range map[interface{ decide() verdict }]verdict{
		recordFacts{}: deliver,
		recordFacts{inTarget: true, proven: true}:      skipDelivered,
		recordFacts{inTarget: true, byCopy: true}:      skipUnproven,
		recordFacts{byCopy: true, inUnreadCopy: true}:  skipDelivered,
		recordFacts{byTrial: true, inUnreadCopy: true}: stopUnreadCopy,
		recordFacts{byTrial: true}:                     stopOtherTarget,

		keyFacts{shared: true, inGap: true}:                    deliver,
		keyFacts{newer: true}:                                  deliver,
		keyFacts{newer: true, shared: true}:                    skipReplaced,
		keyFacts{newer: true, shared: true, ours: true}:        deliver,
		keyFacts{followed: true, ours: true}:                   skipReplaced,
		keyFacts{followed: true, ours: true, inGap: true}:      skipDelivered,
		keyFacts{forgotten: true, shared: true}:                deliverForgotten,
		keyFacts{assumed: true, newer: true, shared: true}:     deliverOvertaken,
		keyFacts{assumed: true, followed: true, inGap: true}:   stopUnreadTarget,
		keyFacts{assumed: true, forgotten: true, shared: true}: stopUnreadTarget,
	} {
		if got := facts.decide(); got != want {
			t.Errorf("%+v: got %d, want %d", facts, got, want)
		}
	}
}
