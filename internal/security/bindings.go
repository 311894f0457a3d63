package security

import (
	"iter"
	"slices"

	"ottla/internal/acl"
	"ottla/internal/metadata"
)

// Binding returns the ACL of a metadata record.
func Binding(r *metadata.AccessControlEntryRecord) acl.Binding {
	return acl.Binding{
		Type: acl.ResourceType(r.ResourceType), Name: r.ResourceName, Pattern: acl.PatternType(r.PatternType),
		Principal: r.Principal, Host: r.Host, Operation: acl.Operation(r.Operation), Permission: acl.Permission(r.PermissionType),
	}
}

// Bindings returns the ACLs of some records.
func Bindings(records iter.Seq[*metadata.AccessControlEntryRecord]) (all []acl.Binding) {
	for r := range records {
		all = append(all, Binding(r))
	}
	return all
}

// Candidates returns the ACLs that some filters may match, each once. It leaves out those of the
// other principals if each filter names one.
func Candidates(img *metadata.Image, filters ...acl.Filter) iter.Seq[*metadata.AccessControlEntryRecord] {
	var principals []string
	for _, f := range filters {
		if f.Principal == nil {
			return img.ACLs()
		}
		principals = append(principals, *f.Principal)
	}
	slices.Sort(principals)
	principals = slices.Compact(principals)
	return func(yield func(*metadata.AccessControlEntryRecord) bool) {
		for _, principal := range principals {
			for record := range img.ACLsOf(principal) {
				if !yield(record) {
					return
				}
			}
		}
	}
}
