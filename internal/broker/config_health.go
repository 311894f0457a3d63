package broker

import (
	"fmt"
	"regexp"
	"slices"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

// maxConfigWarnings limits the settings, and the topics, that one node names.
const maxConfigWarnings = 20

// configWarnings names the settings of this node that are not in force.
func (n *Node) configWarnings() (warnings []health.Finding) {
	cfg := n.config.Load()
	ignored := slices.Concat(cfg.Ignored(), cfg.Unknown())
	for _, c := range ignored[:min(len(ignored), maxConfigWarnings)] {
		w := health.Finding{
			Message: fmt.Sprintf("a config is not in force on node %d", n.static.NodeID),
			Detail:  c.Reason,
			Remedy:  n.configRemedy(c),
		}
		if paused := c.Pauses(); paused != "" {
			w.Message += ", which pauses " + paused
		}
		warnings = append(warnings, w)
	}
	return warnings
}

// reportConfigs logs what is not in force, including what the listeners have refused.
func (n *Node) reportConfigs(ofListeners error) {
	var refused []health.Finding
	if ofListeners != nil {
		refused = append(refused, health.Finding{
			Message: fmt.Sprintf("a limit of connections is not in force on node %d", n.static.NodeID),
			Detail:  ofListeners.Error(),
			Remedy:  "correct it with 'ottla config broker'",
		})
	}
	n.SetWarnings("listeners", refused)
	for _, w := range append(n.configWarnings(), refused...) {
		n.env.Log.Warn(w.Message, "reason", w.Detail, "remedy", w.Remedy)
	}
	for _, name := range n.config.Load().UnusedDynamic() {
		n.env.Log.Warn("the dynamic config " + name + " has no effect in Ottla")
	}
}

// plainName matches what may stand in a command that an operator copies.
var plainName = regexp.MustCompile(`^[\w.-]+$`)

func (n *Node) configRemedy(c config.Ignored) string {
	command := "ottla config broker"
	if c.Waits() {
		return "if that is a mistake, correct it and restart the node; otherwise it deletes an hour after its start, " +
			"or after 'ottla config broker --set " + config.RetentionConfirm + "=$(date +%s)'"
	}
	switch c.Source {
	case config.SourceDefault:
		return "start the node with that setting; to give the data up, start each broker with the value of " + c.Name + " that you want"
	case config.SourceStaticBroker:
		return "check the value and its unit, replace the line, and restart the node"
	case config.SourceDynamicBroker:
		command += fmt.Sprint(" ", n.static.NodeID)
	}
	if !plainName.MatchString(c.Name) {
		c.Name = "NAME"
	}
	if c.NeedsRestart() {
		return fmt.Sprintf("put what was meant into the file of each broker and restart it, then run '%s --delete %s'", command, c.Name)
	}
	if c.Pauses() != "" { // removing it alone would let the next level delete
		return fmt.Sprintf("first set what was meant with '%s --set'; if the warning stays, add '--delete %s'", command, c.Name)
	}
	return fmt.Sprintf("correct it, or run '%s --delete %s'", command, c.Name)
}

// topicConfigWarnings names the topics whose stored configs are invalid or incomplete.
func (n *Node) topicConfigWarnings() (warnings []health.Finding) {
	if !n.static.BrokerRole {
		return nil
	}
	img, cfg := n.controller.Image(), n.config.Load()
	for t := range img.Topics() {
		overrides := img.Configs(metadata.ResourceTopic, t.Name)
		if missing := config.MissingStateConfig(t.Name, overrides); missing != "" {
			warnings = append(warnings, health.Finding{
				Message: "the internal topic " + t.Name + " lacks a config, which pauses its retention",
				Remedy:  "run 'ottla topic config " + t.Name + " --set " + missing + "'",
			})
		}
		if len(overrides) == 0 || len(warnings) >= maxConfigWarnings {
			continue
		}
		if _, err := cfg.Topic(overrides); err != nil {
			warnings = append(warnings, health.Finding{
				Message: "a topic has a config that is not valid, and nothing is deleted in its place",
				Topics:  []string{t.Name},
				Detail:  err.Error(),
				Remedy:  "correct it with 'ottla topic config'",
			})
		}
	}
	return warnings
}

// sessionWarnings explains the pause of Node.expiry while the controller is out of reach.
func (n *Node) sessionWarnings() []health.Finding {
	if !n.static.BrokerRole || n.static.Standalone() || int64(n.env.Elapsed()) < n.sessionEnd.Load()+int64(kafkaSession) {
		return nil
	}
	return []health.Finding{{
		Message: fmt.Sprintf("broker %d may lack the newest configs, which pauses retention and compaction", n.static.NodeID),
		Remedy:  "restore its connection to the active controller",
	}}
}
