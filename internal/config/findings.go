package config

import (
	"fmt"
	"iter"
	"regexp"
	"slices"

	"ottla/internal/health"
)

// maxConfigWarnings limits the settings, and the topics, that one node names.
const maxConfigWarnings = 20

// Findings names the settings of this node that are not in force.
func (b *Broker) Findings() (warnings []health.Finding) {
	ignored := slices.Concat(b.Ignored(), b.Unknown())
	for _, c := range ignored[:min(len(ignored), maxConfigWarnings)] {
		warnings = append(warnings, b.finding(c))
	}
	return warnings
}

func (b *Broker) finding(c Ignored) health.Finding {
	w := health.Finding{
		Code:    health.ConfigIgnored,
		Node:    new(b.NodeID),
		Message: fmt.Sprintf("a config is not in force on node %d", b.NodeID),
		Detail:  c.Reason,
		Remedy:  b.remedy(c),
	}
	if paused := c.Pauses(); paused != "" {
		w.Code = health.ConfigPausesDeletion
		w.Message += ", which pauses " + paused
	}
	return w
}

// plainName matches what may stand in a command that an operator copies.
var plainName = regexp.MustCompile(`^[\w.-]+$`)

func (b *Broker) remedy(c Ignored) string {
	command := "ottla config broker"
	if c.Waits() {
		return "if that is a mistake, correct it and restart the node. Otherwise the node begins to delete an hour after its start, or when you run 'ottla config broker --set " + RetentionConfirm + "=$(date +%s)'"
	}
	switch c.Source {
	case sourcePeer:
		return peerRemedy(c.Name)
	case SourceDefault:
		return "start the node with that setting. To give the data up, start each broker with the value of " + c.Name + " that you want"
	case SourceStaticBroker:
		return "check the value and its unit, replace the line, and restart the node"
	case SourceDynamicBroker:
		command += fmt.Sprint(" ", b.NodeID)
	}
	if !plainName.MatchString(c.Name) {
		c.Name = "NAME"
	}
	if c.NeedsRestart() {
		return fmt.Sprintf("put the intended value into the file of each broker and restart it, then run '%s --delete %s'", command, c.Name)
	}
	if c.Pauses() != "" { // removing it alone would let the next level delete
		return fmt.Sprintf("first set the intended value with '%s --set'. If the warning stays, add '--delete %s'", command, c.Name)
	}
	return fmt.Sprintf("correct it, or run '%s --delete %s'", command, c.Name)
}

// TopicFindings names the topics whose stored configs are invalid or incomplete.
func (b *Broker) TopicFindings(topics iter.Seq2[string, map[string]string]) (warnings []health.Finding) {
	for name, overrides := range topics {
		if missing := MissingStateConfig(name, overrides); missing != "" {
			warnings = append(warnings, health.Finding{
				Code:    health.TopicConfigMissing,
				Message: "the internal topic " + name + " lacks a config, which pauses its retention",
				Remedy:  "run 'ottla topic config " + name + " --set " + missing + "'",
			})
		}
		if len(overrides) == 0 || len(warnings) >= maxConfigWarnings {
			continue
		}
		if _, err := b.Topic(overrides); err != nil {
			warnings = append(warnings, health.Finding{
				Code:    health.TopicConfigInvalid,
				Message: "a topic has a config that is not valid, and nothing is deleted in its place",
				Topics:  []string{name},
				Detail:  err.Error(),
				Remedy:  "correct it with 'ottla topic config'",
			})
		}
	}
	return warnings
}
