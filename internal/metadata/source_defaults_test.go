package metadata

import "testing"

// The mirror of 0.8.0 marks the origin too, and its promoted topics take acks=1 with one replica in sync.
func TestMinISRThatAnEarlierMirrorHasCopiedIsNoDefault(t *testing.T) {
	img := topics(t, 1)
	for i, step := range []struct {
		name, value string
		want        bool
	}{{"min.insync.replicas", OriginSourceDefault, false}, {OriginsSafeAcks, "true", true}, {"min.insync.replicas", OriginOwner, false}} {
		var err error
		record := &ConfigRecord{ResourceType: ResourceConfigOrigins, ResourceName: "topic-0", Name: step.name, Value: &step.value}
		if img, _, err = img.Apply([]Message{record}, int64(2+i), 1); err != nil {
			t.Fatal(err)
		}
		if got := img.HasDefaultMinISR("topic-0"); got != step.want {
			t.Errorf("after %s=%s: %t", step.name, step.value, got)
		}
	}
}
