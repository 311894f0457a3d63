package client

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/config"
)

// Properties are settings of a client under the names of Kafka's Java client.
type Properties map[string]string

// synonyms maps librdkafka's setting names to those of the Java client, so that kcat
// settings work here.
var synonyms = map[string]string{
	"metadata.broker.list":     "bootstrap.servers",
	"compression.codec":        "compression.type",
	"request.required.acks":    "acks",
	"queue.buffering.max.ms":   "linger.ms",
	"message.timeout.ms":       "delivery.timeout.ms",
	"message.max.bytes":        "max.request.size",
	"fetch.wait.max.ms":        "fetch.max.wait.ms",
	"fetch.message.max.bytes":  "max.partition.fetch.bytes",
	"api.version.request":      "",
	"max.in.flight":            "max.in.flight.requests.per.connection",
	"allow.auto.create.topics": "",
	"retries":                  "",
}

// property turns the value of one setting into an option of the client.
type property func(value string) (kgo.Opt, error)

// known lists the supported settings. It includes those that have a flag, because -X
// values come from files or from habit. The caller applies those that are nil.
var known = map[string]property{
	"bootstrap.servers":         nil,
	"acks":                      nil,
	"compression.type":          nil,
	"enable.idempotence":        nil,
	"client.id":                 func(v string) (kgo.Opt, error) { return kgo.ClientID(v), nil },
	"client.rack":               func(v string) (kgo.Opt, error) { return kgo.Rack(v), nil },
	"security.protocol":         nil,
	"isolation.level":           IsolationOption,
	"linger.ms":                 millis(func(d time.Duration) kgo.Opt { return kgo.ProducerLinger(d) }),
	"delivery.timeout.ms":       millis(func(d time.Duration) kgo.Opt { return kgo.RecordDeliveryTimeout(d) }),
	"request.timeout.ms":        millis(func(d time.Duration) kgo.Opt { return kgo.ProduceRequestTimeout(d) }),
	"max.request.size":          positive(func(n int32) kgo.Opt { return kgo.ProducerBatchMaxBytes(n) }),
	"fetch.max.wait.ms":         millis(func(d time.Duration) kgo.Opt { return kgo.FetchMaxWait(d) }),
	"fetch.min.bytes":           positive(func(n int32) kgo.Opt { return kgo.FetchMinBytes(n) }),
	"fetch.max.bytes":           positive(func(n int32) kgo.Opt { return kgo.FetchMaxBytes(n) }),
	"max.partition.fetch.bytes": positive(func(n int32) kgo.Opt { return kgo.FetchMaxPartitionBytes(n) }),
	"metadata.max.age.ms":       millis(func(d time.Duration) kgo.Opt { return kgo.MetadataMaxAge(d) }),
	"connections.max.idle.ms":   millis(func(d time.Duration) kgo.Opt { return kgo.ConnIdleTimeout(d) }),
	RegistryURL:                 nil,
	RegistryUser:                nil,
	RegistryToken:               nil,
	"group.id":                  nil,
	"group.protocol":            nil,
	"group.instance.id":         func(v string) (kgo.Opt, error) { return kgo.InstanceID(v), nil },
	"session.timeout.ms":        millis(func(d time.Duration) kgo.Opt { return kgo.SessionTimeout(d) }),
	"heartbeat.interval.ms":     millis(func(d time.Duration) kgo.Opt { return kgo.HeartbeatInterval(d) }),
	"max.poll.interval.ms":      millis(func(d time.Duration) kgo.Opt { return kgo.RebalanceTimeout(d) }),
	"max.in.flight.requests.per.connection": positive(func(n int32) kgo.Opt {
		return kgo.MaxProduceRequestsInflightPerBroker(int(n))
	}),
}

func millis(option func(time.Duration) kgo.Opt) property {
	return func(value string) (kgo.Opt, error) {
		ms, err := strconv.ParseInt(value, 10, 32)
		if err != nil || ms < 0 {
			return nil, fmt.Errorf("%q is not a number of milliseconds", value)
		}
		return option(time.Duration(ms) * time.Millisecond), nil
	}
}

