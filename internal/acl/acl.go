// Package acl decides who may do what. It has the rules of Kafka's
// StandardAuthorizer (KIP-801) and does no I/O.
//
// Start reading at Binding, which is one ACL, then Authorizer (authorizer.go).
// Package api knows which rights each request needs.
package acl

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The enumerations of an ACL. Their numbers are the same on the wire and in the
// metadata log.
type (
	// Operation is what a principal does with a resource.
	Operation = kmsg.ACLOperation
	// ResourceType is the kind of a resource.
	ResourceType = kmsg.ACLResourceType
	// PatternType says how the name of a Binding matches resources (KIP-290).
	PatternType = kmsg.ACLResourcePatternType
	// Permission is Allow or Deny.
	Permission = kmsg.ACLPermissionType
)

// The operations.
const (
	All Operation = iota + 2
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// The resource types.
const (
	Topic ResourceType = iota + 2
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// The pattern types. Match is only for filters.
const (
	Match PatternType = iota + 2
	Literal
	Prefixed
)

// The permissions.
const (
	Deny Permission = iota + 2
	Allow
)

const (
	// Any matches every value of an enumeration in a Filter.
	Any = 1
	// ClusterName is the name of the only resource of type Cluster.
	ClusterName = "kafka-cluster"
	// Wildcard is the literal name of all resources, and the host of all hosts.
	Wildcard = "*"
	// Everyone is the principal of a Binding that applies to all principals.
	Everyone = "User:*"
	// Internal is the super user of a node's own clients. No login can produce it,
	// because all logins have the type User.
	Internal = "Node:ottla"
)

// Binding is one ACL. Bindings can be compared with ==.
type Binding struct {
	Type    ResourceType
	Name    string
	Pattern PatternType
	// Principal is type:name, or Everyone.
	Principal string
	// Host is an IP address, a network in CIDR notation, or Wildcard. Other text matches no client.
	Host       string
	Operation  Operation
	Permission Permission
}

// String returns the binding for the audit log.
func (b Binding) String() string {
	return fmt.Sprintf("%s %s from %s to %s %s:%s:%s", b.Permission, b.Principal, b.Host, b.Operation, b.Type, b.Pattern, b.Name)
}

// maxText is the most bytes of a name, a principal or a host: the longest string
// of the older versions of DescribeAcls.
const maxText = 1<<15 - 1

// Check returns why the binding cannot be created.
func (b Binding) Check() error {
	switch {
	case b.Type < Topic || b.Type > User:
		return fmt.Errorf("invalid resource type %s", b.Type)
	case b.Pattern != Literal && b.Pattern != Prefixed:
		return fmt.Errorf("invalid pattern type %s", b.Pattern)
	case b.Operation < All || b.Operation > TwoPhaseCommit:
		return fmt.Errorf("invalid operation %s", b.Operation)
	case b.Permission != Allow && b.Permission != Deny:
		return fmt.Errorf("invalid permission type %s", b.Permission)
	case b.Type == Cluster && b.Name != ClusterName:
		return errors.New("the only valid name for the CLUSTER resource is " + ClusterName)
	case b.Name == "":
		return errors.New("the resource name is empty")
	case max(len(b.Name), len(b.Principal), len(b.Host)) > maxText:
		return fmt.Errorf("name, principal and host may have %d bytes each", maxText)
	case !strings.Contains(b.Principal, ":"):
		return errors.New("a principal is a type, a colon and a name, such as User:alice")
	}
	return nil
}

// Covers reports whether the pattern of the binding matches a resource name.
func (b Binding) Covers(name string) bool {
	if b.Pattern == Prefixed {
		return strings.HasPrefix(name, b.Name)
	}
	return b.Name == name || b.Name == Wildcard
}

// Prefix returns the text with which the names of its resources begin. Unless wide is set, that is the only name.
func (b Binding) Prefix() (text string, wide bool) {
	if b.Pattern == Literal && b.Name == Wildcard {
		return "", true
	}
	return b.Name, b.Pattern == Prefixed
}

// Filter selects bindings for DescribeAcls and DeleteAcls. Nil and Any select
// all values. The pattern type Match selects the bindings that apply to the
// resource Name.
type Filter struct {
	Type       ResourceType
	Name       *string
	Pattern    PatternType
	Principal  *string
	Host       *string
	Operation  Operation
	Permission Permission
}

// Check returns an error if an enumeration of the filter has an unknown value.
func (f *Filter) Check() error {
	if f.Type < Any || f.Type > User || f.Pattern < Any || f.Pattern > Prefixed ||
		f.Operation < Any || f.Operation > TwoPhaseCommit || f.Permission < Any || f.Permission > Allow {
		return errors.New("the filter has an unknown resource type, pattern type, operation or permission type")
	}
	return nil
}

// Matches reports whether the filter selects a binding.
func (f *Filter) Matches(b *Binding) bool {
	if !selects(f.Type, b.Type) || !selects(f.Operation, b.Operation) || !selects(f.Permission, b.Permission) ||
		!selectsText(f.Principal, b.Principal) || !selectsText(f.Host, b.Host) {
		return false
	}
	if f.Pattern == Match {
		return f.Name == nil || b.Covers(*f.Name)
	}
	return selects(f.Pattern, b.Pattern) && selectsText(f.Name, b.Name)
}

func selects[T ~int8](filter, value T) bool { return filter == Any || filter == value }

func selectsText(filter *string, value string) bool { return filter == nil || *filter == value }

// Operations is a set of operations: bit n stands for operation n (KIP-430).
type Operations = int32

// Supported returns the operations that responses report for a topic, a group
// or the cluster.
func Supported(t ResourceType) Operations {
	const common = 1<<Describe | 1<<DescribeConfigs | 1<<AlterConfigs
	switch t {
	case Topic:
		return common | 1<<Read | 1<<Write | 1<<Create | 1<<Delete | 1<<Alter
	case Group:
		return common | 1<<Read | 1<<Delete
	case Cluster:
		return common | 1<<Create | 1<<Alter | 1<<ClusterAction | 1<<IdempotentWrite
	}
	return 0
}

// operations returns what the binding allows or denies. An allowed operation may
// imply another one. A denied one never does.
func (b Binding) operations() Operations {
	own := Operations(1) << uint8(b.Operation)
	switch op := b.Operation; {
	case op == All:
		return -1
	case b.Permission != Allow:
		return own
	case op == Read, op == Write, op == Delete, op == Alter:
		return own | 1<<Describe
	case op == AlterConfigs:
		return own | 1<<DescribeConfigs
	}
	return own
}
