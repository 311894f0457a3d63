package migration

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/health"
)

// kafkaCluster has the brokers 1 and 2 and the controller 9.
func kafkaCluster(settings string) *Cluster {
	c := &Cluster{Features: map[string]int16{"metadata.version": 30}, Topics: map[string]map[string]string{"a": {}, "b": {"retention.ms": "5"}}}
	for _, id := range []int32{1, 2} {
		configs := map[string]*string{"ssl.key.password": nil}
		for setting := range strings.FieldsSeq("process.roles=broker controller.listener.names=C controller.quorum.voters=9@c:1 " +
			"listeners=B://b:1 inter.broker.listener.name=B listener.security.protocol.map=B:SASL_SSL,C:SSL sasl.enabled.mechanisms=PLAIN " + settings) {
			name, value, _ := strings.Cut(setting, "=")
			configs[name] = &value
		}
		c.Nodes = append(c.Nodes, Node{ID: id, Broker: true, Program: Kafka, Address: "b:1", Configs: configs, Release: 30})
	}
	c.Nodes = append(c.Nodes, Node{ID: 9, Controller: true, Program: Kafka})
	return c
}

func TestSteps(t *testing.T) {
	follow := func(c *Cluster, to Program) (steps string) {
		for range 4 {
			next := c.Check(to).Next
			steps += fmt.Sprint(next.Action, next.Nodes)
			for _, id := range next.Nodes {
				c.Nodes[min(id, 3)-1].Program = to
			}
		}
		return steps
	}
	c := kafkaCluster("")
	if got := follow(c, Ottla); got != "replace-broker[1]replace-broker[2]replace-controllers[9]done[]" {
		t.Error(got)
	}
	if got := follow(c, Kafka); got != "replace-controllers[9]replace-broker[1]replace-broker[2]done[]" {
		t.Error(got)
	}
	c.Nodes[0].Controller = true
	if got := follow(c, Ottla); got != "replace-broker[2]full-stop[1 9]done[]done[]" {
		t.Error(got)
	}
	c.Health.Problems = []health.Finding{{Message: "a replica lags"}}
	if got := c.Check(Kafka).Next.Action; got != "wait" {
		t.Error(got)
	}
	c.Extensions, c.Topics["b"]["x"] = []string{"x"}, "1"
	if got := fmt.Sprint(c.Check(Kafka).Obstacles); got != "[Apache Kafka does not have x (b). Delete the setting [migration_extension_used]]" {
		t.Error(got)
	}
}

func TestWayBackToKafka44(t *testing.T) {
	c := kafkaCluster("")
	c.Topics["b"]["max.decompressed.message.bytes"] = "1000"
	for level, want := range map[int16]string{30: "before 4.4 does not have max.decompressed.message.bytes (b)", 33: "before 4.4 does not support the levels"} {
		c.Features["metadata.version"] = level
		if r := c.Check(Kafka); len(r.Obstacles) > 0 || len(r.Warnings) != 1 || !strings.Contains(fmt.Sprint(r.Warnings), want) {
			t.Errorf("level %d: %v, %v", level, r.Obstacles, r.Warnings)
		}
	}
}

func TestObstacles(t *testing.T) {
	for want, c := range map[string]struct {
		settings string
		change   func(*Cluster)
	}{
		`^\[broker 1: authorizer.class.name .* broker 2: listener.name.b.principal.builder.class .*has NTLM\.`: {
			settings: "authorizer.class.name=x.Ranger listener.name.b.principal.builder.class=x.Y listener.name.b.sasl.enabled.mechanisms=PLAIN,GSSAPI,NTLM",
		},
		`listener C has NTLM`:       {settings: "listener.security.protocol.map=B:SSL,C:SASL_SSL sasl.mechanism.controller.protocol=NTLM"},
		`would not start.*x.Y`:      {settings: "group.consumer.assignors=x.Y"},
		`ZooKeeper is not finished`: {settings: "zookeeper.metadata.migration.enable=true"},
		`runs on ZooKeeper`:         {"process.roles=", func(c *Cluster) { c.Nodes = c.Nodes[:2] }},
		`broker 2: Kafka is older`:  {"", func(c *Cluster) { c.Nodes[1].Release = 20 }},
		`tiered storage \(a\)`:      {"", func(c *Cluster) { c.Topics["a"]["remote.storage.enable"] = "true" }},
		`cannot replicate`:          {"", func(c *Cluster) { c.Features["metadata.version"] = 9 }},
		`compression.type.* \(b\)`:  {"", func(c *Cluster) { c.Topics["b"]["compression.type"] = "brotli" }},
		`metadata.version is at level 34.*new.version is at level 1`: {
			"", func(c *Cluster) { c.Features = map[string]int16{"metadata.version": 34, "new.version": 1} },
		},
	} {
		cluster := kafkaCluster(c.settings)
		if c.change != nil {
			c.change(cluster)
		}
		if r := cluster.Check(Ottla); r.Next.Action != "remove-obstacles" || !regexp.MustCompile(want).MatchString(fmt.Sprint(r.Obstacles)) {
			t.Errorf("want %s: %v", want, r.Obstacles)
		}
	}
	c := kafkaCluster("metric.reporters=x.Y replica.selector.class=x.Z")
	c.Topics["b"]["message.format.version"] = "2.8"
	r := c.Check(Ottla)
	if got := fmt.Sprint(r.Warnings); len(r.Obstacles) > 0 || !regexp.MustCompile("metric.reporters, replica.selector.class.*format.version").MatchString(got) {
		t.Errorf("what has no effect: %v, %s", r.Obstacles, got)
	}
}

func TestTopicsThatCannotBeReadAreAnObstacle(t *testing.T) {
	c := Cluster{Health: health.Report{Warnings: []health.Finding{{Code: health.HiddenTopics}}}}
	if r := c.Check(Kafka); len(r.Obstacles) != 1 || r.Obstacles[0].Code != health.HiddenTopics {
		t.Errorf("obstacles: %v", r.Obstacles)
	}
}
