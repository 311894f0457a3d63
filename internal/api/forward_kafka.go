package api

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/interbroker"
	"ottla/internal/protocol"
)

// kafkaController returns the versions of the active controller if it runs Apache Kafka.
// Such a controller leaves some work to the broker that Ottla's does itself.
func (h *Handler) kafkaController() *interbroker.Versions {
	if h.Transport == nil {
		return nil
	}
	return h.Transport.KafkaVersions()
}

// errControllerVersion closes a connection, so that its client asks for the versions again.
var errControllerVersion = errors.New("the active controller does not serve this version of the request")

// forwardable lowers the version of a forwarded API to the highest that the controller serves.
// It returns -1 for an API that is newer than the controller.
func (h *Handler) forwardable(key, version int16) int16 {
	if kafka := h.kafkaController(); kafka != nil && slices.Contains(forwarded, kmsg.Key(key)) {
		if served, ok := kafka.APIs[key]; ok {
			return min(version, served.MaxVersion)
		} else if kmsg.Key(key) == kmsg.UnregisterController {
			return -1
		}
	}
	return version
}

// checkAlteredForKafka validates new values for a broker that cannot be asked. Kafka's controller would store any.
func (h *Handler) checkAlteredForKafka(resource *kmsg.IncrementalAlterConfigsRequestResource) error {
	if h.kafkaController() == nil {
		return nil
	}
	values := map[string]string{}
	for _, c := range resource.Configs {
		if (c.Op == opSet || c.Op == kmsg.IncrementalAlterConfigOpAppend) && c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	if err := h.Config().ValidateBroker(values, true); err != nil {
		return protocol.Errorf(protocol.InvalidRequest, "%v", err)
	}
	return nil
}
