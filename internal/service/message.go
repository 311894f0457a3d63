package service

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/protocol"
	"ottla/internal/recordschema"
)

// Kind numbers a request whose messages come from schema/gen. Nodes of different releases
// exchange it, so a number is never used again. On the wire it is a protocol.ServiceRequest:
//
//	request:  kind int16, version int16, message
//	response: message, in the version of the request
type Kind int16

func (k Kind) route() Route { return Route{Key: protocol.ServiceRequest, kind: k} }

// ControllerRoute is the route of a request to a controller. Its body begins with Prefix.
// Apache Kafka closes the connection, so the sender must know that the controller serves it.
func (k Kind) ControllerRoute() Route {
	return Route{Key: protocol.ServiceRequest, kind: k, ToController: true}
}

// Prefix returns the beginning of a request's body.
func (k Kind) Prefix() []byte { return kbin.AppendInt16(nil, int16(k)) }

func cutKind(body []byte) (Kind, []byte) {
	r := kbin.Reader{Src: body}
	kind := Kind(r.Int16())
	return kind, r.Src
}

// Serve registers the handler of a kind of request.
func Serve[Q any, P interface {
	*Q
	recordschema.Value
}](r *Router, kind Kind, handle func(context.Context, P) (recordschema.Value, error)) {
	r.Handle(kind.route(), func(ctx context.Context, body []byte) ([]byte, error) {
		request, header := P(new(Q)), kbin.Reader{Src: body}
		if err := recordschema.ParseVersioned(body, request); err != nil {
			return nil, protocol.Errorf(protocol.InvalidRequest, "node %d cannot read the request %d: give all nodes the same release: %v", r.NodeID, kind, err)
		}
		response, err := handle(ctx, request)
		if err != nil {
			return nil, err
		}
		return response.AppendTo(nil, header.Int16()), nil
	})
}

// Call is a request to the leader of a partition.
type Call struct {
	Topic     string
	Partition int32
	Kind      Kind
	Version   int16
	// Response is filled in.
	Request, Response recordschema.Value
}

// Call is AskLeader for a request that Serve answers.
func (r *Router) Call(ctx context.Context, c Call) error {
	leader, err := leaderOf(r.Image().TopicByName(c.Topic), c.Partition)
	if err != nil {
		return err
	}
	return r.CallBroker(ctx, leader, c)
}

// CallBroker is Call for a given broker. It ignores the partition.
func (r *Router) CallBroker(ctx context.Context, broker int32, c Call) error {
	answer, err := r.Ask(ctx, broker, c.Kind.route(), recordschema.AppendVersioned(c.Kind.Prefix(), c.Request, c.Version))
	if err != nil {
		return err
	}
	return c.Response.Parse(answer, c.Version)
}

// JSON is a message that is too rare and too nested for a schema of its own. New fields must be optional.
type JSON[T any] struct{ Value T }

// AppendTo implements recordschema.Value.
func (j *JSON[T]) AppendTo(dst []byte, _ int16) []byte {
	text, _ := json.Marshal(&j.Value) // the receiver refuses an empty text
	return append(dst, text...)
}

// Parse implements recordschema.Value.
func (j *JSON[T]) Parse(src []byte, _ int16) error { return json.Unmarshal(src, &j.Value) }
