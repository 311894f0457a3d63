package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/client"
)

// aclFlags describe ACLs to create, or select existing ones.
type aclFlags struct {
	names              [acl.User + 1][]string // by resource type
	cluster            bool
	operations, hosts  []string
	permission         string
	producer, consumer bool
	flags              *pflag.FlagSet
}

func (f *aclFlags) add(flags *pflag.FlagSet) {
	f.flags = flags
	flags.StringArrayVarP(&f.names[acl.Topic], "topic", "t", nil, "topic `name`, or prefix* (repeatable)")
	flags.StringArrayVarP(&f.names[acl.Group], "group", "g", nil, "group `id`, or prefix* (repeatable)")
	flags.StringArrayVar(&f.names[acl.TransactionalID], "transactional-id", nil, "transactional `id`, or prefix* (repeatable)")
	flags.StringArrayVar(&f.names[acl.DelegationToken], "token", nil, "`id` of a delegation token (repeatable)")
	flags.StringArrayVar(&f.names[acl.User], "tokens-of", nil, "`principal` whose delegation tokens are created or described (repeatable)")
	flags.BoolVar(&f.cluster, "cluster", false, "the cluster itself")
	flags.StringSliceVarP(&f.operations, "operation", "o", nil, "all, read, write, create, delete, alter, describe, describe-configs, alter-configs, cluster-action, …")
	flags.StringSliceVar(&f.hosts, "host", nil, "IP `addresses` or networks of clients (default: all)")
}

// checkEmpty refuses an empty value, as of a variable that is not set. It would stand for all.
func (f *aclFlags) checkEmpty() error {
	for name, values := range map[string]int{"host": len(f.hosts), "operation": len(f.operations), "permission": len(f.permission)} {
		if values == 0 && f.flags.Changed(name) {
			return usagef("--%s is empty. Give it a value, or leave it out", name)
		}
	}
	return nil
}

// resources returns a binding with type, name and pattern for each resource.
func (f *aclFlags) resources() (all []acl.Binding) {
	if f.cluster {
		f.names[acl.Cluster] = []string{acl.ClusterName}
	}
	for t, names := range f.names {
		for _, name := range names {
			b := acl.Binding{Type: acl.ResourceType(t), Name: name, Pattern: acl.Literal}
			if b.Type == acl.User && name != acl.Wildcard {
				b.Name = client.PrincipalOf(name)
			}
			if prefix, ok := strings.CutSuffix(b.Name, "*"); ok && prefix != "" {
				b.Name, b.Pattern = prefix, acl.Prefixed
			}
			all = append(all, b)
		}
	}
	return all
}

// operationsOn returns the operations of the flags for a type of resource.
func (f *aclFlags) operationsOn(t acl.ResourceType) (ops []acl.Operation, err error) {
	for _, name := range f.operations {
		op, err := kmsg.ParseACLOperation(name)
		if err != nil || op == acl.Any {
			return nil, usagef("--operation %s is not an operation", name)
		}
		ops = append(ops, op)
	}
	if f.producer && (t == acl.Topic || t == acl.TransactionalID) {
		ops = append(ops, acl.Write)
	}
	if f.consumer && (t == acl.Topic || t == acl.Group) {
		ops = append(ops, acl.Read)
	}
	return ops, nil
}

// bindings returns every combination of resource, operation, principal and host.
func (f *aclFlags) bindings(principals []string, permission acl.Permission) (all []acl.Binding, err error) {
	if err := f.checkEmpty(); err != nil {
		return nil, err
	}
	hosts := f.hosts
	if len(hosts) == 0 {
		hosts = []string{acl.Wildcard}
	}
	if slices.ContainsFunc(hosts, func(h string) bool { return !acl.ValidHost(h) }) {
		return nil, usagef("--host takes IP addresses, or networks such as 10.0.0.0/8. A host name would match no client")
	}
	for _, b := range f.resources() {
		ops, err := f.operationsOn(b.Type)
		if len(ops) == 0 {
			return nil, cmp.Or(err, usagef("no operation on %s: give --operation, --producer or --consumer", b.Name))
		}
		for _, principal := range principals {
			b.Principal, b.Permission = client.PrincipalOf(principal), permission
			for _, b.Operation = range ops {
				for _, b.Host = range hosts {
					all = append(all, b)
				}
			}
		}
	}
	if len(all) == 0 {
		return nil, usagef("name a resource: --topic, --group, --transactional-id or --cluster")
	}
	return all, nil
}

// find returns the ACLs that the flags select. A name without * is compared by the
// pattern type plain: Literal or Match.
func (f *aclFlags) find(ctx context.Context, cl *kgo.Client, principals []string, plain acl.PatternType) ([]acl.Binding, error) {
	ops, err := f.operationsOn(acl.Any)
	if err := cmp.Or(err, f.checkEmpty()); err != nil {
		return nil, err
	}
	permission, err := kmsg.ParseACLPermissionType(cmp.Or(f.permission, "any"))
	if err != nil {
		return nil, usagef("--permission is allow or deny")
	}
	resources := f.resources()
	all, err := client.ListACLs(ctx, cl)
	return slices.DeleteFunc(all, func(b acl.Binding) bool {
		return permission != acl.Any && permission != b.Permission ||
			excludes(principals, func(p string) bool { return client.PrincipalOf(p) == b.Principal }) ||
			excludes(f.hosts, func(h string) bool { return h == b.Host }) ||
			excludes(ops, func(op acl.Operation) bool { return op == b.Operation }) ||
			excludes(resources, func(r acl.Binding) bool {
				if r.Pattern == acl.Literal {
					r.Pattern = plain
				}
				return (&acl.Filter{Type: r.Type, Name: &r.Name, Pattern: r.Pattern, Operation: acl.Any, Permission: acl.Any}).Matches(&b)
			})
	}), err
}

// unmatched names the principals and resources of a deletion for which find has found nothing.
func (f *aclFlags) unmatched(principals []string, found []acl.Binding) (notes []string) {
	if len(found) == 0 {
		return []string{"no ACL matches exactly, so none is deleted. 'ottla acl list' also shows those that apply by a prefix or a wildcard"}
	}
	for _, name := range principals {
		if !slices.ContainsFunc(found, func(b acl.Binding) bool { return b.Principal == client.PrincipalOf(name) }) {
			notes = append(notes, "no ACL of "+client.PrincipalOf(name)+" matches exactly, so none of them is deleted")
		}
	}
	for _, r := range f.resources() {
		if !slices.ContainsFunc(found, func(b acl.Binding) bool { return b.Type == r.Type && b.Name == r.Name && b.Pattern == r.Pattern }) {
			notes = append(notes, fmt.Sprintf("no ACL for %s %s (%s) matches exactly, so none of them is deleted", r.Type, r.Name, r.Pattern))
		}
	}
	return notes
}

// excludes reports whether a flag has values and none of them matches.
func excludes[T any](values []T, matches func(T) bool) bool {
	return len(values) > 0 && !slices.ContainsFunc(values, matches)
}
