package config

import (
	"errors"
	"slices"
	"strings"
)

const usePolicies = "remove the key, and state its rules as topic policies in the file of 'ottla apply' (docs/policies.md)"

// plugins are the keys that name Java classes which protect something. Ottla cannot
// run them, and ignoring them would remove the protection.
var plugins = map[string]struct {
	builtIn []string // Kafka's own classes, whose work Ottla does
	instead string
}{
	"authorizer.class.name":                {[]string{"StandardAuthorizer"}, "write org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
	"principal.builder.class":              {[]string{"DefaultKafkaPrincipalBuilder"}, "use ssl.principal.mapping.rules or sasl.oauthbearer.sub.claim.name"},
	"security.providers":                   {nil, "remove the key"},
	"create.topic.policy.class.name":       {nil, usePolicies},
	"alter.config.policy.class.name":       {nil, usePolicies},
	"ssl.engine.factory.class":             {[]string{"DefaultSslEngineFactory"}, "use ssl.keystore.location; a changed file is reloaded"},
	"sasl.login.class":                     {[]string{"DefaultLogin", "OAuthBearerRefreshingLogin"}, "use sasl.jaas.config"},
	"sasl.client.callback.handler.class":   {[]string{"SaslClientCallbackHandler", "OAuthBearerSaslClientCallbackHandler"}, "use sasl.jaas.config"},
	"sasl.login.callback.handler.class":    {[]string{"OAuthBearerLoginCallbackHandler"}, "use sasl.oauthbearer.token.endpoint.url"},
	"sasl.oauthbearer.jwt.validator.class": {[]string{"DefaultJwtValidator", "BrokerJwtValidator"}, "use sasl.oauthbearer.jwks.endpoint.url"},
	"sasl.oauthbearer.jwt.retriever.class": {
		[]string{"DefaultJwtRetriever", "ClientCredentialsJwtRetriever", "FileJwtRetriever"}, "use sasl.oauthbearer.token.endpoint.url",
	},
	"sasl.server.callback.handler.class": {
		[]string{"PlainServerCallbackHandler", "ScramServerCallbackHandler", "OAuthBearerValidatorCallbackHandler"},
		"use SCRAM users, PLAIN users in sasl.jaas.config, or sasl.oauthbearer.jwks.endpoint.url",
	},
}

// refuse names all plugins that are refused. Other keys without effect are listed by Unused.
func (v *values) refuse() error {
	var errs []error
	for _, name := range sortedNames(v.static) {
		if fail := CheckPlugin(name, v.static[name].value); fail != nil {
			fail.Where = v.static[name].where
			errs = append(errs, fail)
		}
	}
	return errors.Join(errs...)
}

// CheckPlugin refuses a key that names a Java class which protects something. It accepts a
// built-in class with or without its package.
func CheckPlugin(name, class string) *Error {
	plugin, ok := plugins[listenerBase(name)]
	if class = trim(class); strings.HasPrefix(class, "org.apache.kafka.") {
		class = class[strings.LastIndexByte(class, '.')+1:]
	}
	if !ok || class == "" || slices.Contains(plugin.builtIn, class) {
		return nil
	}
	return refusal(name, name+" names a Java class that Ottla cannot run; "+plugin.instead)
}

// listenerBase returns the KEY of a name of the form listener.name.NAME.KEY or
// listener.name.NAME.MECHANISM.KEY. Other names are returned unchanged.
func listenerBase(name string) string {
	rest, ok := strings.CutPrefix(name, "listener.name.")
	if !ok {
		return name
	}
	_, base, ok := strings.Cut(rest, ".")
	if !ok {
		return name
	}
	if lookup(ScopeBroker, base) == nil {
		if _, inner, ok := strings.Cut(base, "."); ok && lookup(ScopeBroker, inner) != nil {
			return inner
		}
	}
	return base
}

// roles is process.roles.
type roles struct{ broker, controller bool }

// customPrefixes are the prefixes of keys for plugins.
var customPrefixes = []string{"rsm.config.", "rlmm.config.", "config.providers."}

// isKnown reports whether a key is known: it is in the table, a listener's
// override of such a key, or a plugin's key.
func isKnown(name string) bool {
	if k := lookup(ScopeBroker, listenerBase(name)); k != nil {
		return !k.DynamicOnly
	}
	return slices.ContainsFunc(customPrefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// unknown returns warnings about unknown keys that were set. Kafka ignores them
// too, but a key with a typing error should be noticed.
func (v *values) unknown() []string {
	var warnings []string
	for _, name := range sortedNames(v.static) {
		if isKnown(name) {
			continue
		}
		warning := "unknown configuration " + name + " (set by " + v.static[name].where + ") is ignored"
		if hint := resembles(name); hint != "" {
			warning += "; " + hint
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// resembles guesses which key the user meant by an unknown key.
func resembles(name string) string {
	if key := secretFiles[name]; key != "" {
		return "as in the apache/kafka image it needs SSL:// in KAFKA_ADVERTISED_LISTENERS, and a trust store KAFKA_SSL_CLIENT_AUTH; set " + key
	}
	if k := lookup(ScopeTopic, name); k != nil && len(k.BrokerSynonyms) > 0 {
		return "it configures a topic, and its default is " + k.BrokerSynonyms[0].Name
	}
	if k := lookup(ScopeBroker, name); k != nil {
		return "it can only be set at run time"
	}
	best, near := "", 3
	for _, k := range theIndex().sorted[ScopeBroker] {
		if d := distance(name, k.Name, near); d < near {
			best, near = k.Name, d
		}
	}
	if best == "" {
		return ""
	}
	return "is " + best + " meant?"
}

// distance is the number of single-byte edits between two strings; at most
// limit.
func distance(a, b string, limit int) int {
	if d := len(a) - len(b); d >= limit || -d >= limit {
		return limit
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		diagonal := row[0]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := diagonal
			if a[i-1] != b[j-1] {
				cost++
			}
			diagonal = row[j]
			row[j] = min(cost, row[j]+1, row[j-1]+1)
		}
	}
	return min(row[len(b)], limit)
}
