package api

import (
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// mirrorConfigs are those that a mirror sets if the brokers of its source keep records for ever.
var mirrorConfigs = map[string]string{
	"cleanup.policy": "delete", "delete.retention.ms": "86400000", "min.compaction.lag.ms": "0", "retention.bytes": "-1", "retention.ms": "-1",
}

// promoteWithoutOrigins sends the changes that the releases before 0.7.0 sent. Release 0.4.0 had no former topics.
func (x *fixture) promoteWithoutOrigins(name, former string, configs map[string]string) {
	x.Helper()
	created := controller.MirrorTopic{Name: name, Partitions: 1, Replicas: 1, Phase: "mirroring", Configs: map[string]*string{}}
	for key, value := range configs {
		created.Configs[key] = &value
	}
	change := func(t controller.MirrorTopic) {
		version := controller.MirrorVersion(x.controller.Image(), "m")
		changed, err := x.controller.ChangeMirror(x.Context(), &controller.MirrorChange{Mirror: "m", Version: version, Topics: []controller.MirrorTopic{t}})
		if err != nil || len(changed.Failed) > 0 {
			x.Fatal(changed.Failed, err)
		}
	}
	change(created)
	change(controller.MirrorTopic{Name: name, ID: x.controller.Image().TopicByName(name).ID, Promote: true, Former: former})
}

// replaceConfigs acts as Terraform, and returns the refusal or "".
func (x *fixture) replaceConfigs(topic string, file map[string]string) string {
	resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for name, value := range file {
		resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	result := ask[*kmsg.AlterConfigsResponse](x, 2, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{resource}}).Resources[0]
	return refusalText(result.ErrorCode, result.ErrorMessage)
}

// deleteConfigs acts as Strimzi's Topic Operator, and returns the refusal or "".
func (x *fixture) deleteConfigs(topic string, names ...string) string {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for _, name := range names {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: opDelete})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	result := ask[*kmsg.IncrementalAlterConfigsResponse](x, 1, req).Resources[0]
	return refusalText(result.ErrorCode, result.ErrorMessage)
}

func refusalText(code int16, message *string) string {
	if protocol.Code(code) == protocol.None {
		return ""
	}
	return "refused: " + deref(message)
}

func TestToolsCannotRemoveTheRetentionThatAnEarlierReleaseCopied(t *testing.T) {
	const promoted = "t:id:0:mirror"
	without := func(names ...string) map[string]string {
		configs := maps.Clone(mirrorConfigs)
		for _, name := range names {
			delete(configs, name)
		}
		return configs
	}
	week := without()
	week["retention.ms"] = "604800000"
	for name, c := range map[string]struct {
		former    string
		has, file map[string]string
		deletes   []string
		byOttla   bool
		refused   bool
	}{
		"empty file":             {former: promoted, has: mirrorConfigs, refused: true},
		"release 0.4.0":          {has: mirrorConfigs, refused: true},
		"file lacks one":         {former: promoted, has: mirrorConfigs, file: without("retention.ms"), refused: true},
		"one was deleted before": {former: promoted, has: without("retention.bytes"), refused: true},
		"several deletions":      {former: promoted, has: mirrorConfigs, deletes: []string{"retention.bytes", "retention.ms"}, refused: true},
		"one deletion":           {former: promoted, has: mirrorConfigs, deletes: []string{"retention.ms", "segment.ms"}, refused: true},
		"one deletion by ottla":  {former: promoted, has: mirrorConfigs, deletes: []string{"retention.ms", "segment.ms"}, byOttla: true},
		"pruning by ottla":       {former: promoted, has: mirrorConfigs, deletes: []string{"retention.bytes", "retention.ms"}, byOttla: true, refused: true},
		"file lists it":          {former: promoted, has: mirrorConfigs, file: map[string]string{"retention.ms": "1000"}},
		"default keeps as much":  {former: promoted, has: week},
		"only one is left":       {former: promoted, has: map[string]string{"retention.ms": "-1"}, refused: true},
		"restored topic":         {former: "t:id:0", has: without("retention.bytes")},
	} {
		t.Run(name, func(t *testing.T) {
			x := newFixture(t, nil)
			x.promoteWithoutOrigins("t", c.former, c.has)
			if c.byOttla {
				x.session.ClientSoftwareName = "ottla"
			}
			var refusal string
			if c.deletes != nil {
				refusal = x.deleteConfigs("t", c.deletes...)
			} else {
				refusal = x.replaceConfigs("t", c.file)
			}
			retention, _ := x.controller.Image().Config(metadata.ResourceTopic, "t", "retention.ms")
			if c.refused != (refusal != "") || c.refused != (retention == "-1") || c.refused && !strings.Contains(refusal, "retention.ms=-1") {
				t.Errorf("retention.ms is %q after %q", retention, refusal)
			}
		})
	}
}

func TestRetentionOfAnEarlierMirrorStaysProtectedUntilAClientSetsIt(t *testing.T) {
	x := newFixture(t, nil)
	x.promoteWithoutOrigins("t", "", mirrorConfigs)
	for _, name := range config.Deleting { // as a tool that sends one request for each config
		if refusal := x.deleteConfigs("t", name); (refusal != "") != (name == "retention.ms") {
			t.Fatalf("deleting %s: %q", name, refusal)
		}
	}
	if told := x.describe(4, kmsg.ConfigResourceTypeTopic, "t", config.SourceDefaults).Configs; len(told) != 1 || deref(told[0].Value) != "retention.ms" {
		t.Errorf("a further mirror learns %+v", told)
	}
	if x.replaceConfigs("t", nil) == "" {
		t.Fatal("a tool has removed the retention")
	}
	if refusal := x.replaceConfigs("t", map[string]string{"retention.ms": "-1"}) + x.replaceConfigs("t", nil); refusal != "" {
		t.Error(refusal)
	}
}

func TestOwnerRemovesTheConfigsThatAMirrorWouldSet(t *testing.T) {
	x := newFixture(t, nil)
	var pairs []string
	for name, value := range mirrorConfigs {
		pairs = append(pairs, name, value)
	}
	x.topic("created", 1, pairs...)
	x.topic("altered", 1)
	if refusal := x.replaceConfigs("altered", mirrorConfigs) + x.replaceConfigs("altered", nil) + x.replaceConfigs("created", nil); refusal != "" {
		t.Error(refusal)
	}
}
