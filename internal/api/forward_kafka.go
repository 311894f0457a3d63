package api

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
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
func (h *Handler) forwardable(key, version int16) int16 {
	if kafka := h.kafkaController(); kafka != nil && slices.Contains(forwarded, kmsg.Key(key)) {
		if served, ok := kafka.APIs[key]; ok {
			return min(version, served.MaxVersion)
		}
	}
	return version
}

// checkAlteredForKafka validates new values of broker configs. Kafka's controller would store any.
func (h *Handler) checkAlteredForKafka(resource *kmsg.IncrementalAlterConfigsRequestResource) error {
	if resource.ResourceType != kmsg.ConfigResourceTypeBroker || h.kafkaController() == nil {
		return nil
	}
	values := map[string]string{}
	for _, c := range resource.Configs {
		if (c.Op == opSet || c.Op == kmsg.IncrementalAlterConfigOpAppend) && c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	return h.checkBrokerConfigs(resource.ResourceName, values)
}

// checkReplacedForKafka does the same for an AlterConfigs, which is refused as a whole.
func (h *Handler) checkReplacedForKafka(r *Request, req kmsg.Request) error {
	replace, ok := req.(*kmsg.AlterConfigsRequest)
	if !ok || h.kafkaController() == nil || !h.probes(r, acl.AlterConfigs, acl.Cluster, acl.ClusterName) {
		return nil
	}
	for _, resource := range replace.Resources {
		if resource.ResourceType != kmsg.ConfigResourceTypeBroker {
			continue
		}
		values := map[string]string{}
		for _, c := range resource.Configs {
			values[c.Name] = deref(c.Value)
		}
		if err := h.checkBrokerConfigs(resource.ResourceName, values); err != nil {
			return err
		}
	}
	return nil
}

func (h *Handler) checkBrokerConfigs(broker string, values map[string]string) error {
	if err := h.Config().ValidateBroker(values, broker != ""); err != nil {
		return protocol.Errorf(protocol.InvalidRequest, "%v", err)
	}
	return nil
}
