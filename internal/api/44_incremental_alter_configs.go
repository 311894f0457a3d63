package api

import (
	"cmp"
	"context"
	"log/slog"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// incrementalAlterConfigs answers IncrementalAlterConfigs, versions 0–1 (KIP-339). The
// broker's log level is set locally and lasts until the node stops (KIP-412). The
// controller handles all other resources.
//
// AlterConfigs on the topic, the group, or the cluster.
func (h *Handler) incrementalAlterConfigs(ctx context.Context, r *Request, req *kmsg.IncrementalAlterConfigsRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	resp.Resources = make([]kmsg.IncrementalAlterConfigsResponseResource, len(req.Resources))
	forward := *req
	forward.Resources = nil
	var places []int // response indexes of the forwarded resources
	brokers := h.newBrokerCheck(r)
	checking, cancel := context.WithTimeout(ctx, brokerCheckTimeout)
	defer cancel()
	for i := range req.Resources {
		resource := &req.Resources[i]
		err := cmp.Or(brokers.check(checking, resource), h.checkDeletedConfigs(r, resource))
		if int8(resource.ResourceType) == metadata.ResourceBrokerLogger {
			err = h.alterLogger(resource, req.ValidateOnly)
		} else if err == nil {
			forward.Resources = append(forward.Resources, *resource)
			places = append(places, i)
			continue
		}
		result := kmsg.NewIncrementalAlterConfigsResponseResource()
		result.ResourceType, result.ResourceName = resource.ResourceType, resource.ResourceName
		if err != nil {
			result.ErrorCode, result.ErrorMessage = r.errorCode(err), message(err)
		}
		resp.Resources[i] = result
	}
	if len(forward.Resources) > 0 {
		answer, err := decide(h.withSender(ctx, r), h, r, &forward, h.Controller.IncrementalAlterConfigs)
		if err != nil {
			return nil, err
		}
		for i, decided := range answer.Resources[:min(len(answer.Resources), len(places))] {
			resp.Resources[places[i]] = decided
		}
	}
	return resp, nil
}

// The operations of IncrementalAlterConfigs.
const (
	opSet    = kmsg.IncrementalAlterConfigOpSet
	opDelete = kmsg.IncrementalAlterConfigOpDelete
)

// rootLogger is the Kafka name of Ottla's only logger.
const rootLogger = "root"

// alterLogger sets the broker's log level if all operations are valid.
func (h *Handler) alterLogger(resource *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) error {
	id, err := strconv.ParseInt(resource.ResourceName, 10, 32)
	if err != nil {
		return protocol.Errorf(protocol.InvalidRequest, "Node id must be an integer, but it is: %s", resource.ResourceName)
	}
	if int32(id) != h.Static.NodeID {
		return protocol.Errorf(protocol.InvalidRequest, "Unexpected node id. Expected %d, but received %d", h.Static.NodeID, id)
	}
	level := h.LogLevel.Level()
	for _, c := range resource.Configs {
		if level, err = h.loggerLevel(c.Name, c.Op, c.Value); err != nil {
			return err
		}
	}
	if !validateOnly {
		h.LogLevel.Set(level)
	}
	return nil
}

// loggerLevel returns the log level that results from an operation.
func (h *Handler) loggerLevel(name string, op kmsg.IncrementalAlterConfigOp, value *string) (slog.Level, error) {
	switch {
	case op != opSet && op != opDelete:
		return 0, protocol.Errorf(protocol.InvalidRequest, "%s operation is not allowed for the BROKER_LOGGER resource", op)
	case name != rootLogger:
		return 0, protocol.Errorf(protocol.InvalidConfig, "Logger %s does not exist! Ottla's only logger is root.", name)
	case op == opDelete:
		return 0, protocol.Errorf(protocol.InvalidRequest, "The level of the root logger cannot be deleted. Set it: the node started with %s.", h.Static.LogLevel)
	}
	level, ok := parseLevel(value)
	if !ok {
		return 0, protocol.Errorf(protocol.InvalidConfig, "Cannot set the log level of %s to %s as it is not a supported log level. Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN", name, deref(value))
	}
	return level, nil
}

// parseLevel parses a Kafka log level. FATAL has no equivalent and maps to ERROR.
func parseLevel(name *string) (slog.Level, bool) {
	switch strings.ToUpper(deref(name)) {
	case "TRACE", "DEBUG":
		return slog.LevelDebug, true
	case "INFO":
		return slog.LevelInfo, true
	case "WARN":
		return slog.LevelWarn, true
	case "ERROR", "FATAL":
		return slog.LevelError, true
	}
	return 0, false
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