func positive(option func(int32) kgo.Opt) property {
	return func(value string) (kgo.Opt, error) {
		n, err := strconv.ParseInt(value, 10, 32)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("%q is not a positive number", value)
		}
		return option(int32(n)), nil
	}
}

// ReadCommitted is the isolation.level that hides open and aborted transactions.
const ReadCommitted = "read_committed"

// IsolationOption returns the option for a value of isolation.level.
func IsolationOption(value string) (kgo.Opt, error) {
	switch value {
	case ReadCommitted:
		return kgo.FetchIsolationLevel(kgo.ReadCommitted()), nil
	case "read_uncommitted":
		return kgo.FetchIsolationLevel(kgo.ReadUncommitted()), nil
	}
	return nil, fmt.Errorf("%q is neither read_committed nor read_uncommitted", value)
}

// Set adds one "name=value". It translates librdkafka names to Java names.
func (p Properties) Set(assignment string) error {
	name, value, ok := strings.Cut(assignment, "=")
	name = strings.TrimPrefix(strings.TrimSpace(name), "topic.")
	if i := strings.IndexAny(name, ": \t"); i >= 0 { // what follows may be a secret
		return fmt.Errorf("%q is not of the form property=value", name[:i+1]+"…")
	} else if !ok || name == "" {
		return fmt.Errorf("%q is not of the form property=value", strings.TrimSuffix(assignment, value))
	}
	if IsSecurityProperty(name) {
		return p.setSecurity(name, strings.TrimSpace(value))
	}
	if java, ok := synonyms[name]; ok {
		if java == "" {
			return nil // does not apply to this client
		}
		name = java
	}
	if _, ok := known[name]; !ok {
		if hint := suggestProperty(name); hint != "" {
			return fmt.Errorf("property %s is not known%s", name, hint)
		}
		return fmt.Errorf("property %s is not known. The known properties are %s", name,
			strings.Join(slices.Sorted(maps.Keys(known)), " "))
	}
	number, err := config.WithoutUnit(strings.Replace(name, ".size", ".bytes", 1), strings.TrimSpace(value))
	if err != nil {
		return fmt.Errorf("property %s: %w", name, err)
	}
	p[name] = number
	return nil
}

// Options returns the client options for all settings that have one.
func (p Properties) Options() ([]kgo.Opt, error) {
	var opts []kgo.Opt
	for _, name := range slices.Sorted(maps.Keys(p)) {
		option := known[name]
		if option == nil {
			continue
		}
		opt, err := option(p[name])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if opt != nil {
			opts = append(opts, opt)
		}
	}
	return opts, nil
}

// Load adds the settings of a Java properties file. What only other clients understand
// (serializers and the like) is passed over. A name that no client knows gets a warning.
// Config providers read from sources.
func (p Properties) Load(content string, sources config.Sources) (warnings []string, _ error) {
	entries, err := config.ParseProperties(content)
	if err := cmp.Or(err, sources.Provide(entries)); err != nil {
		return nil, err
	}
	for _, e := range entries {
		name := strings.TrimPrefix(e.Name, "topic.")
		_, isKnown := known[name]
		_, isSynonym := synonyms[name]
		switch {
		case isKnown, isSynonym, IsSecurityProperty(name):
			if err := p.Set(name + "=" + e.Value); err != nil {
				return warnings, fmt.Errorf("line %d: %w", e.Line, err)
			}
			if e.Quoted() {
				warnings = append(warnings, fmt.Sprintf("line %d: %s", e.Line, config.QuotesWarning))
			}
		case isOtherProperty(e.Name):
		default: // the name is not quoted: it may be the rest of a secret in the line above
			warnings = append(warnings, fmt.Sprintf("line %d: an unknown property is ignored%s", e.Line, suggestProperty(e.Name)))
		}
	}
	return warnings, nil
}

// The client settings for the schema registry, named as by Confluent's clients.
const (
	RegistryURL   = "schema.registry.url"
	RegistryUser  = "basic.auth.user.info"
	RegistryToken = "bearer.auth.token"
)
