package api

import (
	"context"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meter"
	"ottla/internal/protocol"
)

// Refuse answers a request with an error, without handling it. It returns the
// reason as its error if the request is not one of Kafka's or cannot be decoded.
func Refuse(r *Request, reason error) (Reply, error) {
	req, err := protocol.Decode(r.Header.Key, r.Header.Version, r.Body)
	if err != nil {
		return Reply{}, reason
	}
	r.noteCause(reason)
	return respond(r, refusal(r.Meter, req, reason)), r.Meter.Err()
}

// refusal returns the response that refuses a whole request. It is incomplete if
// the meter fails.
//
// Kafka's responses repeat the structure of their requests, and kmsg gives equal
// fields equal names. So one function builds them for all APIs:
//
//  1. A structure with an error code gets the code.
//  2. A structure without one gets an item for each item of the request. The item
//     has the same name or id, and is refused in the same way.
//
// The switch has the APIs that differ.
func refusal(m *meter.Meter, req kmsg.Request, reason error) kmsg.Response {
	resp := req.ResponseKind()
	from, to := fieldsOf(req), fieldsOf(resp)
	refuseItem(m, to, from, reason)
	list := func(asked reflect.Value, answered string) { refuseAll(m, to.FieldByName(answered), asked, reason) }
	switch req := req.(type) {
	case *kmsg.CreateACLsRequest:
		list(reflect.ValueOf(req.Creations), "Results")
	case *kmsg.DeleteACLsRequest:
		list(reflect.ValueOf(req.Filters), "Results")
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		list(reflect.ValueOf(alteredUsers(req)), "Results")
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		list(reflect.ValueOf(req.Users), "Results")
	case *kmsg.FindCoordinatorRequest:
		list(reflect.ValueOf(req.CoordinatorKeys), "Coordinators")
	case *kmsg.AlterReplicaLogDirsRequest:
		for _, dir := range req.Dirs {
			list(reflect.ValueOf(dir.Topics), "Topics")
		}
	case *kmsg.ElectLeadersRequest, *kmsg.AddPartitionsToTxnRequest, *kmsg.AlterPartitionAssignmentsRequest:
		list(from.FieldByName("Topics"), "Topics")
	case *kmsg.FetchRequest:
		if req.Version < 13 {
			list(reflect.ValueOf(req.Topics), "Topics")
		}
	case *kmsg.OffsetFetchRequest:
		if req.Version < 2 {
			list(reflect.ValueOf(req.Topics), "Topics")
		}
	case *kmsg.InitProducerIDRequest:
		resp.(*kmsg.InitProducerIDResponse).ProducerEpoch = -1
	}
	return resp
}

// decided returns the response of decide, or refuses the request with its error.
func decided[R kmsg.Request](ctx context.Context, r *Request, req R, decide func(context.Context, R) (kmsg.Response, error)) kmsg.Response {
	resp, err := decide(ctx, req)
	if err != nil {
		r.noteCause(err)
		return refusal(r.Meter, req, err)
	}
	return resp
}

// alteredUsers returns the users of a request, sorted and each once.
func alteredUsers(req *kmsg.AlterUserSCRAMCredentialsRequest) []string {
	var users []string
	for _, d := range req.Deletions {
		users = append(users, d.Name)
	}
	for _, u := range req.Upsertions {
		users = append(users, u.Name)
	}
	slices.Sort(users)
	return slices.Compact(users)
}

// refuseItem fills a structure of a response with the refusal of a part of a
// request.
func refuseItem(m *meter.Meter, to, from reflect.Value, reason error) {
	coded := to.FieldByName("ErrorCode").IsValid()
	for field, value := range to.Fields() {
		switch field.Name {
		case "ErrorCode":
			value.SetInt(int64(code(reason)))
		case "ErrorMessage":
			value.Set(reflect.ValueOf(message(reason)))
		case "Offset", "StartOffset", "LowWatermark", "NodeID", "Port":
			value.SetInt(-1)
		case "Metadata":
			value.Set(reflect.ValueOf(new(string)))
		case "Entity": // the name of a quota is a list
			refuseAll(m, value, from.FieldByName(field.Name), reason)
		default:
			if !coded && value.Kind() == reflect.Slice && from.Kind() == reflect.Struct {
				refuseAll(m, value, from.FieldByName(field.Name), reason)
			}
		}
	}
}

// refuseAll appends a refusal of each asked item to a list of a response.
func refuseAll(m *meter.Meter, list, asked reflect.Value, reason error) {
	for i := 0; asked.IsValid() && i < asked.Len(); i++ {
		refusedItems{{asked.Index(i), reason}}.appendTo(m, list)
	}
}

// refusedItem is an item of a request and why it is refused.
type refusedItem struct {
	item   reflect.Value
	reason error
}

type refusedItems []refusedItem

// appendTo adds an answer for each refused item to a list in the response. It stops when the request has used up its meter.
func (items refusedItems) appendTo(m *meter.Meter, list reflect.Value) {
	for _, refused := range items {
		// The list grows by doubling, and the message is encoded for each item.
		if m.Charge(2*int(list.Type().Elem().Size())+2*meter.Lookup) != nil {
			return
		}
		n := list.Len()
		list.Grow(1)
		list.SetLen(n + 1)
		to := list.Index(n)
		to.SetZero()
		to.Addr().Interface().(interface{ Default() }).Default()
		identify(to, refused.item)
		refuseItem(m, to, refused.item, refused.reason)
	}
}

// identify copies the name or id of an item of a request to its answer. The item
// is a structure, a name, or the number of a partition.
func identify(to, item reflect.Value) {
	for field, value := range to.Fields() {
		switch field.Name {
		case "Topic", "TopicID", "Partition", "Group", "GroupID", "TransactionalID", "ProducerID",
			"ResourceType", "ResourceName", "Key", "User", "Type", "Name":
		default:
			continue
		}
		from := item
		if item.Kind() == reflect.Struct {
			from = item.FieldByName(field.Name)
		}
		switch {
		case !from.IsValid():
		case from.Type() == field.Type:
			value.Set(from)
		case from.Kind() == reflect.String && field.Type == reflect.TypeFor[*string]():
			value.Set(reflect.ValueOf(new(from.String())))
		}
	}
}

// sift removes the items that judge refuses from a list, and returns them. A list
// that becomes empty does not become null, which often means "all".
func sift(m *meter.Meter, list reflect.Value, judge func(item reflect.Value) error) (refused refusedItems) {
	kept := 0
	for i := range list.Len() {
		item := list.Index(i)
		reason := judge(item)
		if reason == nil {
			list.Index(kept).Set(item)
			kept++
			continue
		}
		if m.Charge(int(item.Type().Size())+2*meter.Size[refusedItem]()) != nil {
			kept = 0 // the request fails, so nothing of it is done
			break
		}
		refused = append(refused, refusedItem{reflect.ValueOf(item.Interface()), reason})
	}
	list.SetLen(kept)
	return refused
}

// fieldsOf returns the structure of a request or a response.
func fieldsOf(message any) reflect.Value { return reflect.ValueOf(message).Elem() }

// textOf returns a field of type string or *string, or the item if it is a string.
// A missing or null field is empty.
func textOf(item reflect.Value, field string) string {
	if item.Kind() == reflect.Struct {
		item = reflect.Indirect(item.FieldByName(field))
	}
	if !item.IsValid() {
		return ""
	}
	return item.String()
}

// groupOf returns the group id of an item. kmsg has two names for it.
func groupOf(item reflect.Value) string {
	if id := textOf(item, "Group"); id != "" {
		return id
	}
	return textOf(item, "GroupID")
}
