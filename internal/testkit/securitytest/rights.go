package securitytest

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// Names are the resources that Request names, by type. The topic must exist.
var Names = [...]string{acl.Topic: "topic", acl.Group: "group", acl.Cluster: acl.ClusterName, acl.TransactionalID: "txn", acl.User: "User:owner"}

// Right is an operation on one of Names.
type Right struct {
	Type      acl.ResourceType
	Operation acl.Operation
}

// Denial returns the error code of a request without the right.
func (r Right) Denial() protocol.Code { return denials[r.Type] }

var denials = []protocol.Code{acl.Topic: 29, acl.Group: 30, acl.Cluster: 31, acl.TransactionalID: 53, acl.User: 65}

// ACL returns the creation that allows the right to a principal.
func (r Right) ACL(principal string) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: r.Type, ResourceName: Names[r.Type], ResourcePatternType: acl.Literal,
		Principal: principal, Host: acl.Wildcard, Operation: r.Operation, PermissionType: acl.Allow,
	}
}

// Requirements lists the API keys that need each right. It is written from Kafka's
// documentation, not derived from api.Table.
var Requirements = []struct {
	Right
	Keys []int16
}{
	{Right{acl.Topic, acl.Read}, []int16{1, 8, 28, 47, 61, 78, 79, 91, 92}},
	{Right{acl.Topic, acl.Write}, []int16{0, 24}},
	{Right{acl.Topic, acl.Create}, []int16{19}},
	{Right{acl.Topic, acl.Delete}, []int16{20, 21}},
	{Right{acl.Topic, acl.Alter}, []int16{37}},
	{Right{acl.Topic, acl.Describe}, []int16{2, 3, 9, 23, 68, 75, 76, 88, 90}},
	{Right{acl.Topic, acl.DescribeConfigs}, []int16{32}},
	{Right{acl.Topic, acl.AlterConfigs}, []int16{33, 44}},
	{Right{acl.Group, acl.Read}, []int16{8, 11, 12, 13, 14, 25, 28, 68, 76, 78, 79, 88, 91, 93}},
	{Right{acl.Group, acl.Delete}, []int16{42, 47, 92}},
	{Right{acl.Group, acl.Describe}, []int16{9, 10, 15, 69, 77, 89, 90}},
	{Right{acl.TransactionalID, acl.Write}, []int16{0, 22, 24, 25, 26, 28}},
	{Right{acl.TransactionalID, acl.Describe}, []int16{65}},
	{Right{acl.User, acl.CreateTokens}, []int16{38}},
	{Right{acl.Cluster, acl.Describe}, []int16{29, 35, 46, 50, 55}},
	{Right{acl.Cluster, acl.Alter}, []int16{30, 31, 34, 43, 45, 51, 57, 64, 80, 81, 94}},
	{Right{acl.Cluster, acl.DescribeConfigs}, []int16{48, 74}},
	{Right{acl.Cluster, acl.AlterConfigs}, []int16{49}},
	{Right{acl.Cluster, acl.ClusterAction}, []int16{27, 52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82, 83, 84, 85, 86, 87}},
}

// Required returns all rights that the Request of an API needs. known is false for
// an API that this file has not classified.
func Required(key, version int16) (rights []Right, known bool) {
	switch {
	case key == 24 && version >= 4:
		return []Right{{acl.Cluster, acl.ClusterAction}}, true
	case key == 38 && version < 3, slices.Contains([]int16{16, 17, 18, 36, 39, 40, 41, 60, 66, 71, 72}, key):
		return nil, true
	}
	for _, r := range Requirements {
		if slices.Contains(r.Keys, key) {
			rights = append(rights, r.Right)
		}
	}
	return rights, rights != nil
}

// Request returns a request with one item in each list. It names the Names and
// partition 0. If it is allowed it does not wait, and it leaves the topic in place.
func Request(key, version int16, topicID [16]byte) kmsg.Request {
	req := kmsg.RequestForKey(key)
	fill(reflect.ValueOf(req).Elem(), "", topicID)
	req.SetVersion(version)
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		b := record.NewBuilder(record.BuilderOptions{Producer: &record.ProducerInfo{ID: 1}, Transactional: true})
		b.Append(1, nil, []byte("v"))
		req.Acks, req.Topics[0].Partitions[0].Records = 1, must(b.Build())
	case *kmsg.MetadataRequest:
		if version < 13 {
			req.Topics[0].TopicID = [16]byte{}
		}
	case *kmsg.DeleteTopicsRequest:
		req.Topics[0].Topic = nil
	case *kmsg.ShareGroupHeartbeatRequest:
		req.MemberEpoch = 1 // no member joins
	case *kmsg.ShareFetchRequest:
		req.Topics[0].Partitions[0].AcknowledgementBatches, req.MaxRecords, req.BatchSize = nil, 1, 1
	case *kmsg.ShareAcknowledgeRequest:
		req.ShareSessionEpoch = 1 // after a ShareFetch
	}
	return req
}

// values are the fields that fill sets, by name. Other text is "x".
var values = map[string]any{
	"Topic": "topic", "TopicNames": "topic", "SubscribedTopicNames": "topic", "SourceTopics": "topic", "ResourceName": "topic",
	"Group": "group", "Groups": "group", "GroupID": "group", "GroupIDs": "group", "CoordinatorKey": "group", "CoordinatorKeys": "group",
	"TransactionID": "txn", "TransactionalID": "txn", "TransactionalIDs": "txn", "MemberID": "AAAAAAAAAAAAAAAAAAAAAw",
	"OwnerPrincipalType": "User", "OwnerPrincipalName": "owner", "PrincipalType": "User", "Principal": "User:x",
	"ResourceType": 2, "ResourcePatternType": 3, "Operation": 3, "PermissionType": 3, "AcknowledgeTypes": 1,
	"TimeoutMillis": 0, "BrokerID": 77, "VoterID": 77, "ControllerID": 77, "ReplicaID": -1, "Value": "1",
}

func fill(v reflect.Value, name string, topicID [16]byte) {
	if name == "UnknownTags" || strings.HasPrefix(name, "Forgotten") || strings.HasPrefix(name, "Repartition") || name == "StateChangelogTopics" {
		return
	}
	value := reflect.ValueOf(values[name])
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		v.Addr().Interface().(interface{ Default() }).Default()
		for field, part := range v.Fields() {
			fill(part, field.Name, topicID)
		}
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), name, topicID)
	case kind == reflect.Pointer && (value.IsValid() || name == "Topology"):
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), name, topicID)
	case name == "TopicID":
		v.Set(reflect.ValueOf(topicID))
	case value.IsValid() && value.CanConvert(v.Type()):
		v.Set(value.Convert(v.Type()))
	case kind == reflect.String:
		v.SetString("x")
	}
}

// Denials returns the authorization errors of a response, sorted, each with its
// place: "Topics.Partitions.ErrorCode=29".
func Denials(resp kmsg.Response) (found []string) {
	var walk func(v reflect.Value, path string)
	walk = func(v reflect.Value, path string) {
		switch {
		case v.Kind() == reflect.Struct:
			for field, part := range v.Fields() {
				walk(part, path+"."+field.Name)
			}
		case v.Kind() == reflect.Slice:
			for i := range v.Len() {
				walk(v.Index(i), path)
			}
		case strings.HasSuffix(path, "ErrorCode") && v.Int() != 0 && slices.Contains(denials, protocol.Code(v.Int())):
			found = append(found, fmt.Sprintf("%s=%d", path[1:], v.Int()))
		}
	}
	walk(reflect.ValueOf(resp).Elem(), "")
	slices.Sort(found)
	return found
}
