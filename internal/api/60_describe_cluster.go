package api

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/release"
)

// The endpoint types of DescribeCluster (KIP-919).
const (
	endpointBrokers     = 1
	endpointControllers = 2
)

// describeCluster answers DescribeCluster, versions 0–2: the brokers (v2:
// fenced ones too if asked). On a controller listener it lists the controllers
// (KIP-919). The endpoint type of the request must match the listener.
//
// Describe on the cluster.
func (h *Handler) describeCluster(_ context.Context, r *Request, req *kmsg.DescribeClusterRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ClusterAuthorizedOperations = noOperations
	resp.ControllerID = -1
	served := int8(endpointBrokers)
	if r.Session.Controller {
		served = endpointControllers
	}
	if req.EndpointType != served {
		return failDescribeCluster(resp, req.EndpointType), nil
	}
	resp.EndpointType = served
	view := clusterView{img: h.Controller.Image(), listener: r.Listener}
	resp.ClusterID = h.ClusterID
	resp.ControllerID = view.anyBroker(h.Static.NodeID)
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = clusterOperations
	}
	if _, asked := r.privateTag(req, protocol.ReleaseTag); asked {
		resp.UnknownTags.Set(protocol.ReleaseTag, []byte(release.Number))
	}
	if r.Session.Controller {
		h.describeControllers(resp, view)
		return resp, nil
	}
	for b := range view.img.Brokers() {
		endpoint, ok := b.Listener(r.Listener)
		if !ok || b.Fenced && !req.IncludeFencedBrokers {
			continue
		}
		broker := kmsg.NewDescribeClusterResponseBroker()
		broker.NodeID, broker.Rack, broker.IsFenced = b.ID, b.Rack, b.Fenced
		broker.Host, broker.Port = endpoint.Host, int32(endpoint.Port)
		resp.Brokers = append(resp.Brokers, broker)
	}
	return resp, nil
}

// describeControllers lists the voters, and the controllers that observe this leader.
func (h *Handler) describeControllers(resp *kmsg.DescribeClusterResponse, view clusterView) {
	status := h.Quorum()
	resp.ControllerID = status.LeaderID
	for _, node := range quorumNodes(status, view.img) {
		for _, l := range node.Listeners {
			if l.Name == view.listener {
				resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: node.NodeID, Host: l.Host, Port: int32(l.Port)})
			}
		}
	}
}

func failDescribeCluster(resp *kmsg.DescribeClusterResponse, endpointType int8) kmsg.Response {
	err, message := protocol.UnsupportedEndpointType, "Unsupported endpoint type "+strconv.Itoa(int(endpointType))
	switch endpointType {
	case endpointBrokers:
		err, message = protocol.MismatchedEndpointType, "The request was sent to an endpoint of type CONTROLLER, but we wanted an endpoint of type BROKER"
	case endpointControllers:
		err, message = protocol.MismatchedEndpointType, "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER"
	}
	resp.ErrorCode, resp.ErrorMessage = int16(err), &message
	resp.EndpointType = endpointBrokers
	return resp
}
