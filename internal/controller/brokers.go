package controller

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// RegisterBroker registers an incarnation of a broker. It stays fenced until a
// heartbeat says that it has applied its own registration (M12).
func (c *Controller) RegisterBroker(ctx context.Context, req *kmsg.BrokerRegistrationRequest) *kmsg.BrokerRegistrationResponse {
	resp, err := submit(ctx, c, func(v *view) (outcome[*kmsg.BrokerRegistrationResponse], error) {
		if err := checkDurability(v, req, c.connected); err != nil {
			return outcome[*kmsg.BrokerRegistrationResponse]{}, err
		}
		records, resp, err := registerBroker(v, req, c.connected(req.BrokerID))
		return outcome[*kmsg.BrokerRegistrationResponse]{records: records, reply: resp, proposed: func(last int64) {
			c.registered(req.BrokerID, resp.BrokerEpoch, last)
		}}, err
	})
	if err != nil {
		resp = req.ResponseKind().(*kmsg.BrokerRegistrationResponse)
		resp.ErrorCode, resp.BrokerEpoch = code(err), -1
		if !errors.Is(err, protocol.NotController) {
			c.o.Log.Warn("the registration of a broker is refused", "broker", req.BrokerID, "error", err)
		}
		return resp
	}
	c.warnOfExtensions(req.BrokerID)
	return resp
}

