package controller

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// withBucket returns a view with the topic a, and the topic that only a cluster with a bucket has.
func withBucket(t *testing.T, c *Controller) *view {
	create(t, c, "a", 1)
	return mustApply(t, c.viewOfNodes(), &metadata.TopicRecord{Name: metadata.TierTopic, TopicID: uuid(0xb, 1)})
}

func mustApply(t *testing.T, v *view, records ...metadata.Message) *view {
	t.Helper()
	v, err := v.after(records)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func erasureOf(first, count int) protocol.Erasure {
	e := protocol.Erasure{Topic: "a", Keys: make([]protocol.ErasedKey, count)}
	for i := range e.Keys {
		binary.BigEndian.PutUint64(e.Keys[i].Hash[:], uint64(first+i))
	}
	return e
}

func TestErasuresOfATopicAreLimited(t *testing.T) {
	c, _ := oneNode(t)
	v := withBucket(t, c)
	for first := 0; first < maxErasuresOfTopic; first += 1000 {
		records, err := noteErasure(v, erasureOf(first, 1000))
		if err != nil {
			t.Fatal(first, err)
		}
		v = mustApply(t, v, records...)
	}
	if _, err := noteErasure(v, erasureOf(maxErasuresOfTopic, 1)); protocol.CodeOf(err) != protocol.PolicyViolation {
		t.Error(err)
	}
}

func TestRestoreWaitsForBrokersThatApplyErasures(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		c, _ := oneNode(t)
		req := registration(2, 1)
		if upgraded {
			req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: FeatureNotice})
		}
		c.RegisterBroker(t.Context(), req)
		v := withBucket(t, c)
		if err := checkRestoreConfig(v, config.RestoreFrom, true); err != nil {
			t.Error("without erasures:", err)
		}
		records, _ := noteErasure(v, erasureOf(0, 1))
		err := checkRestoreConfig(mustApply(t, v, records...), config.RestoreFrom, true)
		if refused := err != nil && strings.Contains(err.Error(), "Broker 2"); refused == upgraded {
			t.Errorf("upgraded: %t; %v", upgraded, err)
		}
	}
}
