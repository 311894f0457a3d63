package console

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/client/delaystart"
	"ottla/internal/client/display"
	"ottla/internal/config"
)

var configFields = []field{
	{Name: "name", Label: "Topic", Type: hidden, Required: true}, {Name: "config", Label: "Config", Type: hidden, Required: true}, {Name: "value", Label: "Value"},
}

func (c *call) showTopicConfigs() error {
	return c.showConfigs(kmsg.ConfigResourceTypeTopic, "topic", c.name)
}

func (c *call) showConfigs(kind kmsg.ConfigResourceType, what, name string) error {
	resources, err := client.DescribeConfigs(c.ctx, c.kafka, kind, []string{name}, client.ConfigQuery{All: true, Doc: true})
	for _, r := range resources {
		if !c.checkAmong(what+" "+r.Name, r.Error, client.TopicNames(c.ctx, c.kafka)) {
			continue
		}
		t := newTableData("NAME", "VALUE", "SOURCE", "DOC")
		for _, config := range r.Configs {
			t.add(c.configRow(config, kind == kmsg.ConfigResourceTypeTopic)...)
		}
		c.addTable(t)
	}
	return err
}

func (c *call) configRow(config client.Config, ofTopic bool) []cell {
	words := client.FormatConfigValue(config.Name, config.ValueText())
	value, source, doc := textCell(words), textCell(config.Source), config.Doc
	if words != config.ValueText() {
		value.Number = config.ValueText()
	}
	row := url.Values{"name": {c.name}, "config": {config.Name}}
	if ofTopic && !config.ReadOnly && !config.Sensitive {
		value.Form = editor("set-config", config.Name, client.FormatConfigValue(config.Name, display.Optional(config.Value)), row)
	}
	switch config.Source {
	case "default":
		source.Class = "faint"
	case "topic":
		source.Button = rowForm("reset-config", "Reset", row)
	}
	if name, fallback, ok := strings.Cut(config.Fallback, "="); ok {
		doc = "Default: " + name + "=" + client.FormatConfigValue(name, fallback) + ". " + doc
	}
	return []cell{textCell(config.Name), value, source, styledCell(doc, "faint doc")}
}

// findConfig returns the config that the request names, as it is now.
func (c *call) findConfig() (client.Config, error) {
	resources, err := client.DescribeConfigs(c.ctx, c.kafka, kmsg.ConfigResourceTypeTopic, []string{c.name}, client.ConfigQuery{All: true, Doc: true})
	for _, r := range resources {
		if r.Error != nil {
			err = fmt.Errorf("topic %s: %s", r.Name, r.Error)
		}
		for _, config := range r.Configs {
			if config.Name == c.value("config") {
				return config, nil
			}
		}
	}
	return client.Config{}, cmp.Or(err, fmt.Errorf("a topic has no config %s", c.value("config")))
}

func (c *call) setConfig() error {
	config, err := c.findConfig()
	if err != nil || c.untouched(config.Name) {
		return err
	}
	value, err := client.ParseConfigValue(config.Name, strings.TrimSpace(c.value("value")))
	if err != nil {
		return err
	}
	return c.changeConfig(config, value, "--set="+config.Name+"="+value, client.ConfigChange{Set: map[string]string{config.Name: value}})
}

func (c *call) resetConfig() error {
	config, err := c.findConfig()
	if err != nil {
		return err
	}
	// The default may have another unit, as log.retention.hours has. It is empty if it is not known.
	name, fallback, _ := strings.Cut(config.Fallback, "=")
	value, _ := client.ParseConfigValue(config.Name, client.FormatConfigValue(name, fallback))
	return c.changeConfig(config, cmp.Or(value, "its default"), "--delete="+config.Name, client.ConfigChange{Delete: []string{config.Name}})
}

// changeConfig lets the cluster check a change before the user is asked to confirm it.
func (c *call) changeConfig(now client.Config, value, flag string, change client.ConfigChange) error {
	c.panel.Command = display.ShellLine(arguments("topic config", []string{flag}, []string{c.name}))
	from, to := cmp.Or(client.FormatConfigValue(now.Name, now.ValueText()), "empty"), cmp.Or(client.FormatConfigValue(now.Name, value), "empty")
	if config.DeletesRecords(now.Name, now.ValueText(), value) {
		c.warn("Changing %s from %s to %s can delete records of %s. Changing it back does not restore them.", now.Name, from, to, c.name)
	}
	c.warnOfConfigs(change)
	change.DryRun = c.mustConfirm()
	altered, err := client.AlterConfigs(c.ctx, c.kafka, kmsg.ConfigResourceTypeTopic, []string{c.name}, change)
	for _, r := range altered {
		if c.checkTopic(r.Name, r.Error) && r.Altered {
			c.addText("%s is now %s; it was %s", now.Name, to, from)
		}
	}
	return err
}

// warnOfConfigs says what a change of the topic's configs puts at risk, until the user has confirmed it.
func (c *call) warnOfConfigs(change client.ConfigChange) {
	if c.confirmed() {
		return
	}
	warnings, deletions := client.Proposal{Topics: map[string]client.ConfigChange{c.name: change}}.Estimate(c.ctx, c.kafka, delaystart.PauseWarnings)
	c.showWarnings(warnings)
	if len(deletions) == 0 && c.mustConfirm() {
		c.addText("The change deletes no record at once.")
	}
}

// parseConfigs also refuses, with a remedy, what the commands leave to the cluster.
func parseConfigs(text string) (map[string]string, error) {
	configs, err := client.ParseConfigs(lines(text))
	for name, value := range configs {
		if _, err := client.ParseConfigValue(name, value); err != nil {
			return nil, err
		}
	}
	return configs, err
}
