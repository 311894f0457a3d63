package manifest

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/client"
)

// sectionType has the functions for one part of a manifest.
type sectionType struct {
	name    string
	listed  func(*Manifest) bool
	compare func(*Plan, context.Context) error
	export  func(*Manifest, context.Context, Options) error
}

// sections are the parts of a manifest, in the order of their changes within a phase.
var sections = []sectionType{
	{"topics", func(m *Manifest) bool { return m.Topics != nil }, (*Plan).compareTopics, (*Manifest).exportTopics},
	{"cluster configs", func(m *Manifest) bool { return m.Cluster.Configs != nil }, (*Plan).compareCluster, (*Manifest).exportCluster},
	{"policies", func(m *Manifest) bool { return m.Policies != nil }, (*Plan).comparePolicies, (*Manifest).exportPolicies},
	{"schemas", func(m *Manifest) bool { return m.Schemas != nil || m.Cluster.SchemaCompatibility != "" }, (*Plan).compareSchemas, (*Manifest).exportSchemas},
	{"quotas", func(m *Manifest) bool { return m.Quotas != nil }, (*Plan).compareQuotas, (*Manifest).exportQuotas},
	{"users", func(m *Manifest) bool { return m.Users != nil }, (*Plan).compareUsers, (*Manifest).exportUsers},
	{"ACLs", func(m *Manifest) bool { return m.ACLs != nil }, (*Plan).compareACLs, (*Manifest).exportACLs},
	{"mirrors", func(m *Manifest) bool { return m.Mirrors != nil }, (*Plan).compareMirrors, (*Manifest).exportMirrors},
}

// Export returns the state of a cluster. A section that cannot be read is left out as a whole,
// so that pruning by the result deletes nothing of it. That is a failure, unless the cluster
// has no authorizer or no registry.
func Export(ctx context.Context, o Options) (m *Manifest, failures []client.Failure) {
	m = new(Manifest)
	for _, s := range sections {
		more := *m
		err := s.export(&more, ctx, o)
		if err == nil {
			m = &more
		} else if !errors.Is(err, client.ErrNoRegistry) && !hasCode(err, kerr.SecurityDisabled) {
			failures = append(failures, client.Failure{Item: "the " + s.name + " are left out", Problem: client.NewProblem(err, "")})
		}
	}
	return m, failures
}

func hasCode(err error, want *kerr.Error) bool {
	got, ok := errors.AsType[*kerr.Error](err)
	return ok && got.Code == want.Code
}
