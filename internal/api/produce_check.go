package api

import (
	"context"

	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/service"
)

// writerOf tells who writes by a Produce request. Only another broker may name a writer.
func (h *Handler) writerOf(r *Request, named []byte) (service.Writer, error) {
	if named != nil && h.fromBroker(r) {
		return service.ParseWriter(named)
	}
	w := service.Writer{Kind: service.Producer, User: r.caller(), Authorized: true}
	switch account, isUser := r.quotaClient(); {
	case !isUser:
		w.Kind = service.Internal
	case h.Authorizer != nil && h.fromBroker(r): // the dead letters of Apache Kafka
	default:
		w.Account = account
	}
	return w, nil
}

// check is service.WriteCheck.Check. A request waits for the schema registry only once.
func (c *produceCall) check(ctx context.Context, p *replica.Partition, batch record.Batch) error {
	if c.noRegistry != nil && (p.SchemaValidation().Enabled() || p.Delay().Target != "") {
		return c.noRegistry
	}
	err := c.h.Writes.Check(ctx, &c.writer, p, batch)
	if err != nil && code(err) == protocol.RequestTimedOut {
		c.noRegistry = err
	}
	return err
}
