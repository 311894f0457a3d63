package mirror

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"ottla/interop/migration"
	"ottla/interop/target"
)

// Kafka starts in the folder of a promoted mirror, whose metadata has the mirror's notes and login.
func TestKafkaOpensThePromotedFolder(t *testing.T) {
	for name, commands := range map[string][]string{"promoted": {"promote"}, "deleted": {"promote", "delete"}} {
		t.Run(name, func(t *testing.T) {
			verbose := append(slices.Clone(target.SmallJVM), "-Dorg.slf4j.simpleLogger.defaultLogLevel=info")
			from, to := newOttla(t, 1), newCluster(t, target.Ottla, migration.Options{Combined: 1, Empty: true, JVM: verbose}).up()
			link := from.startSecured(to)
			from.run("ottla topic create orders")
			from.run("seq 5 | ottla produce orders --transactional-id shop")
			from.expect("ottla consume orders -g billing -c 3", "1 2 3")
			to.run("ottla mirror create old --from-config source.properties --from " + link.bootstrap())
			for _, command := range commands {
				to.run("ottla mirror " + command + " old --execute")
			}
			to.run("seq 6 7 | ottla produce orders")
			to.Stop(to.Nodes...)

			to.kind = target.Kafka
			to.up().awaitGroup(from, "billing")
			to.run("seq 8 9 | ottla produce orders --transactional-id shop")
			to.expect("ottla consume orders -c 9", "1 2 3 4 5 6 7 8 9")
			to.expect("ottla consume orders -g billing -c 4", "4 5 6 7")
			to.Stop(to.Nodes...)
			for line := range strings.Lines(to.Node(1).Log()) {
				if strings.Contains(line, password) || strings.Contains(line, base64.StdEncoding.EncodeToString([]byte("-----BEGIN"))[:12]) {
					t.Errorf("Kafka prints the login: %s", line)
				} else if strings.Contains(line, "] ERROR ") {
					t.Errorf("Kafka complains: %s", line)
				}
			}

			to.kind = target.Ottla
			to.up().expect("ottla consume orders -g billing -c 2", "8 9")
			to.run("ottla mirror status")
		})
	}
}
