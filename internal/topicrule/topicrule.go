// Package topicrule decides what a topic may be: which traits go together, how a delay topic must
// fit its target, what an administrator's policy allows, and what a protection refuses. It is pure.
//
// The rules judge a state, not the command that leads to it. The controller refuses a change by
// them, and health names the topics that break one. Commands warn by them, and an export leaves
// out what another cluster would refuse.
//
// Start reading at Cluster.Check, then Conflicts. change.go has what a topic may become, and
// Policies.Check what an administrator allows.
package topicrule

import (
	"cmp"
	"slices"
	"strings"

	"ottla/internal/config"
)

// Topic is the state of a topic, before or after a change.
type Topic struct {
	Name       string
	Partitions int
	// Configs are the topic's own.
	Configs map[string]string
}

// Target returns the topic to which a delay topic delivers, and "" for any other.
func (t *Topic) Target() string { return t.Configs[config.DelayTarget] }

func (t *Topic) sets(name string) bool {
	_, set := t.Configs[name]
	return set
}

func (t *Topic) has(name, value string) bool { return equal(t.Configs[name], value) }

// equal allows for the padding and the letter case that package config accepts.
func equal(text, value string) bool { return strings.EqualFold(trim(text), value) }

func trim(text string) string { return strings.TrimFunc(text, func(r rune) bool { return r <= ' ' }) }

// Cluster is what the rules know besides the topic that they judge.
type Cluster struct {
	// Find returns a topic, or nil if there is none of that name.
	Find func(name string) *Topic
	// AuditTopic is ottla.audit.topic.
	AuditTopic string
	// Compacts tells whether the brokers' cleanup policy has compact. Their ottla.durability does
	// not count: with page-cache there, the operator has accepted its losses for all topics.
	Compacts bool
}

// Traits is a set of roles and ways to keep records.
type Traits uint16

// The roles say who writes a topic, or where its records go. The others, from Compacted on, say
// how it keeps them.
const (
	Internal Traits = 1 << iota
	Audit
	Mirrored
	Restoring
	Delay
	Tiered
	DeadLetter
	Compacted
	PageCache
	Protected
)

// Trait describes one of the Traits.
type Trait struct {
	Traits
	Name string
	// Config is the key that gives it to a topic. It is empty if the topic's name does.
	Config string
	given  func(value string) bool
}

func always(string) bool       { return true }
func isTrue(value string) bool { return equal(value, "true") }

// All lists the traits.
var All = []Trait{
	{Internal, "internal", "", nil},
	{Audit, "audit", "", nil},
	{Mirrored, "mirrored", config.MirrorName, always},
	{Restoring, "restoring", config.RestoreFrom, always},
	{Delay, "delay", config.DelayTarget, always},
	{Tiered, "tiered", config.RemoteEnable, isTrue},
	{DeadLetter, "dead-letter", config.DeadLettersEnable, isTrue},
	{Compacted, "compacted", "cleanup.policy", func(value string) bool { return strings.Contains(value, "compact") }},
	{PageCache, "page-cache", config.TopicDurability, func(value string) bool { return equal(value, "page-cache") }},
	{Protected, "protected", config.TopicProtected, isTrue},
}

// Keys returns the configs that give a topic its traits.
func Keys() (keys []string) {
	for _, trait := range All {
		if trait.Config != "" {
			keys = append(keys, trait.Config)
		}
	}
	return keys
}

// TraitsOf derives the traits of a topic.
func (c *Cluster) TraitsOf(t *Topic) (s Traits) {
	if config.IsInternal(t.Name) {
		s |= Internal
	}
	if t.Name == c.AuditTopic {
		s |= Audit
	}
	if c.Compacts && !t.sets("cleanup.policy") {
		s |= Compacted
	}
	for _, trait := range All {
		if trait.given != nil && t.sets(trait.Config) && trait.given(t.Configs[trait.Config]) {
			s |= trait.Traits
		}
	}
	return s
}

// Violation is a rule that a topic breaks.
type Violation struct {
	Topic string
	// Config is the key of the topic that causes it.
	Config string
	// Problem and Remedy are sentences.
	Problem, Remedy string
	// Refuses has the changes of Topic that may not lead to it. All others only warn, because
	// a release has allowed them.
	Refuses Changes
}

// Changes is a set of the kinds of changes.
type Changes uint8

// The kinds of changes.
const (
	Creation Changes = 1 << iota
	Alteration
	AnyChange = Creation | Alteration
)

func (v Violation) String() string { return v.Problem + " " + v.Remedy }

// Check returns the rules that a topic breaks. Those between a delay topic and its target count for
// the delay topic.
func (c *Cluster) Check(t *Topic) []Violation {
	traits := c.TraitsOf(t)
	found := append(conflictsOf(t, traits), cleanupOfState(t)...)
	if traits&Delay == 0 {
		return append(found, delayKeysWithoutTarget(t)...)
	}
	return slices.Concat(missingForDelay(t), found, c.checkTarget(t, traits))
}

// State is a cluster with all its topics, by name.
type State map[string]*Topic

// Find is Cluster.Find.
func (s State) Find(name string) *Topic { return s[name] }

// DelayTopicOf returns the last by name of the topics that deliver to a target, or "".
func (s State) DelayTopicOf(target string) (name string) {
	for _, t := range s {
		if t.Target() == target {
			name = max(name, t.Name)
		}
	}
	return name
}

// CheckAll returns the rules that any topic of a state breaks, sorted by topic.
func (c Cluster) CheckAll(s State) (found []Violation) {
	c.Find = s.Find
	for _, t := range s {
		found = append(found, c.Check(t)...)
	}
	slices.SortStableFunc(found, func(a, b Violation) int { return cmp.Compare(a.Topic, b.Topic) })
	return found
}
