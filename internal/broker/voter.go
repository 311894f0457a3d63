package broker

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// advertiseControllers fixes where other nodes reach this controller: at its entry of
// advertised.listeners, else of controller.quorum.voters, else at the listener itself.
func (n *Node) advertiseControllers() (err error) {
	for _, l := range n.static.Listeners {
		if !l.Controller {
			continue
		}
		voter := slices.IndexFunc(n.static.Voters, func(v config.Voter) bool { return v.ID == n.static.NodeID })
		if i := slices.IndexFunc(n.static.AdvertisedControllers, func(a config.Listener) bool { return a.Name == l.Name }); i >= 0 {
			l = n.static.AdvertisedControllers[i]
		} else if voter >= 0 && l.Name == n.static.ControllerListenerNames[0] {
			l.Host, l.Port = n.static.Voters[voter].Host, n.static.Voters[voter].Port
		}
		if l.Host == "" || l.Host == "0.0.0.0" || l.Host == "::" {
			if l.Host, err = n.env.Hostname(); err != nil {
				return err
			}
		}
		l.Port = cmp.Or(l.Port, n.boundPort(l.Name))
		n.controllerListeners = append(n.controllerListeners, l)
	}
	if !n.static.BrokerRole {
		n.advertised = n.controllerListeners
	}
	return nil
}

// voterEndpoints are where this node's controller is reached.
func (n *Node) voterEndpoints() (endpoints []metadata.VoterEndpoint) {
	for _, l := range n.controllerListeners {
		endpoints = append(endpoints, metadata.VoterEndpoint{Name: l.Name, Host: l.Host, Port: uint16(l.Port)})
	}
	return endpoints
}

// controllersLevel is the metadata.version from which controllers register (3.7-IV0).
const controllersLevel = 15

// registerController records this incarnation and its features (KIP-919).
func (n *Node) registerController(ctx context.Context) error {
	if !n.registersAsController() {
		return nil
	}
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID, req.IncarnationID = n.static.NodeID, n.incarnation
	for _, l := range n.controllerListeners {
		req.Listeners = append(req.Listeners, kmsg.ControllerRegistrationRequestListener{Name: l.Name, Host: l.Host, Port: uint16(l.Port), SecurityProtocol: securityProtocol(l)})
	}
	for _, f := range metadata.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: controller.FeatureTopicDurability})
	req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: controller.FeatureACLs})
	req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: controller.FeatureBalance})
	req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: controller.FeaturePolicies})
	req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: controller.FeatureLogEnds})
	return n.repeat(ctx, "register as a controller", func() (bool, error) {
		if level := n.controller.Image().MetadataVersion(); level < controllersLevel || n.controllerRegistered() {
			return level > 0, nil
		}
		code := protocol.Code(askController(ctx, n, req, n.controller.RegisterController).ErrorCode)
		return code == protocol.None, lasting(code)
	})
}

// registersAsController is false for a single node, which has told all that as a broker.
func (n *Node) registersAsController() bool {
	return n.static.ControllerRole && (!n.static.BrokerRole || !n.static.Standalone())
}

// stayRegistered registers a controller that was unregistered while it runs, or whose cluster
// has reached controllersLevel. Otherwise a level could be raised that it does not support.
func (n *Node) stayRegistered(ctx context.Context) {
	for n.registersAsController() {
		_, published := n.publisher.published()
		if n.controller.Image().Controller(n.static.NodeID) == nil {
			if err := n.registerController(ctx); err != nil && ctx.Err() == nil {
				n.env.Log.Warn("this controller is not registered until its next start", "error", err)
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-published:
		}
	}
}

// controllerRegistered tells whether the image has this incarnation as a controller.
func (n *Node) controllerRegistered() bool {
	own := n.controller.Image().Controller(n.static.NodeID)
	return own != nil && own.IncarnationID == n.incarnation
}
