package controller

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/metadata"
)

// FeaturePeople is registered by brokers with single sign-on. Its version is a hash of their acl.People. It is never finalized.
const FeaturePeople = "ottla.people"

// PeopleFeature returns none if people is nil.
func PeopleFeature(people *acl.People) []kmsg.BrokerRegistrationRequestFeature {
	if people == nil {
		return nil
	}
	settings := fmt.Sprintf("%q %q %q", people.NameClaim, people.OtherClients, people.GroupsSources)
	return []kmsg.BrokerRegistrationRequestFeature{{Name: FeaturePeople, MaxSupportedVersion: hashVersion(settings)}}
}

// BrokerWithOtherPeople returns a broker whose single sign-on names people in another way, or nil.
func BrokerWithOtherPeople(img *metadata.Image, people *acl.People) *metadata.Broker {
	for _, own := range PeopleFeature(people) {
		differs := func(f metadata.BrokerFeature) bool {
			return f.Name == own.Name && f.MaxSupportedVersion != own.MaxSupportedVersion
		}
		for b := range img.Brokers() {
			if !b.Fenced && slices.ContainsFunc(b.Features, differs) {
				return b
			}
		}
	}
	return nil
}
