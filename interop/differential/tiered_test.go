package differential

import (
	"slices"
	"strings"
	"testing"

	"ottla/interop/target"
)

func isTieredRule(rule string) bool { return strings.Contains(rule, " tiered/") }

// TestTieredStorage compares Ottla on a folder with Kafka on its LocalTieredStorage.
func TestTieredStorage(t *testing.T) {
	if !target.Long() {
		t.Skip("only with OTTLA_TEST=long: it starts another Apache Kafka")
	}
	jar := target.Installed(t, "kafka-tiered", "kafka-storage-4.3.1-test.jar")
	accepted, err := LoadAccepted(differencesPage)
	if err != nil {
		t.Fatal(err)
	}
	all, err := LoadScripts("tiered")
	if err != nil {
		t.Fatal(err)
	}
	script := all[0]
	kafka := target.Start(t, target.Options{Kind: target.Kafka, Jars: []string{jar}, Set: slices.Concat(common, script.Broker, []string{
		"remote.log.storage.system.enable=true", "rsm.config.dir=" + t.TempDir(),
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.metadata.manager.listener.name=PLAINTEXT", "rlmm.config.remote.log.metadata.topic.num.partitions=1",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1", "rlmm.config.remote.log.metadata.topic.min.isr=1",
	})})
	ottla := target.Start(t, target.Options{Kind: target.Ottla, Set: slices.Concat(common, script.Broker, []string{"ottla.bucket.url=file://" + t.TempDir()})})
	compareScript(t, script, kafka, ottla, accepted)
	for _, rule := range accepted.Unused() {
		if isTieredRule(rule) {
			t.Errorf("%s lists a difference that does not exist: %s", differencesPage, rule)
		}
	}
}
