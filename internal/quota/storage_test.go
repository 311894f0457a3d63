package quota

import (
	"strings"
	"testing"
)

// store writes a byte to the only topic of alice, whose quota is 1000 bytes.
func (n *node) store(measured Usage) error {
	n.set("user=a", Storage, 1000)
	return n.Store(alice, "t", 1, Topics{Measure: func(string) Usage { return measured }, Writable: func() []string { return []string{"t"} }})
}

// The user has filled its quota on another broker, and has then moved its share here with new partitions.
func TestReplicasOfOneBrokerStayWithinTheQuota(t *testing.T) {
	if err := newNode(t).store(Usage{Led: 99, Partitions: 100, Followed: 999}); err != nil {
		t.Error(err)
	}
	err := newNode(t).store(Usage{Led: 99, Partitions: 100, Bytes: 1, Followed: 999})
	if err == nil || !strings.Contains(err.Error(), "Its replicas on this broker hold 1000 bytes") {
		t.Error(err)
	}
}

func TestSurplusCountsBeforeTheNextMeasurement(t *testing.T) {
	n, empty := newNode(t), Usage{Led: 1, Partitions: 1}
	if err := n.store(empty); err != nil {
		t.Fatal(err)
	}
	n.StoredMore(alice, "t", 999)
	if n.store(empty) == nil {
		t.Error("a write passes the full quota")
	}
}

func TestRefusalNamesSmallSegments(t *testing.T) {
	for overhead, want := range map[int64]bool{20: false, 900: true} {
		err := newNode(t).store(Usage{Led: 1, Partitions: 1, Bytes: 1000, Overhead: overhead})
		if err == nil || strings.Contains(err.Error(), "raise segment.ms") != want {
			t.Errorf("with an overhead of %d: %v", overhead, err)
		}
	}
}
