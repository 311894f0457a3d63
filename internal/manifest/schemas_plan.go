package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
)

// schemaPlan is the part of a plan for the registry.
type schemaPlan struct {
	*Plan
	registry *sr.Client
	subjects map[string][]*version
	// newLevel has the subjects whose compatibility level changes; "" is the registry.
	newLevel map[string]bool
	// levels has the own level that each subject has after the plan.
	levels map[string]string
}

// version is a schema of the manifest with its state in the registry.
type version struct {
	Schema
	subject string
	index   int
	number  int // in the registry; 0 while it is missing

	lookedUp, planned bool
}

func (p *Plan) compareSchemas(ctx context.Context) error {
	if leaves, err := p.leavesSchemas(ctx); leaves || err != nil {
		return err
	}
	registry, err := p.options.Registry()
	if err != nil {
		return err
	}
	s := schemaPlan{p, registry, map[string][]*version{}, map[string]bool{}, map[string]string{}}
	if level := p.manifest.Cluster.SchemaCompatibility; level != "" {
		if err := s.compareLevel(ctx, "", level); err != nil || p.manifest.Schemas == nil {
			return err
		}
	}
	for _, subject := range p.manifest.Schemas {
		for i, schema := range subject.Versions {
			s.subjects[subject.Subject] = append(s.subjects[subject.Subject], &version{Schema: schema, subject: subject.Subject, index: i})
		}
	}
	for subject := range counted(p.options, "subject", p.manifest.Schemas) {
		if err := cmp.Or(s.compareLevel(ctx, subject.Subject, subject.Compatibility), s.lookUp(ctx, s.subjects[subject.Subject])); err != nil {
			return fmt.Errorf("subject %s: %w", subject.Subject, err)
		}
	}
	for _, subject := range p.manifest.Schemas {
		s.register(s.subjects[subject.Subject])
	}
	return s.compareUnlisted(ctx)
}

func (s schemaPlan) compareLevel(ctx context.Context, subject, want string) error {
	now, err := readLevel(ctx, s.registry, subject)
	// A run that is killed in registerUnchecked leaves NONE.
	leftOver := now == "NONE" && slices.ContainsFunc(s.subjects[subject], func(v *version) bool { return v.Unchecked })
	if err != nil || now == want || want == "" && !leftOver && (!s.owns(subject) || !s.prunes()) {
		s.levels[subject] = now
		return err
	}
	c := Change{Action: Update, Kind: "subject", Name: subject}
	if subject == "" {
		c.Kind, c.Name = "cluster", "schemaCompatibility"
	}
	c.Details = []string{"compatibility: " + cmp.Or(now, "not set") + " -> " + cmp.Or(want, "not set")}
	if want == "" {
		c.Warning = "this also resets the other settings of the subject"
	}
	s.newLevel[subject], s.levels[subject] = true, want
	s.add(c, unvalidated(func(ctx context.Context) error { return writeLevel(ctx, s.registry, subject, want) }))
	return nil
}

// needed returns the versions of the manifest that a reference may depend on. If exact is set,
// it means the last of them; else its number is the registry's.
func (s schemaPlan) needed(r Reference) (versions []*version, exact bool) {
	versions = s.subjects[r.Subject]
	if i := slices.IndexFunc(versions, func(v *version) bool { return v.Version == r.Version }); i >= 0 {
		return versions[:i+1], true
	}
	return versions[:min(len(versions), int(r.Version))], false
}

// request returns a schema with the registry's numbers in its references. complete is false
// while the registry lacks one of them.
func (s schemaPlan) request(ctx context.Context, v *version) (_ sr.Schema, complete bool) {
	schema, complete := sr.Schema{Schema: v.Schema.Schema, Type: v.language}, true
	for _, r := range v.References {
		number := int(r.Version)
		if versions, exact := s.needed(r); exact {
			number = versions[len(versions)-1].number
			complete = complete && number > 0
		} else if len(versions) > 0 {
			_, err := s.registry.SchemaByVersion(ctx, r.Subject, number)
			complete = complete && !isNotFound(err)
		}
		schema.References = append(schema.References, sr.SchemaReference{Name: r.Name, Subject: r.Subject, Version: number})
	}
	return schema, complete
}

// lookUp finds the numbers of versions, after those of their references.
func (s schemaPlan) lookUp(ctx context.Context, versions []*version) error {
	for _, v := range versions {
		if v.lookedUp {
			continue
		}
		v.lookedUp = true
		for _, r := range v.References {
			first, _ := s.needed(r)
			if err := s.lookUp(ctx, first); err != nil {
				return err
			}
		}
		if schema, complete := s.request(ctx, v); complete {
			found, err := s.registry.LookupSchema(ctx, v.subject, schema)
			v.number = found.Version
			if err != nil && !isNotFound(err) && !isInvalid(err) { // its own change names an invalid schema
				return err
			}
		}
	}
	return nil
}

// register plans the missing versions, after their references. One that is older than a
// registered version stays missing: it would become the latest.
func (s schemaPlan) register(versions []*version) {
	for _, v := range versions {
		if v.planned || v.number > 0 {
			continue
		}
		v.planned = true
		if slices.ContainsFunc(s.subjects[v.subject][v.index:], func(later *version) bool { return later.number > 0 }) {
			s.warnf("subject %s: entry %d of versions has no effect, because a later one is registered", v.subject, v.index+1)
			continue
		}
		for _, r := range v.References {
			first, _ := s.needed(r)
			s.register(first)
		}
		source := cmp.Or(v.File, fmt.Sprintf("entry %d of versions", v.index+1))
		c, run := Change{Action: Create, Kind: "schema", Name: v.subject, Details: []string{v.language.String() + " from " + source}}, s.registerOne
		if v.Unchecked {
			c.Warning, run = "its compatibility is not checked", s.registerUnchecked
		}
		s.add(c, func(ctx context.Context, dryRun bool) error {
			if dryRun {
				return s.validate(ctx, v)
			}
			return run(ctx, v)
		})
	}
}

func (s schemaPlan) registerOne(ctx context.Context, v *version) error {
	for _, r := range v.References {
		if slices.Contains(s.manifest.rejected.subjects, r.Subject) { // its versions may have other numbers in the registry
			return fmt.Errorf("it refers to subject %s, whose entry has a mistake", r.Subject)
		}
	}
	schema, _ := s.request(ctx, v) // the registry names a missing reference
	registered, err := client.RegisterSchema(ctx, s.registry, v.subject, schema, false)
	v.number = registered.Version
	return err
}

// registerUnchecked turns the subject's check off for one request.
func (s schemaPlan) registerUnchecked(ctx context.Context, v *version) error {
	err := writeLevel(ctx, s.registry, v.subject, "NONE")
	if err == nil {
		err = s.registerOne(ctx, v)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.options.Timeout)
	defer cancel()
	return cmp.Or(err, writeLevel(ctx, s.registry, v.subject, s.levels[v.subject]))
}

// validate checks a schema, unless the answer depends on an earlier change of the plan.
func (s schemaPlan) validate(ctx context.Context, v *version) error {
	schema, complete := s.request(ctx, v)
	if !complete {
		return nil
	}
	result, err := client.CheckSchema(ctx, s.registry, v.subject, 0, schema, false)
	switch {
	case isNotFound(err):
		return nil
	case err != nil, result.Is, v.Unchecked, s.newLevel[""], s.newLevel[v.subject], v.index > 0 && s.subjects[v.subject][v.index-1].number == 0:
		return err
	}
	return errors.New("it is not compatible: " + strings.Join(result.Messages, "; "))
}
