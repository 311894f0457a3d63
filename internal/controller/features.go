package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// UpdateFeatures changes the finalized levels of features (KIP-584, KIP-778,
// KIP-1022). All updates succeed or none does.
func (c *Controller) UpdateFeatures(ctx context.Context, req *kmsg.UpdateFeaturesRequest) *kmsg.UpdateFeaturesResponse {
	resp, err := submit(ctx, c, func(v *view) (outcome[*kmsg.UpdateFeaturesResponse], error) {
		records, resp := updateFeatures(v, req)
		return outcome[*kmsg.UpdateFeaturesResponse]{records: records, reply: resp}, nil
	})
	if err == nil && resp.ErrorCode == 0 && raisesKRaftVersion(req) && c.o.RaiseKRaftVersion != nil {
		if err = c.o.RaiseKRaftVersion(ctx); errors.Is(err, protocol.NotLeaderOrFollower) {
			err = protocol.NotController
		}
	}
	if err != nil {
		resp = req.ResponseKind().(*kmsg.UpdateFeaturesResponse)
		resp.ErrorCode, resp.ErrorMessage = code(err), text(err)
	}
	return resp
}

// raisesKRaftVersion tells whether an accepted request has a part for the quorum, which owns that feature.
func raisesKRaftVersion(req *kmsg.UpdateFeaturesRequest) bool {
	return !req.ValidateOnly && askedLevel(req, metadata.FeatureKRaftVersion) > 0
}

// askedLevel returns the level of a feature in a request, or 0.
func askedLevel(req *kmsg.UpdateFeaturesRequest, name string) (level int16) {
	for _, u := range req.FeatureUpdates {
		if u.Feature == name {
			level = u.MaxVersionLevel
		}
	}
	return level
}

// The upgrade types of UpdateFeatures.
const (
	upgrade         int8 = 1
	safeDowngrade   int8 = 2
	unsafeDowngrade int8 = 3
)

func updateFeatures(v *view, req *kmsg.UpdateFeaturesRequest) ([]metadata.Message, *kmsg.UpdateFeaturesResponse) {
	resp := req.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	var records []metadata.Message
	enableELR, metadataLevel := false, cmp.Or(askedLevel(req, metadata.FeatureMetadataVersion), v.img.MetadataVersion())
	for _, u := range req.FeatureUpdates {
		kind := u.UpgradeType
		if req.Version == 0 { // version 0 has no upgrade type
			kind = upgrade
		}
		made, err := updateFeature(v, u.Feature, u.MaxVersionLevel, kind, metadataLevel)
		if err != nil {
			resp.ErrorCode = code(err)
			message := "The update failed for all features since the following feature had an error: " + *text(err)
			resp.ErrorMessage = &message
			return nil, resp
		}
		records = append(records, made...)
		enableELR = enableELR || u.Feature == metadata.FeatureELRVersion && u.MaxVersionLevel > 0
	}
	if req.Version <= 1 {
		for _, u := range req.FeatureUpdates {
			result := kmsg.NewUpdateFeaturesResponseResult()
			result.Feature = u.Feature
			result.ErrorMessage = kmsg.StringPtr("NONE") // as in Kafka
			resp.Results = append(resp.Results, result)
		}
	}
	if req.ValidateOnly {
		return nil, resp
	}
	if enableELR {
		records = append(elrSafety(v), records...)
	}
	return records, resp
}

// updateFeature decides one feature. metadataLevel is the metadata.version after the request.
func updateFeature(v *view, name string, level int16, kind int8, metadataLevel int16) ([]metadata.Message, error) {
	invalid := func(format string, args ...any) error {
		return protocol.Errorf(protocol.InvalidUpdateVersion, "Invalid update version %d for feature %s. %s", level, name, fmt.Sprintf(format, args...))
	}
	if kind < upgrade || kind > unsafeDowngrade {
		return nil, invalid("The controller does not support the given upgrade type.")
	}
	if level < 0 {
		return nil, invalid("A feature version cannot be less than 0.")
	}
	if reason := unsupported(v, name, level); reason != "" {
		return nil, invalid("%s", reason)
	}
	current := v.img.Feature(name)
	if name == metadata.FeatureKRaftVersion {
		current = v.kraftVersion
	}
	switch {
	case level < current && kind == upgrade:
		return nil, invalid("Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.")
	case level > current && kind != upgrade:
		return nil, invalid("Can't downgrade to a newer version.")
	case name == metadata.FeatureMetadataVersion:
		if err := checkMetadataDowngrade(current, level, kind); err != nil {
			return nil, err
		}
	case name == metadata.FeatureKRaftVersion && level > current && metadataLevel < metadata.DynamicQuorumLevel:
		return nil, invalid("%s", *text(tooOld("It", metadata.DynamicQuorumLevel, metadataLevel)))
	case name == metadata.FeatureKRaftVersion && level < current:
		return nil, invalid("Can't downgrade the version of this feature.")
	case name == metadata.FeatureKRaftVersion && kind == upgrade:
		return []metadata.Message{&metadata.NoOpRecord{}}, nil
	case name == metadata.FeatureKRaftVersion:
		return nil, nil
	}
	return []metadata.Message{&metadata.FeatureLevelRecord{Name: name, FeatureLevel: level}}, nil
}

