package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

func TestRegistrationShowsAnOldRelease(t *testing.T) {
	for name, c := range map[string]struct {
		features []string
		fenced   bool
		old      bool
	}{
		"Apache Kafka":   {features: []string{metadata.FeatureMetadataVersion}},
		"0.8.0":          {features: []string{FeatureDurability, FeatureShareOrder, FeaturePolicies}},
		"0.7.0":          {features: []string{FeatureDurability, FeatureShareOrder}, old: true},
		"0.2.0, stopped": {features: []string{FeatureDurability}, fenced: true, old: true},
	} {
		req, stored := &kmsg.BrokerRegistrationRequest{BrokerID: 2}, &metadata.RegisterBrokerRecord{BrokerID: 2, Fenced: c.fenced}
		for _, feature := range c.features {
			req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: feature})
			stored.Features = append(stored.Features, metadata.BrokerFeature{Name: feature})
		}
		img, _, err := metadata.Empty().Apply([]metadata.Message{stored}, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		if RegistersTooOld(req) != c.old || (len(TooOldBrokers(img, 1)) == 1) != c.old || (len(ReleaseWarnings(img, 1)) == 1) != (c.old && !c.fenced) {
			t.Errorf("%s: refused %t, findings %v", name, RegistersTooOld(req), ReleaseWarnings(img, 1))
		}
	}
}
