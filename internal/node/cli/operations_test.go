package cli_test

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/node/cli"
	"ottla/internal/sim/operations"
)

// undrawnCommands has the changing commands that the test of operations does not draw, by the reason.
var undrawnCommands = map[string]string{
	"it only sets the application up":           "acl allow, mirror create, schema create",
	"the application writes its records itself": "produce, copy",
	"it is for leaving another Kafka":           "mirror delete, mirror schemas",
	"the teams keep their logins": `token create, token expire, token renew,
		user delete, user set`,
	"the application keeps its one schema":                "schema config, schema delete, schema mode",
	"its readers then go on as after group reset-offsets": "group delete, group delete-offsets",
	"it mends a fault, and only the simulator has those": `bucket adopt, bucket check, bucket delete, bucket repair, cluster elect,
		quorum recover, txn abort`,
	"it moves replicas as broker drain does":       "broker add, cluster balance, cluster reassign, topic alter",
	"the application's groups all exist":           "group prune-configs",
	"it writes tombstones as the application does": "topic erase-key",
	"no application sees it":                       "client subscribe, client unsubscribe, cluster upgrade, quorum add, quorum remove, quorum unregister",
}

func TestEachChangingCommandIsDrawnOrExcused(t *testing.T) {
	listed := operations.DrawnCommands()
	for _, list := range undrawnCommands {
		for name := range strings.SplitSeq(list, ",") {
			listed = append(listed, strings.TrimSpace(name))
		}
	}
	for _, name := range cli.ChangingCommands() {
		i := slices.Index(listed, name)
		if i < 0 {
			t.Errorf("%s: add an action with it to internal/sim/operations, or add it to undrawnCommands", name)
			continue
		}
		listed = slices.Delete(listed, i, i+1)
	}
	for _, name := range listed {
		t.Errorf("%s is listed twice, or is no changing command", name)
	}
}
