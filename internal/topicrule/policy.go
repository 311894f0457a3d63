package topicrule

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/config"
	"ottla/internal/protocol"
	"ottla/internal/textfile"
)

// Policy is what an administrator allows for the topics whose names begin with a prefix.
type Policy struct {
	Prefix string `json:"-"`
	// Refuse allows no new topic.
	Refuse     bool             `json:"refuse,omitempty"`
	Partitions Limit            `json:"partitions,omitzero"`
	Replicas   Limit            `json:"replicationFactor,omitzero"`
	Configs    map[string]Limit `json:"configs,omitempty"`
}

// Policies are those of a cluster as the metadata has them: the JSON of each Policy by its PolicyKey.
type Policies map[string]string

// PolicyKey returns the name under which a policy is stored. It is not empty even if the prefix is.
func PolicyKey(prefix string) string { return prefix + "*" }

// KeyFor returns the key with the longest prefix of a topic's name, or "".
func (all Policies) KeyFor(topic string) string {
	for n := len(topic); n >= 0 && len(all) > 0; n-- {
		if key := PolicyKey(topic[:n]); all[key] != "" {
			return key
		}
	}
	return ""
}

// For returns the policy of a topic, or nil.
func (all Policies) For(topic string) (*Policy, error) {
	if key := all.KeyFor(topic); key != "" {
		return ParsePolicy(key, all[key])
	}
	return nil, nil
}

// ParsePolicy reads and checks an entry of Policies.
func ParsePolicy(key, text string) (*Policy, error) {
	prefix, isKey := strings.CutSuffix(key, "*")
	if !isKey {
		return nil, fmt.Errorf("%.300q is not the name of a topic policy: write the prefix, followed by *", key)
	}
	p, d := &Policy{Prefix: prefix}, json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields() // a limit of a later release must not be ignored
	err := d.Decode(p)
	if err == nil && !json.Valid([]byte(text)) {
		err = errors.New("text follows the JSON object")
	}
	if err = cmp.Or(err, p.Validate()); err != nil {
		return nil, fmt.Errorf("the topic policy for %.300q is not valid: %w", prefix, err)
	}
	return p, nil
}

// JSON returns the policy as it is stored.
func (p *Policy) JSON() string {
	text, _ := json.Marshal(p) // it has only texts
	return string(text)
}

// Validate returns a mistake in a policy.
func (p *Policy) Validate() error {
	const legal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	if strings.Trim(p.Prefix, legal) != "" || len(p.Prefix) > protocol.MaxTopicName {
		return errors.New("no topic can begin with this prefix. Write plain text such as shop., without *")
	}
	for _, name := range slices.Sorted(maps.Keys(p.Configs)) {
		if _, known := config.Lookup(config.ScopeTopic, name); !known {
			return unknownConfig(name)
		}
	}
	for name, limit := range p.limits() {
		if err := limit.validate(name); err != nil {
			return fmt.Errorf("%.100s: %w", name, err)
		}
	}
	return nil
}

// The names of the two limits that are not for a config.
const (
	partitionsName = "partitions"
	replicasName   = "replicationFactor"
)

// limits iterates over all limits of the policy, with their names.
func (p *Policy) limits() iter.Seq2[string, Limit] {
	return func(yield func(string, Limit) bool) {
		more := (p.Partitions.IsZero() || yield(partitionsName, p.Partitions)) && (p.Replicas.IsZero() || yield(replicasName, p.Replicas))
		for _, name := range slices.Sorted(maps.Keys(p.Configs)) {
			more = more && yield(name, p.Configs[name])
		}
	}
}

// Lines describes the policy for a reader.
func (p *Policy) Lines() (lines []string) {
	if p.Refuse {
		lines = append(lines, "new topics: none")
	}
	for name, limit := range p.limits() {
		lines = append(lines, name+": "+limit.describe(name))
	}
	return lines
}

func unknownConfig(name string) error {
	var known []string
	for _, k := range config.Keys(config.ScopeTopic) {
		known = append(known, k.Name)
	}
	return textfile.Unknown("topic config", name, known)
}

// Shape is a topic as a policy sees it.
type Shape struct {
	// A number is 0 if it is not known.
	Partitions, Replicas int
	// Config returns the value in force, or "", and whether the topic sets it.
	Config func(name string) (value string, own bool)
}

// value returns what a limit judges. Some configs stand for other settings, and must not get past their limits.
func (s *Shape) value(name string) (value string, own bool) {
	value, own = s.Config(name)
	switch name {
	case partitionsName:
		return strconv.Itoa(s.Partitions), true
	case replicasName:
		return s.grown(strconv.Itoa(s.Replicas), true, config.TargetReplicas)
	case "min.insync.replicas":
		return s.grown(trim(value), own, config.TargetMinISR)
	case "segment.bytes":
		if inner, set := s.Config("internal.segment.bytes"); set {
			value, own = inner, true
		}
	case "local.retention.ms", "local.retention.bytes":
		if sameValue(name, value, "-2") {
			value, _ = s.Config(strings.TrimPrefix(name, "local."))
		}
	}
	return trim(value), own
}

// grown returns the number to which the controller raises a setting by a target.
func (s *Shape) grown(value string, own bool, targetKey string) (string, bool) {
	target, _ := s.Config(targetKey)
	now, _ := number("", value)
	if later, set := number("", trim(target)); set && later > now {
		return trim(target), true
	}
	return value, own
}

// Breaches describes the limits that a topic breaks. If the topic had another shape before, only what
// has changed counts: a new policy must not block other changes.
func (p *Policy) Breaches(before, after *Shape) (found []string) {
	for name, limit := range p.limits() {
		value, own := after.value(name)
		if limit.allows(name, value) || isCount(name) && value == "0" {
			continue
		}
		if before != nil {
			if was, _ := before.value(name); sameValue(name, was, value) {
				continue
			}
		}
		origin := ""
		if !own {
			origin = " by default"
		}
		found = append(found, fmt.Sprintf("%s must be %s, but is %s%s", name, limit.describe(name), show(name, value), origin))
	}
	return found
}

// Check returns why a topic may not get a new shape, as a *protocol.Error. before is nil for a new topic.
func (all Policies) Check(topic string, before, after *Shape) error {
	p, err := all.For(topic)
	switch {
	case err != nil:
		return protocol.Errorf(protocol.PolicyViolation, "Topic %s cannot be checked, because %v. Ask an administrator to replace the policy.", topic, err)
	case p == nil:
		return nil
	case p.Refuse && before == nil:
		return protocol.Errorf(protocol.PolicyViolation,
			"The topic policy for the prefix %q allows no new topic, and no policy has a longer prefix of %s. "+
				"Begin the name with the prefix of your team, or ask an administrator for a policy.", p.Prefix, topic)
	}
	if found := p.Breaches(before, after); found != nil {
		return protocol.Errorf(protocol.PolicyViolation, "Topic %s would break the topic policy for the prefix %q: %s. Set allowed values, or ask an administrator to change the policy.",
			topic, p.Prefix, strings.Join(found, "; "))
	}
	return nil
}
