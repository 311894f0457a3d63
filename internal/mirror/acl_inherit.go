package mirror

// This file migrates the ACLs that a mirror of release 0.4.0 has stored. It needs the source, so a plan does it. The first
// change that is committed also stores adoptedNote, which ends the migration.

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
)

// inheritsACLs tells whether aclPlan.inherit is still to be done.
func (v view) inheritsACLs() bool { return v.adopted == nil && len(v.acls) > 0 }

// inherit sorts the ACLs of release 0.4.0, which has noted both kinds as its own. A denial is never narrowed
// afterwards, and neither is a right that may have been here before a reversal.
func (p *aclPlan) inherit(reversed bool) {
	for b := range p.own {
		if reversed || b.Permission == acl.Deny {
			p.adopted[b] = true
			delete(p.own, b)
		}
	}
}

// markOwn creates the rights again that release 0.4.0 has copied, so that they are marked.
func (p *aclPlan) markOwn() {
	rights := slices.DeleteFunc(p.own.sorted(), func(b acl.Binding) bool { return !allowsTopics(b) || !p.here[b] })
	p.create, p.more = setOf(rights[:min(len(rights), aclsPerChange)]), true
}

// wasMirrored tells whether one of some topics sets all deleting configs itself, as a mirror does. Release 0.4.0 leaves no other trace of a reversal.
func (s *source) wasMirrored(ctx context.Context, topics []string) (bool, error) {
	if len(topics) == 0 {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics[:min(len(topics), configsPerRequest)] {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: config.Deleting})
	}
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return false, s.unreachable(err)
	}
	return slices.ContainsFunc(resp.Resources, func(r kmsg.DescribeConfigsResponseResource) bool {
		set := slices.DeleteFunc(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
			return c.Source != kmsg.ConfigSourceDynamicTopicConfig || !slices.Contains(config.Deleting, c.Name)
		})
		return len(set) == len(config.Deleting)
	}), nil
}