// newestKRaftVersion is the level of every quorum that Ottla creates. It is the
// highest level, and Kafka has no downgrade either. A quorum that Kafka created from
// controller.quorum.voters has level 0, until its voters must change.
const newestKRaftVersion int16 = 1

// changedLevels are the metadata.version levels that added records or fields. A
// downgrade below one of them may lose metadata.
var changedLevels = []int16{7, 8, 11, 13, 14, 15, 17, 23, 30, 32, 33}

// checkMetadataDowngrade refuses to go below a level that changed the metadata,
// as Kafka does, even when an unsafe downgrade is asked for.
func checkMetadataDowngrade(current, level int16, kind int8) error {
	lossy := slices.ContainsFunc(changedLevels, func(l int16) bool { return level < l && l <= current })
	if !lossy {
		return nil
	}
	why := "Refusing to perform the requested downgrade because it might delete metadata information."
	if kind == unsafeDowngrade {
		why = "Unsafe metadata downgrade is not supported in this version."
	}
	return protocol.Errorf(protocol.InvalidUpdateVersion, "Unsupported metadata.version downgrade from %d to %d. %s", current, level, why)
}

// unsupported returns a message naming a node that does not support the level, or ""
// if all nodes do.
func unsupported(v *view, name string, level int16) string {
	lowest, highest := int16(0), int16(0)
	for _, f := range metadata.SupportedFeatures() {
		if f.Name == name {
			lowest, highest = f.Min, f.Max
		}
	}
	if reason := outside(fmt.Sprintf("Local controller %d", v.nodeID), level, lowest, highest); reason != "" {
		return reason
	}
	for b := range v.img.Brokers() {
		lowest, highest = 0, 0
		for _, f := range b.Features {
			if f.Name == name {
				lowest, highest = f.MinSupportedVersion, f.MaxSupportedVersion
			}
		}
		if reason := outside(fmt.Sprintf("Broker %d", b.ID), level, lowest, highest); reason != "" {
			return reason
		}
	}
	for id, c := range v.img.Controllers() {
		if id == v.nodeID || irremovable(v, id) {
			continue
		}
		lowest, highest = 0, 0
		for _, f := range c.Features {
			if f.Name == name {
				lowest, highest = f.MinSupportedVersion, f.MaxSupportedVersion
			}
		}
		if reason := outside(fmt.Sprintf("Controller %d", id), level, lowest, highest); reason != "" {
			return reason
		}
	}
	return ""
}

// irremovable reports whether a registered controller has left the voters at a level that
// cannot unregister it. Its old release would keep the cluster below that level for ever.
func irremovable(v *view, controller int32) bool {
	return v.img.MetadataVersion() < metadata.UnregisterControllerLevel && v.voters != nil && !slices.Contains(v.voters(), controller)
}

func outside(who string, level, lowest, highest int16) string {
	switch {
	case lowest <= level && level <= highest:
		return ""
	case highest == 0:
		return who + " does not support this feature."
	case lowest == highest:
		return fmt.Sprintf("%s only supports versions %d", who, lowest)
	}
	return fmt.Sprintf("%s only supports versions %d-%d", who, lowest, highest)
}

// tooOld is the error of a request that needs a higher metadata.version.
func tooOld(what string, needed, level int16) error {
	return protocol.Errorf(protocol.UnsupportedVersion, "%s needs metadata.version %s, and the cluster has %s. Raise it with 'ottla cluster upgrade'.",
		what, metadata.LevelName(needed), metadata.LevelName(level))
}

// elrSafety returns the records needed before eligible leader replicas are enabled.
// They give all brokers the same min.insync.replicas.
func elrSafety(v *view) (records []metadata.Message) {
	if _, ok := v.img.Config(metadata.ResourceBroker, "", minISRKey); !ok {
		records = append(records, defaultMinISR(v))
	}
	for at, configs := range v.img.AllConfigs() {
		if _, ok := configs[minISRKey]; ok && at.Type == metadata.ResourceBroker && at.Name != "" {
			records = append(records, &metadata.ConfigRecord{ResourceType: at.Type, ResourceName: at.Name, Name: minISRKey})
		}
	}
	return records
}
