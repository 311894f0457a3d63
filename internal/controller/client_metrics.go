package controller

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/clientmetrics"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/pattern"
	"ottla/internal/protocol"
)

// matchKey is the config with the patterns that select a subscription's clients.
const matchKey = "match"

// The configs of a client metrics subscription (KIP-714).
var clientMetricsKeys = []config.Key{
	{Name: "interval.ms", Type: config.Int, Default: "300000", HasDefault: true},
	{Name: matchKey, Type: config.List, HasDefault: true},
	{Name: "metrics", Type: config.List, HasDefault: true},
}

// ClientMetricsKeys returns the configs of a client metrics subscription, sorted by
// name.
func ClientMetricsKeys() []config.Key { return slices.Clone(clientMetricsKeys) }

func clientMetricsKey(name string) (config.Key, bool) {
	for _, k := range clientMetricsKeys {
		if k.Name == name {
			return k, true
		}
	}
	return config.Key{}, false
}

// validateClientMetrics checks a subscription's name, interval (100 ms to one hour)
// and client patterns.
func validateClientMetrics(v *view, name string, configs map[string]string) error {
	if name == "" {
		return protocol.Errorf(protocol.InvalidRequest, "Subscription name can't be empty")
	}
	for _, key := range sortedKeys(configs) {
		if _, ok := clientMetricsKey(key); !ok {
			return protocol.Errorf(protocol.InvalidRequest, "Unknown client metrics configuration: %s", key)
		}
	}
	if value, ok := configs["interval.ms"]; ok {
		ms, err := strconv.ParseInt(strings.TrimSpace(value), 10, 32)
		if err != nil {
			return protocol.Errorf(protocol.InvalidConfig, "Invalid value %s for configuration interval.ms: Not a number of type INT", value)
		}
		if ms < 100 || ms > 3_600_000 {
			return protocol.Errorf(protocol.InvalidRequest, "Invalid value %d for interval.ms, interval must be between 100 and 3600000 (1 hour)", ms)
		}
	}
	return v.checkMatch(configs[matchKey])
}

// checkMatch checks the client patterns of a subscription.
func (v *view) checkMatch(value string) error {
	if err, ok := v.checked[value]; ok {
		return err
	}
	return validMatch(value)
}

// checkMatches checks the client patterns of a request. It runs before the
// controller's lock is taken, because regular expressions can be slow. It stops when
// ctx is done.
func checkMatches(ctx context.Context, all []alteration) map[string]error {
	checked := map[string]error{}
	for _, a := range all {
		if a.at.Type != metadata.ResourceClientMetrics {
			continue
		}
		for _, op := range a.ops {
			if op.name != matchKey || op.value == nil || ctx.Err() != nil {
				continue
			}
			if _, ok := checked[*op.value]; !ok {
				checked[*op.value] = validMatch(*op.value)
			}
		}
	}
	return checked
}

// validMatch checks a list of client patterns.
func validMatch(value string) error {
	for _, match := range strings.Split(value, ",") {
		if match = strings.TrimSpace(match); match != "" && !validClientMatch(match) {
			return protocol.Errorf(protocol.InvalidConfig, "Illegal client matching pattern: %s", match)
		}
	}
	return nil
}

// validClientMatch checks one name=pattern, where the pattern is a regular
// expression within the bounds of package pattern.
func validClientMatch(match string) bool {
	name, expr, found := strings.Cut(match, "=")
	return found && clientmetrics.IsSelector(strings.TrimSpace(name)) && pattern.CheckJava(strings.TrimSpace(expr)) == nil
}
