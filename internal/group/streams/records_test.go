package streams

import (
	"encoding/hex"
	"testing"

	"ottla/internal/recordschema"
)

// TestKafkaRecords writes and reads the bytes that the classes of Apache Kafka 4.3.1
// wrote for the same values.
func TestKafkaRecords(t *testing.T) {
	active := Tasks{{"0", 1}: {Active, 2}}
	for _, c := range []struct {
		value recordschema.Value
		kafka string
	}{
		{&MetadataValue{Epoch: 2, MetadataHash: 3, LastAssignmentConfigs: []KeyValue{{Key: "k", Value: "v"}}}, "00000002000000000000000302000400000000010602026b027600"},
		{&MemberMetadataValue{RebalanceTimeoutMs: 1, ProcessID: "p"}, "0000010100000001000000000270ff0100"},
		{&MemberMetadataValue{UserEndpoint: &Endpoint{Host: "h", Port: 65535}}, "00000101000000000000000001010268ffff000100"},
		{active.Record(), "020230020000000100010100"},
		{Current{3, 2, Unrevoked, active, Tasks{{"0", 4}: {Role: Standby}}}.Record(), "000000030000000202020230020000000101000502000000020101010202300200000004000100"},
		{topology("a >s +l <r:2 ="), "000000000202300202610102026c000000000000010002027302027200000002000001000202000001020000000000"},
	} {
		written := c.value.AppendTo(nil, 0)
		err := c.value.Parse(written, 0)
		if again := c.value.AppendTo(nil, 0); err != nil || hex.EncodeToString(written) != c.kafka || hex.EncodeToString(again) != c.kafka {
			t.Errorf("%T: wrote %x, read as %x (%v), want %s", c.value, written, again, err, c.kafka)
		}
	}
}
