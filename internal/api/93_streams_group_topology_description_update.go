package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// streamsGroupTopologyDescriptionUpdate answers StreamsGroupTopologyDescriptionUpdate, version 0
// (KIP-1331), as Kafka does without a plugin. No heartbeat asks a client for it.
//
// Read on the group.
func (*Handler) streamsGroupTopologyDescriptionUpdate(_ context.Context, r *Request, req *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) (kmsg.Response, error) {
	return refusal(r.Meter, req, protocol.Errorf(protocol.UnsupportedVersion, "This broker stores no descriptions of topologies.")), nil
}
