package cli

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ottla/internal/client"
	"ottla/internal/testkit/golden"
)

// warningCommands has the commands that give each code.
var warningCommands = map[client.WarningCode]string{
	client.RecordsDeleted:        "topic delete, topic trim, topic config, config broker, apply, produce, copy, restore, mirror reverse, mirror failover, mirror resume",
	client.RecordsCompacted:      "topic config, config broker, apply",
	client.RecordsLost:           "cluster elect, quorum recover, restore, bucket adopt, mirror failover, mirror resume, mirror delete",
	client.RecordsSkipped:        "group reset-offsets, group config",
	client.RecordsRepeated:       "group reset-offsets, group redrive, delay start, topic trim, topic config, apply, restore",
	client.ACLMatchesNobody:      "acl allow, acl deny",
	client.QuotaMatchesNobody:    "quota set",
	client.OrderIgnored:          "group config",
	client.RecordsExposed:        "acl delete, topic config, apply, copy, group redrive, restore",
	client.AbortedRecordsExposed: "group config, group redrive, cluster elect",
	client.ValuesReverted:        "group redrive, delay start, restore",
	client.OffsetsDeleted:        "group delete, group delete-offsets, restore",
	client.OffsetsOutdated:       "mirror promote, mirror failover, mirror reverse, restore",
	client.KeysRepartitioned:     "topic add-partitions, apply",
	client.DurabilityLowered:     "topic config, config broker, topic alter, cluster reassign, apply, restore",
	client.TransactionAborted:    "txn abort, mirror failover",
	client.PendingDeleted:        "topic delete, topic trim, delay skip, delay start, apply",
	client.PendingBlocked:        "topic delete, topic config, apply",
	client.PendingRedirected:     "topic config, apply",
	client.DeadLettersSkipped:    "group redrive",
	client.DeadLettersDisabled:   "group config",
	client.DeadLettersBlocked:    "topic delete, topic config, group config, apply",
	client.TopicRuleBroken:       "topic create, topic add-partitions, topic config, topic delete, config broker, apply, restore",
	client.SchemaDeleted:         "schema delete",
	client.BackupDeleted:         "bucket delete",
	client.DiskFilled:            "broker add, broker drain, cluster balance, topic alter, apply",
}

// excusedCommands has the other commands, by the reason why they need no warning.
var excusedCommands = map[string]string{
	"it changes nothing in a cluster": `acl explain, acl list, broker drained, bucket points, bucket verify, client list, client metrics, client top,
		cluster certs, cluster health, cluster info, cluster log-dirs, config describe, config docs, config list, config unused,
		debug bundle, delay describe, doctor, export, get, group describe, group lag, group list, login, logout, migrate check, mirror check,
		mirror status, mirror verify, profile create, profile delete, profile list, profile show, profile use, quorum describe,
		quota list, schema check, schema diff, schema get, schema list, storage check, storage dump, storage verify, token list,
		table describe, topic describe, topic export, topic list, topic producers, txn describe, txn hanging, txn list, user list, version`,
	"it prints what Kafka's tool of that name does": `container kafka-acls, container kafka-broker-api-versions, container kafka-cluster,
		container kafka-configs, container kafka-console-consumer, container kafka-console-producer, container kafka-consumer-groups,
		container kafka-metadata-quorum, container kafka-server-start, container kafka-storage, container kafka-topics`,
	"it runs a server":                                               "serve, dev, fixture, console, container run, container await-stop, container await-roll",
	"it is an ordinary producer or consumer":                         "consume, bench consume, bench e2e, bench mixed, bench produce, bench share, bench txn, table write",
	"it deletes only the key that it names":                          "topic erase-key",
	"it touches only groups that do not exist, and lists them first": "group prune-configs",
	"it only adds": "schema create, mirror create, mirror schemas, bucket check, bucket repair",
	"it touches no record, offset or right": `broker remove, quorum add, quorum remove, quorum unregister, cluster upgrade,
		client subscribe, client unsubscribe, schema config, schema mode`,
	"it grants only the access that it names":                        "user set, token create, token renew",
	"a client that it limits waits or gets an error":                 "user delete, token expire, quota delete",
	"the mirror stops at a gap until mirror resume accepts the loss": "mirror pause",
}

func splitList(list string) []string { return regexp.MustCompile(`,\s+`).Split(list, -1) }

func TestEachCommandWarnsOrIsExcused(t *testing.T) {
	listed := map[string]bool{}
	for _, list := range slices.AppendSeq(slices.Collect(maps.Values(warningCommands)), maps.Values(excusedCommands)) {
		for _, name := range splitList(list) {
			listed["ottla "+name] = true
		}
	}
	for _, cmd := range allCommands() {
		if !cmd.HasSubCommands() && !listed[cmd.CommandPath()] {
			t.Errorf("%s: if it may lose, skip, repeat or expose records, let it call App.Warn and add it to warningCommands; "+
				"else add it to excusedCommands", cmd.CommandPath())
		}
		delete(listed, cmd.CommandPath())
	}
	for name := range listed {
		t.Errorf("%s is listed, but is no command", name)
	}
}

func TestTableOfWarnings(t *testing.T) {
	want := "\n| code | meaning | commands |\n|---|---|---|\n"
	for _, c := range client.WarningCodes {
		if warningCommands[c.Code] == "" || !regexp.MustCompile(`^[a-z]+(_[a-z]+)+$`).MatchString(string(c.Code)) {
			t.Errorf("%s must be in lower_snake_case, and in warningCommands", c.Code)
		}
		want += fmt.Sprintf("| `%s` | %s | `%s` |\n", c.Code, c.Meaning, strings.Join(splitList(warningCommands[c.Code]), "`, `"))
	}
	if len(warningCommands) != len(client.WarningCodes) {
		t.Error("each code needs one row in client.WarningCodes")
	}
	golden.Page(t, "../../../docs/warnings.md", "internal/client/warning_codes.go", want)
}

func TestRestoreNamesAStricterConfig(t *testing.T) {
	for setting, want := range map[string]string{
		"retention.ms=10": "retention.ms", "retention.ms=5000": "", "retention.ms=-1": "", "cleanup.policy=compact": "cleanup.policy", "segment.ms=1": "",
	} {
		r := topicRestore{restoreFlags: new(restoreFlags)}
		r.configs, r.oldConfigs = []string{setting}, map[string]string{"retention.ms": "1000"}
		if got := r.stricterConfig(); got != want {
			t.Errorf("%s: %q, want %q", setting, got, want)
		}
	}
}
