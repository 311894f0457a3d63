package mirror

import (
	"testing"
	"time"
)

func TestOldGapsCountAsOne(t *testing.T) {
	var all gaps
	for i := range int64(3 * maxGaps) {
		all = all.with(emptyBatch(10*i+10), 10*i, time.Duration(i)*time.Second)
	}
	const now = 3 * maxGaps * time.Second
	described := all.describe(now)
	if len(all) != maxGaps || !hasGap(described, 1, now) {
		t.Errorf("the first gap is forgotten: %v", described)
	}
	if last := int64(10 * (3*maxGaps - 1)); hasGap(described, last, time.Second) || !hasGap(described, last+1, time.Second) {
		t.Errorf("the last gap counts for other offsets: %v", described)
	}
}
