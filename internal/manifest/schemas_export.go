package manifest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

func (m *Manifest) exportSchemas(ctx context.Context, o Options) error {
	mirrors, _ := readMirrors(ctx, o) // their own section reports the failure
	if mirror := schemasMirror(mirrors); mirror != "" {
		m.notef("the schemas are left out, because the mirror %s copies them", mirror)
		return nil
	}
	registry, err := o.Registry()
	if err != nil {
		return err
	}
	names, err := registry.Subjects(ctx)
	if err != nil {
		return err
	}
	level, err := readLevel(ctx, registry, "")
	if err != nil {
		return err
	}
	if level != "BACKWARD" { // a registry has that if nobody sets one
		m.Cluster.SchemaCompatibility = level
	}
	m.Schemas = section[Subject]{}
	listed := listVersions(ctx, registry)
	for name := range counted(o, "subject", slices.Sorted(slices.Values(names))) {
		s, err := readSubject(ctx, registry, name, level, listed[name])
		if err != nil {
			return fmt.Errorf("subject %s: %w", name, err)
		}
		m.Schemas = append(m.Schemas, s)
	}
	return nil
}

// listVersions reads the versions of all subjects at once. It returns none if the registry has no
// such list, or if the list goes on: a registry may cut it short without saying so.
func listVersions(ctx context.Context, registry *sr.Client) map[string][]sr.SubjectSchema {
	all, err := registry.AllSchemas(ctx)
	if err != nil {
		return nil
	}
	if rest, err := registry.AllSchemas(sr.WithParams(ctx, sr.Offset(len(all)), sr.Limit(1))); err != nil || len(rest) > 0 {
		return nil
	}
	bySubject := map[string][]sr.SubjectSchema{}
	for _, v := range all {
		bySubject[v.Subject] = append(bySubject[v.Subject], v)
	}
	return bySubject
}

// readSubject asks for the versions unless they are given.
func readSubject(ctx context.Context, registry *sr.Client, name, defaultLevel string, versions []sr.SubjectSchema) (s Subject, err error) {
	if s.Subject = name; versions == nil {
		if versions, err = registry.Schemas(ctx, name); err != nil {
			return s, err
		}
	}
	if s.Compatibility, err = readLevel(ctx, registry, name); err != nil {
		return s, err
	}
	slices.SortFunc(versions, func(a, b sr.SubjectSchema) int { return a.Version - b.Version })
	for i, v := range versions {
		schema := Schema{Version: int32(v.Version), Type: strings.ToLower(v.Type.String()), Schema: v.Schema.Schema}
		schema.Unchecked = breaksLevel(ctx, registry, cmp.Or(s.Compatibility, defaultLevel), v, versions[:i])
		s.lacksRules = s.lacksRules || v.SchemaMetadata != nil || v.SchemaRuleSet != nil
		for _, r := range v.References {
			schema.References = append(schema.References, Reference{r.Name, r.Subject, int32(r.Version)})
		}
		s.Versions = append(s.Versions, schema)
	}
	return s, nil
}

// breaksLevel tells whether the registry would now refuse a version after the earlier ones.
// A check that fails costs no export: apply names such a version.
func breaksLevel(ctx context.Context, registry *sr.Client, level string, v sr.SubjectSchema, earlier []sr.SubjectSchema) bool {
	if !strings.HasSuffix(level, "_TRANSITIVE") {
		earlier = earlier[max(0, len(earlier)-1):]
	}
	for _, e := range earlier {
		if result, err := registry.CheckCompatibility(ctx, v.Subject, e.Version, v.Schema); err != nil || !result.Is {
			return err == nil
		}
	}
	return false
}
