package migration

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/security"
)

// checkBrokers judges the brokers that still run Apache Kafka.
func (c *Cluster) checkBrokers(r *Report) {
	for _, n := range c.Nodes {
		if n.Program != Kafka || n.Configs == nil {
			continue
		}
		var own Report
		n.checkRelease(&own)
		n.checkConfigs(&own)
		r.Obstacles = append(r.Obstacles, n.named(own.Obstacles)...)
		r.Warnings = append(r.Warnings, n.named(own.Warnings)...)
	}
}

// named adds the broker to its findings.
func (n Node) named(findings []health.Finding) []health.Finding {
	for i := range findings {
		f := &findings[i]
		f.Node, f.Message = &n.ID, fmt.Sprintf("broker %d: %s", n.ID, f.Message)
	}
	return findings
}

func (n Node) checkRelease(r *Report) {
	switch {
	case n.Release == 0: // ZooKeeper
	case n.Release < oldestRelease:
		r.obstacle(health.MigrationKafkaTooOld, "Kafka is older than 3.9", "upgrade it first")
	case n.Release == oldestRelease:
		r.warn(health.MigrationOldClients, "Kafka 3.9 serves clients older than 2.1, which Ottla and Kafka 4 do not",
			"check that Kafka's metric DeprecatedRequestsPerSec is 0")
	case n.Release > metadata.MaxLevel:
		r.warn(health.MigrationUntested, "Kafka is newer than 4.4, which is the newest version that Ottla is tested with", "")
	}
}

// checkConfigs reads a broker's configuration as a start of Ottla would.
func (n Node) checkConfigs(r *Report) {
	shown := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(n.Configs)) {
		switch value := n.Configs[name]; {
		case name == "config.providers": // their parameters are hidden
			r.warn(health.MigrationConfigNotChecked, "values come from config providers",
				"check that Ottla has them, with 'ottla serve --check -c server.properties'")
		case value == nil:
		case name == "zookeeper.metadata.migration.enable" && *value == "true":
			r.obstacle(health.MigrationNeedsKRaft, "the move from ZooKeeper is not finished", "finalize it with Kafka 3.9")
		case config.CheckPlugin(name, *value) != nil:
			r.obstacle(health.MigrationConfigRefused, config.CheckPlugin(name, *value).Message, "")
		default:
			shown[name] = *value
		}
	}
	if shown["process.roles"] == "" { // ZooKeeper, which is named already
		return
	}
	cfg, err := config.Load(config.Sources{Flags: shown})
	if err != nil {
		r.obstacle(health.MigrationConfigRefused, "Ottla would not start: "+err.Error(), "")
		return
	}
	checkLogins(r, cfg)
	if unused := cfg.Unused(); len(unused) > 0 {
		r.warn(health.MigrationConfigUnused, "these settings have no effect in Ottla: "+strings.Join(unused, ", "), "")
	}
}

func checkLogins(r *Report, cfg *config.Broker) {
	check := func(l config.Listener, key string) {
		list, _, own := cfg.Value("listener.name." + strings.ToLower(l.Name) + "." + key)
		if !own {
			list, _, _ = cfg.Value(key)
		}
		for name := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
			if strings.HasPrefix(l.Protocol, "SASL") && !slices.Contains([]string{security.Plain, security.OAuthBearer, security.GSSAPI}, name) && security.SCRAMByName(name) == 0 {
				r.obstacle(health.MigrationLoginUnsupported, key+" of the listener "+l.Name+" has "+name,
					"move its users to SCRAM, PLAIN, OAUTHBEARER, GSSAPI or client certificates")
			}
		}
	}
	for _, l := range cfg.Listeners {
		check(l, "sasl.enabled.mechanisms")
	}
	check(cfg.Security.Controller, "sasl.mechanism.controller.protocol")
}
