package manifest

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"ottla/internal/client"
	"ottla/internal/config"
)

// configEdit is the change of one config.
type configEdit struct {
	name  string
	key   string  // its name as a config of a topic
	value *string // nil resets it
	// before and after are the values that apply, in pairs: brokers may differ.
	before, after []string
	// unknown marks the reset of a topic's config, whose default may change in the same plan.
	unknown bool
	// interim marks a value that a later step replaces.
	interim bool
	// awaits marks a value that is valid only after an earlier step.
	awaits bool
}

// does tells whether an edit has an effect on some broker.
func (e configEdit) does(effect func(name, from, to string) bool) bool {
	for i := range e.after {
		if effect(e.key, e.before[i], e.after[i]) {
			return true
		}
	}
	return false
}

func (e configEdit) deletesRecords() bool {
	return e.does(config.DeletesRecords) || e.unknown && decidesRetention(e.key)
}

func changeOf(edits []configEdit) client.ConfigChange {
	change := client.ConfigChange{Set: map[string]string{}}
	for _, e := range edits {
		if e.value == nil {
			change.Delete = append(change.Delete, e.name)
		} else {
			change.Set[e.name] = *e.value
		}
	}
	return change
}

// configEdits returns the differences of a resource from the wanted configs, without before and after.
func (p *Plan) configEdits(r resource, want Configs) (edits []configEdit) {
	for _, name := range want.names() {
		switch now := r.find(name); {
		case r.sets(now) && now.Sensitive:
			p.warnf("%s is secret and cannot be compared: change it with 'ottla config broker'", name)
		case name == config.RunAs && now.ValueText() == want[name]: // a user from a request is shown as a default
		case !r.sets(now) || !sameValue(now.ValueText(), want[name]):
			edits = append(edits, configEdit{name: name, key: client.TopicConfigName(name), value: new(want[name])})
		}
	}
	if r.mirror() != "" { // it has set the source's, and a reset could delete the only copy
		return edits
	}
	for _, name := range slices.DeleteFunc(r.declared().names(), r.isSourceDefault) {
		// The controller sets min.insync.replicas for the cluster, and refuses to delete it. A protection must stop pruning.
		stays := want.implies(name) || name == config.TopicProtected && client.IsTrue(r.find(name).ValueText())
		if _, listed := want[name]; !listed && !stays && (r.name != "" || name != minISR) && p.owns(r.name) && p.prunes() {
			edits = append(edits, configEdit{name: name, key: client.TopicConfigName(name)})
		}
	}
	return edits
}

// permitted leaves out the edits that somebody must see first.
func (p *Plan) permitted(c Change, edits []configEdit) []configEdit {
	if !p.options.Unattended {
		return edits
	}
	return slices.DeleteFunc(edits, func(e configEdit) bool {
		switch {
		case e.does(client.LowersDurability):
			p.skipf("%s %s: %s stays, because the change lowers durability", c.Kind, c.Name, e.name)
		case e.deletesRecords() && p.hasTopics:
			p.skipf("%s %s: %s stays, because the change may delete records", c.Kind, c.Name, e.name)
		default:
			return false
		}
		return true
	})
}

const (
	mayDeleteRecords = "this may delete records"
	lessDurable      = "this lowers durability"
)

// alterConfigs plans one request for the edits: some are valid, or safe, only together.
func (p *Plan) alterConfigs(when phase, c Change, r resource, edits []configEdit) {
	if len(edits) == 0 {
		return
	}
	for _, e := range edits {
		c.Details = append(c.Details, fmt.Sprintf("%s: %s -> %s", e.name, r.text(r.find(e.name)), e.text()))
		if e.deletesRecords() {
			c.Warning = mayDeleteRecords
		} else if e.does(client.LowersDurability) {
			c.Warning = cmp.Or(c.Warning, lessDurable)
		}
	}
	p.addAt(when, c, func(ctx context.Context, dryRun bool) error {
		err := p.sendEdits(ctx, r, edits, dryRun)
		if err != nil && p.options.Unattended && len(edits) > 1 {
			// No permitted edit keeps less, so each is safe alone, and a bad one need not block the others.
			for one := range slices.Chunk(edits, 1) {
				_ = p.sendEdits(ctx, r, one, dryRun) // err names the bad one
			}
		}
		return err
	})
}

func (e configEdit) text() string {
	switch {
	case e.value == nil:
		return "the default"
	case e.interim:
		return cmp.Or(shown(e.name, *e.value), "none") + ", while the topics change"
	}
	return shown(e.name, *e.value)
}

func (p *Plan) sendEdits(ctx context.Context, r resource, edits []configEdit, dryRun bool) error {
	change := changeOf(slices.DeleteFunc(slices.Clone(edits), func(e configEdit) bool { return dryRun && e.awaits }))
	change.DryRun = dryRun
	altered, err := client.AlterConfigs(ctx, p.options.Client, r.kind, []string{r.name}, change)
	for _, a := range altered {
		err = errorOf(a.Error)
	}
	return err
}
