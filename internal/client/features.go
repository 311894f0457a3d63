package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

// Upgrade is the raising of one feature's level.
type Upgrade struct {
	Feature string `json:"feature"`
	From    int16  `json:"from"`
	To      int16  `json:"to"`
}

// PlanUpgrades returns the features that are below the highest level that a broker supports:
// the named ones, or else all but kraft.version, which changes the quorum.
func PlanUpgrades(ctx context.Context, cl *kgo.Client, names []string) ([]Upgrade, error) {
	versions, err := apiVersions(ctx, cl)
	if err != nil {
		return nil, err
	}
	levels := map[string]int16{}
	for _, f := range versions.FinalizedFeatures {
		levels[f.Name] = f.MaxVersionLevel
	}
	plan, known := []Upgrade{}, []string{}
	for _, f := range versions.SupportedFeatures {
		known = append(known, f.Name)
		if levels[f.Name] < f.MaxVersion && (len(names) == 0 && f.Name != metadata.FeatureKRaftVersion || slices.Contains(names, f.Name)) {
			plan = append(plan, Upgrade{f.Name, levels[f.Name], f.MaxVersion})
		}
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, &InputError{fmt.Errorf("%q is not one of the features %v", name, known)}
		}
	}
	return plan, nil
}

// UpgradeFeatures raises all levels of a plan, or none. With onlyCheck it asks whether all nodes support them.
func UpgradeFeatures(ctx context.Context, cl *kgo.Client, plan []Upgrade, onlyCheck bool) error {
	const upgrade = 1
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = onlyCheck
	for _, u := range plan {
		req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: u.Feature, MaxVersionLevel: u.To, UpgradeType: upgrade})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Results { // Kafka 3.9 decides each by itself
		if r.ErrorCode != 0 {
			return ErrorForCode(r.ErrorCode, r.ErrorMessage)
		}
	}
	return ErrorForCode(resp.ErrorCode, resp.ErrorMessage)
}
