package mirror

import (
	"strings"
	"testing"

	"ottla/internal/mirror/link"
)

// A leader may know of a promotion before the broker that asks it. Its answer then has no partitions.
func TestAnswerOfLeaderThatIsAhead(t *testing.T) {
	status := link.Merge([]link.Status{
		{Name: "old", Version: 7, Topics: []link.Topic{{Name: "orders", State: "mirroring", Count: 1, Partitions: []link.Partition{{CurrentMs: 1 << 40}}}}},
		{Name: "old", Version: 8, Topics: []link.Topic{{Name: "orders", State: link.Promoted}}},
	})[0]
	topic := status.Topic("orders")
	if n, changed := progressOf(note{CurrentMs: 5}, topic); changed || n.CurrentMs != 5 {
		t.Errorf("the note becomes %+v, want no change", n)
	}
	if got, want := lossOf(topic), "it may never have been complete here, so groups may have passed"; !strings.HasPrefix(got, want) {
		t.Errorf("the loss is %q, want %q", got, want)
	}
	if err := checkEnd(topic, 1, nil); err == nil {
		t.Error("its ends count as equal to the source's")
	}
}
