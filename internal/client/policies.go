package client

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/protocol"
	"ottla/internal/topicrule"
)

// ResourcePolicies is the type of the resource whose configs are topicrule.Policies. Its name is empty.
const ResourcePolicies kmsg.ConfigResourceType = 105

// ReadPolicies returns the topic policies of a cluster. Apache Kafka answers INVALID_REQUEST.
func ReadPolicies(ctx context.Context, cl *kgo.Client) (topicrule.Policies, error) {
	values, err := configValues(ctx, cl, ResourcePolicies, []string{""})
	return values[""], withoutResource(err)
}

// withoutResource leaves out the name of the resource, which is empty.
func withoutResource(err error) error {
	if refused, is := errors.AsType[*kerr.Error](err); is {
		return refused
	}
	return err
}

// Protections returns the refusal that each protected topic would give; see topicrule.Protection. It is for plans, and
// for DeleteRecords, whose response has no message. So it leaves out a topic whose configs cannot be read.
func Protections(ctx context.Context, cl *kgo.Client, topics []string, consequence string) map[string]*Problem {
	refusals := map[string]*Problem{}
	for some := range slices.Chunk(topics, topicsPerRequest) {
		described, _ := DescribeConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, some, ConfigQuery{Keys: []string{config.TopicProtected}})
		for _, d := range described {
			if len(d.Configs) == 1 && IsTrue(Deref(d.Configs[0].Value)) {
				refusals[d.Name] = NewProblem(kerr.PolicyViolation, *protocol.MessageOf(topicrule.Protection(d.Name, consequence)))
			}
		}
	}
	return refusals
}
