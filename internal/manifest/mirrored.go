package manifest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	"ottla/internal/mirror/link"
)

// This file keeps the other sections away from the topics, schemas, ACLs and quotas that a mirror writes.

// mirror returns the one that writes a topic, or "".
func (r resource) mirror() string {
	if c := r.find(config.MirrorName); r.sets(c) {
		return c.ValueText()
	}
	return ""
}

// isSourceDefault tells whether a mirror has copied a config from the source's brokers. A file
// that was written for the source does not list it, and a reset would delete records.
func (r resource) isSourceDefault(name string) bool {
	return slices.Contains(strings.Split(r.find(config.SourceDefaults).ValueText(), ","), name)
}

// withoutMirrored removes the topics of mirrors from those that pruning would delete. Promoted ones
// stay as long as their mirror: a file from before the promotion does not list them.
func (p *Plan) withoutMirrored(ctx context.Context, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	mirrors, unknown := p.mirrors()
	return slices.DeleteFunc(names, func(name string) bool {
		if slices.ContainsFunc(mirrors, func(s link.Status) bool { return s.Topic(name) != nil }) {
			return true
		} else if !p.options.Prune || errors.Is(unknown, sites.ErrNoMirrors) {
			return false
		}
		configs, err := readConfigs(ctx, p.options, kmsg.ConfigResourceTypeTopic, name) // the owner of a topic may lack the right to see mirrors
		if err != nil && unknown != nil {
			p.warnf("topic %s may belong to a mirror: that cannot be seen without DescribeConfigs on it", name)
		}
		if configs[name].find(config.PruneKeep).ValueText() == "true" {
			p.warnf("topic %s is kept, because a mirror has created it since the file was written: add it to the file, or use 'ottla topic delete'", name)
			return true
		}
		return configs[name].mirror() != ""
	})
}

// mirrorCheck asks once what a mirror would copy.
type mirrorCheck struct {
	link.Command
	settings link.Settings
	isNew    bool
	result   *link.Result
	err      error
}

// mirrorChecks returns one for each mirror that follows new topics after the plan.
func (p *Plan) mirrorChecks() (all []*mirrorCheck) {
	current, _ := p.mirrors() // the owner of a topic may lack the right
	for _, m := range p.manifest.Mirrors {
		if now := findMirror(current, m.Name); now == nil || !now.Promoted {
			all = append(all, &mirrorCheck{Command: link.Command{Action: link.Check, Name: m.Name, Settings: &m.settings, Login: m.login}, settings: m.settings, isNew: now == nil})
		}
	}
	for _, s := range current {
		if !s.Promoted && !slices.ContainsFunc(all, func(c *mirrorCheck) bool { return c.Name == s.Name }) {
			all = append(all, &mirrorCheck{Command: link.Command{Action: link.Check, Name: s.Name}, settings: s.Settings})
		}
	}
	return all
}

// comingMirror returns the mirror that will copy a topic of this name, which then must not be created here.
// A source that is gone is an error only for a new mirror: a standby must be able to work without it.
func (p *Plan) comingMirror(ctx context.Context, topic string) (string, error) {
	for _, c := range p.checks() {
		if !c.settings.SelectsTopic(topic) {
			continue
		}
		if c.result == nil && c.err == nil {
			if c.result, c.err = p.commandMirror(ctx, c.Command); c.err != nil && !c.isNew {
				p.warnf("mirror %s: it is not known whether its source has topics with the names of new ones: %s", c.Name, client.Explain(c.err))
			}
		}
		if c.err != nil && c.isNew {
			return "", fmt.Errorf("it waits for the mirror %s, which may copy %s: %w", c.Name, topic, c.err)
		} else if c.err == nil && slices.Contains(c.result.Topics, topic) {
			return c.Name, nil
		}
	}
	return "", nil
}

// checkNotComing refuses a new topic that would stand in the way of a mirror.
func (p *Plan) checkNotComing(ctx context.Context, topic string) error {
	mirror, err := p.comingMirror(ctx, topic)
	if mirror != "" {
		return fmt.Errorf("the mirror %s copies a topic of this name: let it create the topic first, or add the name to its exclude", mirror)
	}
	return err
}

