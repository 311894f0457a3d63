package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/release"
)

// A registration shows the release of a broker: every release that can form a cluster registers
// FeatureDurability, and 0.8.0 has added FeaturePolicies.

// RegistersTooOld tells whether a request comes from a release before release.Previous.
func RegistersTooOld(req *kmsg.BrokerRegistrationRequest) bool {
	has := func(name string) bool {
		return slices.ContainsFunc(req.Features, func(f kmsg.BrokerRegistrationRequestFeature) bool { return f.Name == name })
	}
	return has(FeatureDurability) && !has(FeaturePolicies)
}

// TooOldBrokers returns the brokers beside the node self that such a release has registered. They need not run.
func TooOldBrokers(img *metadata.Image, self int32) (old []*metadata.Broker) {
	for b := range img.Brokers() {
		if b.ID != self && hasFeature(b, FeatureDurability) && !hasFeature(b, FeaturePolicies) {
			old = append(old, b)
		}
	}
	return old
}

// ReleaseWarnings names those that run. A controller of Apache Kafka or of the previous release has let them in.
func ReleaseWarnings(img *metadata.Image, self int32) (warnings []health.Finding) {
	for _, b := range TooOldBrokers(img, self) {
		if !b.Fenced {
			warnings = append(warnings, health.Finding{
				Code: health.ReleaseTooOld, Node: new(b.ID),
				Message: health.Nodes("broker", []int32{b.ID}) + " runs a release before " + release.Previous + ", which cannot work with " + release.Number,
				Remedy:  "stop it, and start it with " + release.Previous,
			})
		}
	}
	return warnings
}
