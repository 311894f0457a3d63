package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// setLevel returns the message of a refusal, or "".
func setLevel(t *testing.T, c *Controller, feature string, level int16, kind int8) string {
	req := &kmsg.UpdateFeaturesRequest{Version: 2, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: feature, MaxVersionLevel: level, UpgradeType: kind}}}
	if resp := c.UpdateFeatures(t.Context(), req); resp.ErrorCode != 0 {
		return deref(resp.ErrorMessage)
	}
	return ""
}

func raise(t *testing.T, c *Controller, feature string, level int16) {
	t.Helper()
	if refusal := setLevel(t, c, feature, level, upgrade); refusal != "" {
		t.Fatal(refusal)
	}
}

// registerFormer registers a broker of Ottla that has the features of Kafka 4.3.
func registerFormer(t *testing.T, c *Controller, id int32) protocol.Code {
	req := registration(id, 1)
	for i, f := range req.Features {
		if highest, ok := map[string]int16{metadata.FeatureMetadataVersion: 30, metadata.FeatureShareVersion: 1}[f.Name]; ok {
			req.Features[i].MaxSupportedVersion = highest
		}
	}
	return protocol.Code(c.RegisterBroker(t.Context(), req).ErrorCode)
}

func setConfig(t *testing.T, c *Controller, kind kmsg.ConfigResourceType, resource, name, value string) string {
	return deref(c.IncrementalAlterConfigs(t.Context(), &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}).Resources[0].ErrorMessage)
}

func TestNewClusterAdmitsFormerReleases(t *testing.T) {
	c, _ := oneNode(t)
	create(t, c, "t", 1)
	if code := registerFormer(t, c, 2); code != protocol.None {
		t.Fatal(code)
	}
	for _, refusal := range []string{
		setLevel(t, c, metadata.FeatureMetadataVersion, metadata.Kafka44Level, upgrade),
		setLevel(t, c, metadata.FeatureShareVersion, metadata.DeadLettersVersion, upgrade),
		setConfig(t, c, kmsg.ConfigResourceTypeTopic, "t", config.MaxDecompressedKey, "1000"),
		setConfig(t, c, kmsg.ConfigResourceTypeBroker, "", config.MaxDecompressedKey, "1000"),
	} {
		if !strings.Contains(refusal, "Broker 2 ") {
			t.Errorf("beside a former release: %q", refusal)
		}
	}
	setConfig(t, c, kmsg.ConfigResourceTypeGroupConfig, "g", "errors.deadletterqueue.topic.name", "dlq.g")
	if len(c.Image().Configs(metadata.ResourceGroup, "g")) == 0 {
		t.Error("dead letters cannot be turned on beside a former release of Ottla")
	}
	c.UnregisterBroker(t.Context(), &kmsg.UnregisterBrokerRequest{BrokerID: 2})
	raise(t, c, metadata.FeatureMetadataVersion, metadata.MaxLevel)
	if code := registerFormer(t, c, 2); code != protocol.UnsupportedVersion {
		t.Errorf("a former release registers: %v", code)
	}
}

func TestDowngradesOfKafka44(t *testing.T) {
	c, _ := oneNode(t)
	for level := metadata.Kafka44Level; level <= metadata.MaxLevel; level++ {
		raise(t, c, metadata.FeatureMetadataVersion, level)
		if refusal := setLevel(t, c, metadata.FeatureMetadataVersion, level-1, safeDowngrade); (refusal == "") != (level == metadata.Kafka44Level) {
			t.Errorf("down from %d: %q", level, refusal)
		}
	}
}

func TestACLForANetwork(t *testing.T) {
	c, _ := oneNode(t)
	want := func(host string, want protocol.Code) {
		t.Helper()
		resp, err := c.CreateACLs(t.Context(), &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: acl.Topic, ResourceName: "t", ResourcePatternType: acl.Literal, Principal: acl.Everyone, Host: host, Operation: acl.Write, PermissionType: acl.Deny,
		}}})
		if err != nil || resp.(*kmsg.CreateACLsResponse).Results[0].ErrorCode != int16(want) {
			t.Errorf("%q at level %d: %+v, %v; want %v", host, c.Image().MetadataVersion(), resp, err, want)
		}
	}
	raise(t, c, metadata.FeatureMetadataVersion, metadata.NetworksLevel-1)
	want("192.0.2.0/24", protocol.UnsupportedVersion)
	want("192.0.2.1", protocol.None)
	raise(t, c, metadata.FeatureMetadataVersion, metadata.NetworksLevel)
	want("10.0.0.0/8", protocol.None)
	want("2001:db8::/32", protocol.None)
	want("10.0.0.0/33", protocol.InvalidRequest)
	want("", protocol.InvalidRequest)
	if stored := slices.Collect(c.Image().ACLs()); len(stored) != 3 {
		t.Errorf("%d ACLs are stored", len(stored))
	}
}

func TestUnregisterController(t *testing.T) {
	c, _ := oneNode(t)
	voters := []int32{1, 7}
	c.o.Voters = func() []int32 { return voters }
	c.RegisterController(t.Context(), &kmsg.ControllerRegistrationRequest{ControllerID: 7})
	want := func(id int32, want protocol.Code) {
		t.Helper()
		if _, err := c.UnregisterController(t.Context(), &kmsg.UnregisterControllerRequest{ControllerID: id}); code(err) != int16(want) {
			t.Errorf("controller %d: %v, want %v", id, err, want)
		}
	}
	want(7, protocol.UnsupportedVersion)
	if refusal := setLevel(t, c, metadata.FeatureMetadataVersion, metadata.MaxLevel, upgrade); !strings.Contains(refusal, "Controller 7") {
		t.Errorf("beside a voter of a former release: %q", refusal)
	}
	voters = []int32{1}
	raise(t, c, metadata.FeatureMetadataVersion, metadata.MaxLevel)
	if refusal := setLevel(t, c, metadata.FeatureShareVersion, metadata.DeadLettersVersion, upgrade); !strings.Contains(refusal, "Controller 7") {
		t.Errorf("beside a controller that can be unregistered: %q", refusal)
	}
	want(1, protocol.InvalidRequest)
	voters = []int32{1, 7}
	want(7, protocol.InvalidRequest)
	voters = []int32{1}
	want(7, protocol.None)
	want(7, protocol.ControllerIDNotRegistered)
	raise(t, c, metadata.FeatureShareVersion, metadata.DeadLettersVersion)
}

func TestDeadLettersBesideKafka44(t *testing.T) {
	const key = "errors.deadletterqueue.topic.name"
	c, _ := oneNode(t)
	startKafka(t, c, 2)
	if refusal := setConfig(t, c, kmsg.ConfigResourceTypeGroupConfig, "g", key, "dlq.g"); !strings.Contains(refusal, "below share.version 2") {
		t.Errorf("at share.version 1: %q", refusal)
	}
	raise(t, c, metadata.FeatureShareVersion, metadata.DeadLettersVersion)
	answer := setConfig(t, c, kmsg.ConfigResourceTypeGroupConfig, "g", key, "dlq.g")
	if _, set := c.Image().Config(metadata.ResourceGroup, "g", key); !set || len(Extensions(c.Image())) > 0 {
		t.Errorf("at share.version 2: %s; Kafka lacks %v", answer, Extensions(c.Image()))
	}
}