// schemasMirror returns the mirror that writes the registry's topic now, or "".
func schemasMirror(all []link.Status) string {
	for _, s := range all {
		if t := s.Topic(config.SchemasTopic); t != nil && t.State != link.Promoted {
			return s.Name
		}
	}
	return ""
}

// leavesSchemas tells whether a mirror writes the registry, or will.
func (p *Plan) leavesSchemas(ctx context.Context) (_ bool, err error) {
	current, _ := p.mirrors() // without the right to see them, the registry refuses each change
	mirror := schemasMirror(current)
	if mirror == "" {
		mirror, err = p.comingMirror(ctx, config.SchemasTopic)
	}
	if mirror != "" {
		p.warnf("the schemas are left as they are, because the mirror %s copies them", mirror)
	}
	return mirror != "", err
}

// mayBeMirrored tells whether a mirror can have created an ACL. The cluster does not say which it has.
func mayBeMirrored(b acl.Binding) bool {
	return b.Type == acl.Topic || b.Type == acl.Group || b.Type == acl.TransactionalID
}

// withoutMirroredACLs removes those that a mirror would create again from those that pruning would delete.
func (p *Plan) withoutMirroredACLs(unlisted []acl.Binding) ([]acl.Binding, error) {
	if !slices.ContainsFunc(unlisted, mayBeMirrored) {
		return unlisted, nil
	}
	current, err := p.mirrors()
	i := slices.IndexFunc(current, func(s link.Status) bool { return s.ACLs })
	if i < 0 {
		return unlisted, unlessForeign(err, p.brokers)
	}
	before := len(unlisted)
	if unlisted = slices.DeleteFunc(unlisted, mayBeMirrored); p.options.Prune {
		p.warnf("not pruning %s of topics, groups and transactional ids, which the mirror %s may have copied. "+
			"To delete an ACL that only this cluster has, use 'ottla acl delete'",
			client.CountOf(before-len(unlisted), "ACL"), current[i].Name)
	}
	return unlisted, nil
}

// omitMirroredACLs keeps an export from granting again what the source has revoked since.
func (m *Manifest) omitMirroredACLs(ctx context.Context, o Options, all []acl.Binding) ([]acl.Binding, error) {
	if !slices.ContainsFunc(all, mayBeMirrored) {
		return all, nil
	}
	mirrors, err := readMirrors(ctx, o)
	if i := slices.IndexFunc(mirrors, func(s link.Status) bool { return s.ACLs && !s.Promoted }); i >= 0 {
		m.notef("the ACLs of topics, groups and transactional ids are left out, because the mirror %s copies such ACLs: add the ACLs that only this cluster has", mirrors[i].Name)
		all = slices.DeleteFunc(all, mayBeMirrored)
	}
	return all, err
}

// leavesQuotas tells whether pruning must leave them. The mirror would take a deletion for this cluster's own choice.
func (p *Plan) leavesQuotas() bool {
	if !p.options.Prune {
		return false
	}
	current, _ := p.mirrors() // the owner of quotas may lack the right to see them
	i := slices.IndexFunc(current, func(s link.Status) bool { return s.Quotas })
	if i >= 0 {
		p.warnf("quotas are not pruned, because the mirror %s may have copied them. To delete a quota that only this cluster has, use 'ottla quota delete'", current[i].Name)
	}
	return i >= 0
}

// omitsQuotas keeps an export from setting again what the source has changed since.
func (m *Manifest) omitsQuotas(ctx context.Context, o Options) bool {
	mirrors, _ := readMirrors(ctx, o) // without the right to see them, the export has what the cluster has
	i := slices.IndexFunc(mirrors, func(s link.Status) bool { return s.Quotas && !s.Promoted })
	if i >= 0 {
		m.notef("the quotas are left out, because the mirror %s copies quotas: add the quotas that only this cluster has", mirrors[i].Name)
	}
	return i >= 0
}
