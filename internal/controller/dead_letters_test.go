package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

func TestLettersContainTheirRecordsUnlessTheGroupSaysOtherwise(t *testing.T) {
	const topic, copies, deleted = config.DeadLetterTopic, config.DeadLetterCopy, "(deleted)"
	c, _ := oneNode(t)
	stored := func(group string) string {
		value, _ := c.Image().Config(metadata.ResourceGroup, group, copies)
		return value
	}
	for i, step := range []struct {
		group string
		set   map[string]string
		want  string
	}{
		{"new", map[string]string{topic: "dlq.a"}, "true"},
		{"private", map[string]string{topic: "dlq.a", copies: "false"}, "false"},
		{"private", map[string]string{topic: "dlq.b"}, "false"},
		{"none", map[string]string{topic: ""}, ""},
		{"earlier", map[string]string{topic: "dlq.a", copies: deleted}, ""},
		{"earlier", map[string]string{topic: "dlq.a", "share.delivery.count.limit": "3"}, ""},
		{"earlier", map[string]string{topic: "dlq.b"}, "true"},
	} {
		resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: step.group}
		for name, value := range step.set {
			op := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
			if value == deleted {
				op.Op, op.Value = kmsg.IncrementalAlterConfigOpDelete, nil
			}
			resource.Configs = append(resource.Configs, op)
		}
		resp := c.IncrementalAlterConfigs(t.Context(), &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}})
		if resp.Resources[0].ErrorCode != 0 || stored(step.group) != step.want {
			t.Errorf("step %d: %+v, and the config is %q", i, resp.Resources[0], stored(step.group))
		}
	}
	c.AlterConfigs(t.Context(), &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "new", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: topic, Value: new("dlq.a")}},
	}}})
	if stored("new") != "true" {
		t.Error("a tool that replaces all configs has removed it")
	}
}
