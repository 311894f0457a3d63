package controller

import (
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// FeatureACLs is registered by the brokers and controllers that know groups in ACLs, and ottla.run.as.
// A broker's version is a hash of the name of its claim, or 0 without one. It is never finalized.
const FeatureACLs = "ottla.acls"

// ACLsFeature is FeatureACLs for a broker that reads groups from a claim, which may be empty.
func ACLsFeature(claim string) kmsg.BrokerRegistrationRequestFeature {
	f := kmsg.BrokerRegistrationRequestFeature{Name: FeatureACLs}
	if claim != "" {
		f.MaxSupportedVersion = hashVersion(claim)
	}
	return f
}

// TakesServiceRequests tells whether a broker answers a protocol.ServiceRequest, if only with an error.
// Apache Kafka closes the connection. b may be nil.
func TakesServiceRequests(b *metadata.Broker) bool {
	return b != nil && slices.ContainsFunc(b.Features, func(f metadata.BrokerFeature) bool { return f.Name == FeatureACLs })
}

func hashVersion(text string) int16 { return int16(crc32.ChecksumIEEE([]byte(text))%math.MaxInt16) + 1 }

func (v *view) claimOf(b *metadata.Broker) int16 {
	if b.ID == v.nodeID { // a single node registers no features
		return ACLsFeature(v.cfg.Security.GroupsClaim).MaxSupportedVersion
	}
	for _, f := range b.Features {
		if f.Name == FeatureACLs {
			return f.MaxSupportedVersion
		}
	}
	return 0
}

// readerOfGroups returns a broker that has a claim, or nil.
func (v *view) readerOfGroups() *metadata.Broker {
	for b := range v.img.Brokers() {
		if v.claimOf(b) != 0 {
			return b
		}
	}
	return nil
}

// UsesGroups tells a node whether some broker of its cluster has a claim.
func UsesGroups(img *metadata.Image, cfg *config.Broker) bool {
	v := view{img: img, nodeID: cfg.NodeID, cfg: cfg}
	return v.readerOfGroups() != nil
}

// whyGroupsDiffer says why an ACL for a group would hold on some nodes only, or returns "".
func (v *view) whyGroupsDiffer() string {
	reader := v.readerOfGroups()
	if reader == nil {
		return ""
	}
	if node := v.nodeWithout(FeatureACLs); node != "" {
		return node + " runs a release that ignores ACLs for groups"
	}
	for b := range v.img.Brokers() {
		if v.claimOf(b) != v.claimOf(reader) {
			return fmt.Sprintf("Broker %d lacks the %s of broker %d", b.ID, config.GroupsClaim, reader.ID)
		}
	}
	return ""
}

// nodeWithout names a broker or a controller that lacks a feature, or returns "".
func (v *view) nodeWithout(feature string) string {
	for b := range v.img.Brokers() {
		if b.ID != v.nodeID && !hasFeature(b, feature) {
			return fmt.Sprint("Broker ", b.ID)
		}
	}
	has := func(f metadata.ControllerFeature) bool { return f.Name == feature }
	for id, c := range v.img.Controllers() {
		// The registration of a removed controller may stay.
		if id != v.nodeID && !slices.ContainsFunc(c.Features, has) && (v.voters == nil || slices.Contains(v.voters(), id)) {
			return fmt.Sprint("Controller ", id)
		}
	}
	return ""
}

// checkGroup refuses an ACL that only some nodes would apply. One that none applies is stored, as in Kafka.
func checkGroup(v *view, b acl.Binding) error {
	if _, forGroup := b.Group(); !forGroup {
		return nil
	}
	if why := v.whyGroupsDiffer(); why != "" {
		return protocol.Errorf(protocol.InvalidRequest, "%s. First run Ottla on all nodes, and give them the same %s.", why, config.GroupsClaim)
	}
	return nil
}

// CheckGroup is checkGroup on a node that forwards the ACL, perhaps to a release that would take it.
func (c *Controller) CheckGroup(b acl.Binding) error { return checkGroup(c.viewOfNodes(), b) }

func (c *Controller) viewOfNodes() *view {
	return &view{img: c.Image(), nodeID: c.o.NodeID, cfg: c.o.Config, voters: c.o.Voters}
}

// ACLWarnings names the stored ACLs that match nobody, on all nodes or on some.
func (c *Controller) ACLWarnings() (warnings []health.Finding) {
	v := c.viewOfNodes()
	groups, forGroups := v.readerOfGroups() != nil, false
	count, example := 0, ""
	for record := range v.img.ACLs() {
		b := security.Binding(record)
		if _, is := b.Group(); is {
			forGroups = true
		}
		if why := b.WhyNobody(groups); why != "" {
			count++
			example = max(example, fmt.Sprintf("%.300s: %s", b, why))
		}
	}
	if count > 0 {
		warnings = append(warnings, health.Finding{
			Code: health.ACLMatchesNobody, Message: fmt.Sprintf("%d of the ACLs can match nobody", count),
			Detail: example, Remedy: "correct or delete these ACLs. 'ottla acl list' shows a warning for each of them",
		})
	}
	if why := v.whyGroupsDiffer(); forGroups && why != "" {
		warnings = append(warnings, health.Finding{
			Code: health.ACLGroupsDiffer, Message: "some nodes do not enforce the ACLs for the identity provider's groups of users",
			Detail: why, Remedy: "run Ottla on all nodes, and give them the same " + config.GroupsClaim,
		})
	}
	return warnings
}
