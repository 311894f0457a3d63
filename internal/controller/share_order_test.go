package controller

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

func TestShareOrderNeedsAllBrokers(t *testing.T) {
	upgraded := func(id int32) metadata.Message { return registeredWith(id, 1, FeatureShareOrder) }
	kafka := &metadata.RegisterBrokerRecord{BrokerID: 3}
	ordered := &metadata.ConfigRecord{ResourceType: metadata.ResourceGroup, ResourceName: "g", Name: config.ShareOrder, Value: new("key")}
	for _, row := range []struct {
		third            metadata.Message
		value            string
		refusal, warning string
	}{
		{upgraded(3), "key", "<nil>", ""},
		{registeredWith(3, 1), "key", "Broker 3 runs a release", "from broker 3"},
		{registeredWith(3, 1), "none", "<nil>", "from broker 3"},
		{kafka, "key", "Broker 3 runs Apache Kafka", "from broker 3"},
		{upgraded(3), "keys", "none, key", ""},
	} {
		v := durabilityView(t, 1, upgraded(1), upgraded(2), row.third)
		_, err := alterResource(v, metadata.ConfigResource{Type: metadata.ResourceGroup, Name: "g"}, []configOp{{name: config.ShareOrder, value: &row.value}}, false)
		if !strings.Contains(fmt.Sprint(err), row.refusal) {
			t.Errorf("%s with %+v: %v, want %q", row.value, row.third, err, row.refusal)
		}
		if warnings := ShareOrderWarnings(v.img, 1); warnings != nil {
			t.Errorf("without such a group: %v", warnings)
		}
		warnings := ShareOrderWarnings(durabilityView(t, 1, upgraded(1), upgraded(2), ordered, row.third).img, 1)
		if (warnings == nil) != (row.warning == "") || warnings != nil && !strings.Contains(warnings[0].Message, row.warning) {
			t.Errorf("after %+v has joined: %v, want %q", row.third, warnings, row.warning)
		}
	}
}
