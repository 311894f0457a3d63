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
	accepted, err := LoadAccepted(differencesPage)
	if err != nil {
		t.Fatal(err)
	}
	all, err := LoadScripts("tiered")
	if err != nil {
		t.Fatal(err)
	}
	script := all[0]
	set := slices.Concat(common, script.Broker)
	kafka := target.Start(t, target.TieredOnFolder(t, target.Kafka, set...))
	ottla := target.Start(t, target.TieredOnFolder(t, target.Ottla, set...))
	compareScript(t, script, kafka, ottla, accepted)
	for _, rule := range accepted.Unused() {
		if isTieredRule(rule) {
			t.Errorf("%s lists a difference that does not exist: %s", differencesPage, rule)
		}
	}
}
