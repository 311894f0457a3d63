package console

import (
	"context"
	"slices"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/client"
)

// Rights decide only what a page offers. The cluster checks each request, so in doubt a page offers more.

// Resource is what a right is about. The empty Name stands for at least one resource of the Type.
type Resource struct {
	Type acl.ResourceType
	Name string
	// Subject means that Name is a subject of the registry, which has the rights of its topic.
	Subject bool
}

// scope says how a request leads to a Resource.
type scope struct {
	words string
	Resource
	// named takes the name from the request.
	named bool
}

var (
	theCluster = scope{"the cluster", Resource{Type: acl.Cluster, Name: acl.ClusterName}, false}
	theTopic   = scope{"this topic", Resource{Type: acl.Topic}, true}
	theGroup   = scope{"this group", Resource{Type: acl.Group}, true}
	theTxn     = scope{"this transactional id", Resource{Type: acl.TransactionalID}, true}
	theSubject = scope{"the topic of this subject", Resource{Type: acl.Topic, Subject: true}, true}
	anyTopic   = scope{"a topic", Resource{Type: acl.Topic}, false}
	anyGroup   = scope{"a group", Resource{Type: acl.Group}, false}
	anyTxn     = scope{"a transactional id", Resource{Type: acl.TransactionalID}, false}
)

type right struct {
	operation acl.Operation
	on        scope
}

// need lists rights of which one is enough. Everybody meets the empty need.
type need []right

var (
	describeCluster    = need{{acl.Describe, theCluster}}
	alterCluster       = need{{acl.Alter, theCluster}}
	readClusterConfigs = need{{acl.DescribeConfigs, theCluster}}
	configureCluster   = need{{acl.AlterConfigs, theCluster}}
	readTopic          = need{{acl.Read, theTopic}}
	readTopicConfigs   = need{{acl.DescribeConfigs, theTopic}}
	configureTopic     = need{{acl.AlterConfigs, theTopic}}
	manageSubject      = need{{acl.AlterConfigs, theSubject}}
	useTransactions    = need{{acl.Write, anyTxn}}
)

func (n need) named() bool { return slices.ContainsFunc(n, func(r right) bool { return r.on.named }) }

func (n need) String() string {
	var parts []string
	for _, r := range n {
		parts = append(parts, r.operation.String()+" on "+r.on.words)
	}
	return strings.Join(parts, " or ")
}

// may is false only if the user is known to have none of the rights.
func (v *visit) may(n need) bool {
	return n == nil || slices.ContainsFunc(n, func(r right) bool {
		resource := r.on.Resource
		if r.on.named {
			resource.Name = v.name
		}
		if v.Node != nil {
			return v.Node.May(v.user, r.operation, resource)
		}
		return v.operationsOn(resource)&(1<<r.operation) != 0
	})
}

// operationsOn asks the cluster once in a visit. The registry of a console that runs alone may have any rules.
func (v *visit) operationsOn(r Resource) acl.Operations {
	if r.Subject {
		return client.AnyOperation
	}
	if known, ok := v.operations[r]; ok {
		return known
	}
	ctx, cancel := context.WithTimeout(v.ctx, client.DetailTimeout)
	defer cancel()
	cl, err := v.cluster.Connect(ctx)
	if err != nil {
		return client.AnyOperation
	}
	defer cl.Close()
	if r.Name != "" && r.Type != acl.Cluster {
		v.operations[r] = client.PossibleOperations(ctx, cl, r.Type, r.Name)
		return v.operations[r]
	}
	general := client.GeneralOperations(ctx, cl)
	for _, s := range []scope{theCluster, anyTopic, anyGroup, anyTxn} {
		v.operations[s.Resource] = general(s.Type)
	}
	return v.operations[r]
}

// sayMissing stands in for what the user has asked for, and may not see.
func (v *visit) sayMissing(what string, n need) {
	v.add("", nil, block{Text: what + " needs the right " + n.String() + "."}).Links = []link{rightsLink}
}
