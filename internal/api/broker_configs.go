package api

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// brokerCheckTimeout limits how long one request waits for the checks of other brokers.
const brokerCheckTimeout = 3 * time.Second

// brokerCheck checks the changes of broker configs in one request before they go to the controller.
// Only a broker knows its own file, folders and key stores. Kafka's controller checks nothing.
type brokerCheck struct {
	*Handler
	request *Request
	// seen bounds the work. The controller refuses a resource that a request repeats.
	seen map[string]error
}

func (h *Handler) newBrokerCheck(r *Request) brokerCheck {
	return brokerCheck{h, r, map[string]error{}}
}

func (c brokerCheck) check(ctx context.Context, resource *kmsg.IncrementalAlterConfigsRequestResource) error {
	if resource.ResourceType != kmsg.ConfigResourceTypeBroker {
		return nil
	}
	name := resource.ResourceName
	if err, repeated := c.seen[name]; repeated {
		return err
	}
	var err error
	if name == "" || name == strconv.Itoa(int(c.Static.NodeID)) {
		err = c.checkOwn(resource)
	} else {
		err = c.checkOther(ctx, resource)
	}
	c.seen[name] = err
	return err
}

func (c brokerCheck) checkOwn(resource *kmsg.IncrementalAlterConfigsRequestResource) error {
	img, perBroker := c.Controller.Image(), resource.ResourceName != ""
	configs, ok := controller.Altered(img, resource)
	if !ok {
		return nil
	}
	stored := c.dynamic(img)
	now, _ := c.Static.With(stored.PerNode, stored.ClusterWide)
	if err := now.ValidateBroker(configs, perBroker); err != nil {
		return protocol.Errorf(protocol.InvalidRequest, "%v", err)
	}
	if c.CheckSecurity == nil || !perBroker || !slices.ContainsFunc(resource.Configs, concernsSecurity) {
		return nil
	}
	next, _ := c.Static.With(configs, stored.ClusterWide)
	if err := c.CheckSecurity(next); err != nil {
		return protocol.Errorf(protocol.InvalidRequest, "%v", err)
	}
	return nil
}

func concernsSecurity(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
	return strings.Contains(c.Name, "ssl.") || strings.Contains(c.Name, "sasl.")
}

// checkOther asks the broker that the change is for. One that does not answer can still be
// altered, because its configs may be why it is down. It ignores and names what does not fit.
func (c brokerCheck) checkOther(ctx context.Context, resource *kmsg.IncrementalAlterConfigsRequestResource) error {
	id, _ := strconv.Atoi(resource.ResourceName)
	b := c.Controller.Image().Broker(int32(id))
	known := b != nil && strconv.Itoa(int(b.ID)) == resource.ResourceName
	if known && !b.Fenced && !c.request.Session.Controller && c.AskBroker != nil {
		req := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{*resource}}
		resp, _ := c.AskBroker(ctx, b.ID, req)
		if answer, ok := resp.(*kmsg.IncrementalAlterConfigsResponse); ok && len(answer.Resources) == 1 {
			switch code := protocol.Code(answer.Resources[0].ErrorCode); code {
			case protocol.None:
				return nil
			case protocol.InvalidRequest, protocol.InvalidConfig:
				return protocol.Errorf(code, "%s", deref(answer.Resources[0].ErrorMessage))
			}
		}
	}
	return c.checkAlteredForKafka(resource)
}

// asIncremental returns the operations that replace all configs of a broker.
func (c brokerCheck) asIncremental(replace *kmsg.AlterConfigsRequestResource) *kmsg.IncrementalAlterConfigsRequestResource {
	type op = kmsg.IncrementalAlterConfigsRequestResourceConfig
	out := &kmsg.IncrementalAlterConfigsRequestResource{ResourceType: replace.ResourceType, ResourceName: replace.ResourceName}
	if _, repeated := c.seen[replace.ResourceName]; repeated || replace.ResourceType != kmsg.ConfigResourceTypeBroker {
		return out
	}
	omitted := maps.Clone(c.Controller.Image().Configs(metadata.ResourceBroker, replace.ResourceName))
	for _, set := range replace.Configs {
		out.Configs = append(out.Configs, op{Name: set.Name, Op: opSet, Value: set.Value})
		delete(omitted, set.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(omitted)) {
		out.Configs = append(out.Configs, op{Name: name, Op: opDelete})
	}
	return out
}
