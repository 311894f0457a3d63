package broker

import (
	"path/filepath"
	"strings"
	"testing"

	"ottla/internal/metadata"
)

func TestFolderOfAKafkaBroker(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kind   string
		change func(*world)
		want   string
	}{
		"nothing in the way":      {"stopped", func(*world) {}, ""},
		"an old metadata.version": {"killed", func(*world) {}, "kafka-features upgrade"},
		"ZooKeeper":               {"stopped", recording(&metadata.ZkMigrationStateRecord{ZkMigrationState: 1}), "finalize the migration"},
		"another log dir":         {"stopped", recording(&metadata.RegisterBrokerRecord{BrokerID: 1, LogDirs: []metadata.UUID{{9}}}), "another log dir"},
		"an unknown feature":      {"stopped", recording(&metadata.FeatureLevelRecord{Name: "new.version", FeatureLevel: 1}), "new.version"},
		"tiered storage":          {"stopped", tierOrders, "orders has tiered storage"},
		"an invalid topic config": {"stopped", recording(&metadata.ConfigRecord{ResourceType: 2, ResourceName: "orders", Name: "flush.messages", Value: new("0")}), "kafka-configs"},
		"magic 0":                 {"stopped", replacing(ordersSegment, oldMessage(0)), ordersSegment},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				w.copyIn(filepath.Join(kafkaDir, c.kind))
				c.change(w)
				recordVoter7(w)
				w.wantRefusal("") // as the only controller
				switch found := w.checkStopped().Problems; {
				case c.want == "" && found == nil:
					replacing(quorumStatePath, "{")(w)
					w.wantRefusal("a broker fetches it again", onlyBroker...)
				case c.want != "" && len(found) == 1 && strings.Contains(found[0].Error(), c.want):
					w.wantRefusal(c.want, onlyBroker...)
				default:
					t.Errorf("the check found %v, want %q", found, c.want)
				}
			})
		})
	}
}
