package controller

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/protocol"
)

func TestPatternOfAClientMayHaveAnEqualsSign(t *testing.T) {
	for match, want := range map[string]bool{"client_id=a=b": true, "client_id=a": true, "client_id": false, "x=a=b": false} {
		if validClientMatch(match) != want {
			t.Errorf("%s is valid: %t", match, !want)
		}
	}
}

func TestSaltedPasswordHasTheLengthOfItsDigest(t *testing.T) {
	c, _ := oneNode(t)
	for size, want := range map[int]protocol.Code{0: protocol.UnacceptableCredential, 32: protocol.None, 64: protocol.UnacceptableCredential} {
		resp, err := c.AlterUserSCRAMCredentials(t.Context(), &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: "ann", Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, size)},
		}})
		if err != nil || resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode != int16(want) {
			t.Errorf("%d bytes: %+v, %v", size, resp, err)
		}
	}
}

func TestDeadLetterTopicNeedsTheNameOfATopic(t *testing.T) {
	c, _ := oneNode(t)
	resp := c.AlterConfigs(t.Context(), &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: config.DeadLetterTopic, Value: new("dlq.a b")}},
	}}})
	if resp.Resources[0].ErrorCode != int16(protocol.InvalidConfig) {
		t.Errorf("%+v", resp.Resources[0])
	}
}

func TestFolderOfAPartitionFitsTheFileSystem(t *testing.T) {
	c, _ := oneNode(t)
	v := c.viewOfNodes()
	if err := v.admitPartitions(strings.Repeat("n", 249), make([]assignment, 100_001)); protocol.CodeOf(err) != protocol.InvalidPartitions {
		t.Error(err)
	}
}