// registerBroker decides a registration. connected is true if the currently registered
// incarnation is alive: neither its session nor its connection has ended.
//
// A new incarnation leads no partition. The old one first loses its leaderships and
// ISR memberships, so the new one never leads in a leader epoch that it did not
// receive itself. These records precede the registration and may span several batches.
// If the controller fails in between, the broker registers again.
//
// Kafka rejects a new incarnation until the old session expires (9 s). Ottla accepts
// it as soon as the old connection is closed, if the two share a log dir. This is safe
// because only one process can lock a log dir.
func registerBroker(v *view, req *kmsg.BrokerRegistrationRequest, connected bool) ([]metadata.Message, *kmsg.BrokerRegistrationResponse, error) {
	old := v.img.Broker(req.BrokerID)
	amend := old != nil && old.IncarnationID == req.IncarnationID
	if err := checkRegistration(v, req); err != nil {
		return nil, nil, err
	}
	if old != nil && !amend && connected {
		return nil, nil, protocol.Errorf(protocol.DuplicateBrokerRegistration, "Another broker is registered with that broker id.")
	}
	// A registration at a metadata.version below 3.7-IV2 names no log dirs.
	if old != nil && !amend && !old.Fenced && len(old.LogDirs) > 0 && !shareLogDir(old, req.LogDirs) {
		return nil, nil, protocol.Errorf(protocol.DuplicateBrokerRegistration, "Another broker with other log dirs is registered with that broker id, and not fenced.")
	}
	m := metadata.NewRegisterBrokerRecord()
	m.BrokerID, m.IncarnationID, m.Rack, m.LogDirs = req.BrokerID, req.IncarnationID, req.Rack, req.LogDirs
	for _, l := range req.Listeners {
		m.EndPoints = append(m.EndPoints, metadata.BrokerEndpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
	}
	for _, f := range req.Features {
		m.Features = append(m.Features, metadata.BrokerFeature{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
	}
	var records []metadata.Message
	if amend {
		m.Fenced, m.InControlledShutdown, m.BrokerEpoch = old.Fenced, old.InControlledShutdown, old.Epoch
	} else {
		records = shutDown(v, req.BrokerID, func(topic string) kept { return keptOf(v, old, req, topic) })
		if old == nil {
			records = append(records, endCordon(v, req.BrokerID)...)
		}
		m.BrokerEpoch = v.nextOffset() + int64(len(records))
	}
	resp := req.ResponseKind().(*kmsg.BrokerRegistrationResponse)
	resp.BrokerEpoch = m.BrokerEpoch
	return append(records, m), resp, nil
}

// endCordon deletes the cordon that an unregistered broker has left to the next one with its id.
func endCordon(v *view, broker int32) []metadata.Message {
	name := strconv.Itoa(int(broker))
	if _, set := v.img.Config(metadata.ResourceBroker, name, cordonKey); !set {
		return nil
	}
	return []metadata.Message{&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, ResourceName: name, Name: cordonKey}}
}

func checkRegistration(v *view, req *kmsg.BrokerRegistrationRequest) error {
	if req.ClusterID != v.clusterID {
		return protocol.Errorf(protocol.InconsistentClusterID, "Expected cluster ID %s, but got cluster ID %s", v.clusterID, req.ClusterID)
	}
	if req.IsMigratingZkBroker {
		return protocol.Errorf(protocol.BrokerIDNotRegistered, "Controller does not support registering ZK brokers.")
	}
	if len(req.LogDirs) == 0 {
		return protocol.Errorf(protocol.InvalidRegistration, "No directories specified in request")
	}
	for i, dir := range req.LogDirs {
		if reserved(dir) {
			return protocol.Errorf(protocol.InvalidRegistration, "Reserved directory ID in request")
		}
		if slices.Contains(req.LogDirs[:i], dir) {
			return protocol.Errorf(protocol.InvalidRegistration, "Duplicate directory ID in request")
		}
	}
	for b := range v.img.Brokers() {
		if b.ID == req.BrokerID {
			continue
		}
		for _, dir := range req.LogDirs {
			if b.HasLogDir(dir) {
				return protocol.Errorf(protocol.InvalidRegistration, "Broker %d is already registered with directory %s", b.ID, metadata.FormatUUID(dir))
			}
		}
	}
	return checkRegistrationFeatures(v, req)
}

// checkRegistrationFeatures rejects a broker that does not support every feature at
// its finalized level. A feature that the broker omits counts as level 0.
func checkRegistrationFeatures(v *view, req *kmsg.BrokerRegistrationRequest) error {
	finalized := map[string]int16{metadata.FeatureKRaftVersion: v.kraftVersion}
	for name, level := range v.img.Features() {
		finalized[name] = level
	}
	named := map[string]bool{}
	for _, f := range req.Features {
		named[f.Name] = true
		if err := servesLevel(f.Name, finalized[f.Name], f.MinSupportedVersion, f.MaxSupportedVersion); err != nil {
			return err
		}
	}
	if !named[metadata.FeatureMetadataVersion] {
		return protocol.Errorf(protocol.InvalidRegistration, "Request features do not contain '%s'", metadata.FeatureMetadataVersion)
	}
	for _, f := range metadata.SupportedFeatures() {
		if level := finalized[f.Name]; !named[f.Name] && level != 0 {
			return servesLevel(f.Name, level, 0, 0)
		}
	}
	return nil
}

func servesLevel(name string, level, lowest, highest int16) error {
	if lowest <= level && level <= highest {
		return nil
	}
	return protocol.Errorf(protocol.UnsupportedVersion,
		"Unable to register because the broker does not support finalized version %d of %s. The broker wants a version between %d and %d, inclusive.",
		level, name, lowest, highest)
}

func shareLogDir(b *metadata.Broker, dirs []metadata.UUID) bool {
	return slices.ContainsFunc(dirs, b.HasLogDir)
}

// kept is what a new incarnation has of the records that the old one has received.
type kept int

const (
	keptAll kept = iota
	// keptFlushed are the records that it has reported as stored.
	keptFlushed
	keptUnknown
)

// keptOf judges the logs of a topic (R11). The broker must still have all its log dirs. Then a clean shutdown
// proves that it has kept all (KIP-966), and a durable topic that it has kept what it has reported.
func keptOf(v *view, old *metadata.Broker, req *kmsg.BrokerRegistrationRequest, topic string) kept {
	crashed := req.Version < 3 || req.PreviousBrokerEpoch < 0 || req.PreviousBrokerEpoch == EpochAfterCrash && v.commitsByMajority()
	switch {
	case old == nil, slices.ContainsFunc(old.LogDirs, func(id metadata.UUID) bool { return !slices.Contains(req.LogDirs, id) }):
		return keptUnknown
	case crashed && durableFor(v, old, topic):
		return keptFlushed
	case !crashed && req.PreviousBrokerEpoch == old.Epoch: // an earlier one is from an older copy
		return keptAll
	}
	return keptUnknown
}

// shutDown removes the leaderships and ISR memberships of a broker whose process has
// ended.
func shutDown(v *view, broker int32, keptOf func(topic string) kept) []metadata.Message {
	return leaderChangesBy(v, func(topic string, c *partitionChange) {
		if k := keptOf(topic); k == keptUnknown && c.elr {
			c.uncleanShutdown = broker
		} else {
			c.leaving, c.crashed = broker, k == keptFlushed
		}
	}, electable(broker))
}

func electable(broker int32) func(*metadata.Partition) bool {
	return func(p *metadata.Partition) bool { return p.Electable(broker) }
}

func inISR(broker int32) func(*metadata.Partition) bool {
	return func(p *metadata.Partition) bool { return slices.Contains(p.ISR, broker) }
}

// UnregisterBroker removes a broker's registration. The broker leaves every ISR and
// ELR, but its replicas stay assigned to it.
func (c *Controller) UnregisterBroker(ctx context.Context, req *kmsg.UnregisterBrokerRequest) *kmsg.UnregisterBrokerResponse {
	resp, err := submit(ctx, c, func(v *view) (outcome[*kmsg.UnregisterBrokerResponse], error) {
		records, err := unregisterBroker(v, req.BrokerID)
		return outcome[*kmsg.UnregisterBrokerResponse]{
			records: records, reply: req.ResponseKind().(*kmsg.UnregisterBrokerResponse),
			proposed: func(int64) { c.endSession(req.BrokerID) },
		}, err
	})
	if err != nil {
		resp = req.ResponseKind().(*kmsg.UnregisterBrokerResponse)
		resp.ErrorCode, resp.ErrorMessage = code(err), text(err)
	}
	return resp
}

func unregisterBroker(v *view, broker int32) ([]metadata.Message, error) {
	b := v.img.Broker(broker)
	if b == nil {
		return nil, protocol.Errorf(protocol.BrokerIDNotRegistered, "Broker ID %d is not currently registered", broker)
	}
	records := leaderChanges(v, broker, metadata.NoLeader, inISR(broker))
	v, err := v.after(records)
	if err != nil {
		return nil, err
	}
	records = append(records, leaderChanges(v, metadata.NoLeader, broker, electable(broker))...)
	return append(records, &metadata.UnregisterBrokerRecord{BrokerID: broker, BrokerEpoch: b.Epoch}), nil
}
