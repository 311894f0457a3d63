package api

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/release"
)

// apiVersions answers ApiVersions, versions 0–5. It returns the listener's APIs from
// the Table, and the cluster's features (KIP-584).
//
// This is the first request on a connection, so its version may be unsupported. The
// response is then version 0, with UNSUPPORTED_VERSION and the version range of
// ApiVersions (KIP-511). From version 3 the client sends its software name. A name
// that could corrupt logs gets INVALID_REQUEST, and so does the command of a release that is too
// old; Kafka's text for that code points to the broker's log. From version 5 it may say which
// broker of which cluster it means to reach (KIP-1242).
//
// No permission is required.
func (h *Handler) apiVersions(_ context.Context, r *Request) (Reply, error) {
	version := r.Header.Version
	if self := find(apiVersionsKey); !self.Serves(version) {
		resp := newAPIVersions(protocol.UnsupportedVersion)
		resp.ApiKeys = append(resp.ApiKeys, advertise(self))
		resp.SetVersion(0)
		return encoded(resp), nil
	}
	decoded, err := protocol.Decode(r.Header.Key, version, r.Body)
	if err != nil {
		return Reply{}, err
	}
	req := decoded.(*kmsg.ApiVersionsRequest)
	if version >= 3 {
		if !softwareName(req.ClientSoftwareName) || !softwareName(req.ClientSoftwareVersion) {
			return respond(r, newAPIVersions(protocol.InvalidRequest)), nil
		}
		if req.ClientSoftwareName == "ottla" && release.IsTooOld(req.ClientSoftwareVersion) {
			h.Log.Warn("a command was refused, because it is older than "+release.Previous, "version", req.ClientSoftwareVersion,
				"address", r.Session.Peer, "remedy", "use the command ottla of "+release.Previous+" or later")
			return respond(r, newAPIVersions(protocol.InvalidRequest)), nil
		}
		r.Session.ClientSoftwareName = keptSoftware(req.ClientSoftwareName)
		r.Session.ClientSoftwareVersion = keptSoftware(req.ClientSoftwareVersion)
	}
	if code := h.checkAddressee(r.Session, req); code != protocol.None {
		return respond(r, newAPIVersions(code)), nil
	}
	resp := newAPIVersions(protocol.None)
	resp.ApiKeys = h.advertised(r.Session)
	if !h.Telemetry.Subscribed() {
		resp.ApiKeys = slices.DeleteFunc(resp.ApiKeys, isTelemetry)
	}
	resp.SupportedFeatures = supportedFeatures(version)
	h.finalizedFeatures(resp)
	if version >= 3 {
		if _, asked := r.privateTag(req, protocol.ClockTag); asked && h.Clock != nil {
			resp.UnknownTags.Set(protocol.ClockTag, h.Clock())
		}
		if _, asked := r.privateTag(req, protocol.ReadAheadTag); asked {
			resp.UnknownTags.Set(protocol.ReadAheadTag, nil)
		}
	}
	return respond(r, resp), nil
}

const apiVersionsKey = 18

// checkAddressee sends a client back to its bootstrap servers if the address that it knows
// now belongs to another broker.
func (h *Handler) checkAddressee(s *Session, req *kmsg.ApiVersionsRequest) protocol.Code {
	switch {
	case req.Version < 5:
	case req.ClusterID == nil && req.NodeID == 0: // of a program that has never heard of these fields
	case (req.ClusterID == nil) != (req.NodeID == -1):
		return protocol.InvalidRequest
	case req.ClusterID != nil && !s.Controller && (*req.ClusterID != h.ClusterID || req.NodeID != h.Static.NodeID):
		return protocol.RebootstrapRequired
	}
	return protocol.None
}

func newAPIVersions(code protocol.Code) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = int16(code)
	return resp
}

// advertised lists the rows of the Table that the connection's kind of
// listener serves.
func (h *Handler) advertised(s *Session) []kmsg.ApiVersionsResponseApiKey {
	kind := OnBroker
	if s.Controller {
		kind = OnController
	}
	var keys []kmsg.ApiVersionsResponseApiKey
	for _, e := range WithUnstable(Table(), h.Static != nil && h.Static.UnstableAPIs) {
		if e.Max = h.forwardable(e.Key, e.Max); e.Listeners&kind != 0 && e.Max >= 0 {
			keys = append(keys, advertise(&e))
		}
	}
	return keys
}

// advertise builds the entry for one API. Produce is advertised from version 0,
// although versions before 3 are rejected. Old librdkafka assumes that a broker
// without Produce 0 also lacks the modern record format (KAFKA-18659).
func advertise(e *Endpoint) kmsg.ApiVersionsResponseApiKey {
	key := kmsg.NewApiVersionsResponseApiKey()
	key.ApiKey, key.MinVersion, key.MaxVersion = e.Key, e.Min, e.Max
	if e.Name == "Produce" {
		key.MinVersion = 0
	}
	return key
}

// supportedFeatures lists the levels that this program can run at, sorted by
// name. Before version 4 features that begin at level 0 are left out: older
// clients cannot read them (KAFKA-17492).
func supportedFeatures(version int16) []kmsg.ApiVersionsResponseSupportedFeature {
	var features []kmsg.ApiVersionsResponseSupportedFeature
	for _, f := range metadata.SupportedFeatures() {
		if version < 4 && f.Min == 0 {
			continue
		}
		feature := kmsg.NewApiVersionsResponseSupportedFeature()
		feature.Name, feature.MinVersion, feature.MaxVersion = f.Name, f.Min, f.Max
		features = append(features, feature)
	}
	return features
}

// finalizedFeatures fills in the cluster's feature levels. Their epoch is the offset
// of the metadata image. kraft.version comes from the quorum, not from the metadata.
func (h *Handler) finalizedFeatures(resp *kmsg.ApiVersionsResponse) {
	img := h.Controller.Image()
	resp.FinalizedFeaturesEpoch = img.Offset
	add := func(name string, level int16) {
		if level == 0 {
			return
		}
		feature := kmsg.NewApiVersionsResponseFinalizedFeature()
		feature.Name, feature.MinVersionLevel, feature.MaxVersionLevel = name, level, level
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, feature)
	}
	for name, level := range img.Features() {
		add(name, level)
	}
	add(metadata.FeatureKRaftVersion, h.Controller.KRaftVersion())
	slices.SortFunc(resp.FinalizedFeatures, func(a, b kmsg.ApiVersionsResponseFinalizedFeature) int {
		return strings.Compare(a.Name, b.Name)
	})
}

// keptSoftware returns the part of a name or version that a connection keeps: at
// most 256 bytes.
func keptSoftware(s string) string {
	if len(s) > 256 {
		return strings.Clone(s[:256])
	}
	return s
}

// softwareName reports whether s is a valid software name or version (KIP-511):
// letters, digits, dots and hyphens, beginning and ending with a letter or digit.
func softwareName(s string) bool {
	for i := range len(s) {
		c := s[i]
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !letter && (c != '.' && c != '-' || i == 0 || i == len(s)-1) {
			return false
		}
	}
	return s != ""
}
