package backup

import (
	"context"
	"errors"
	"maps"

	"ottla/internal/config"
	"ottla/internal/group"
	"ottla/internal/share"
	"ottla/internal/tier/extent"
	"ottla/internal/txn"
)

// step is one round of questions to the leaders of some partitions.
type step int8

// The numbers are sent between brokers.
const (
	stepSurvey  step = iota // all partitions
	stepHold                // pauses the transaction coordinators, and asks for their partitions
	stepGroups              // committed offsets
	stepShares              // the state of share groups
	stepData                // all other topics
	stepRelease             // asks as stepHold does, and ends the pause
	stepSchemas
)

var steps = []step{stepHold, stepGroups, stepShares, stepData, stepRelease, stepSchemas}

// asks tells whether the step concerns a topic.
func (s step) asks(topic string) bool {
	switch {
	case s == stepSurvey:
		return true
	case topic == txn.Topic:
		return s == stepHold || s == stepRelease
	case topic == group.Topic:
		return s == stepGroups
	case topic == share.Topic:
		return s == stepShares
	case topic == config.SchemasTopic:
		return s == stepSchemas
	}
	return s == stepData
}

// sample is a leader's answer. End is its high watermark, which is not below the start of its
// leader epoch.
type sample struct {
	Key         extent.Key
	LeaderEpoch int32
	Start, End  int64
}

// sampler is the cluster as consistentEnds sees it.
type sampler interface {
	// sample returns an answer for each partition that the step asks for.
	sample(context.Context, step) (map[extent.Key]sample, error)
	// leaderEpochs returns those of all partitions, from metadata that is not older than the call.
	leaderEpochs(context.Context) (map[extent.Key]int32, error)
}

var (
	errHoldExpired = errors.New("the brokers did not answer while transactions were paused; raise ottla.backup.hold.ms")
	errNewLeaders  = errors.New("partitions or their leaders have changed meanwhile")
)

// consistentEnds returns an end for each partition, so that together they look like the cluster
// after a crash of its transaction coordinators.
//
//  1. The high watermarks of the transaction log are the same before and after the other
//     partitions are sampled. A transaction that is decided there has thus all its records and
//     offsets in the samples, and so has everything that its producer has read. No other has a
//     marker. Missing markers are written again after a restore.
//  2. The hold only makes that likely. It may expire at any time.
//  3. Committed offsets come before data, so a group is never ahead of its input, nor of what it
//     wrote before it committed. Schemas come after the records that use them.
//  4. A deposed leader may answer with an old high watermark. So the leader epochs must still be
//     the same afterwards.
//
// Rejected: no hold, and cutting at the last stable offsets. A transaction can be stable in one
// partition and open in another.
func consistentEnds(ctx context.Context, cluster sampler) (map[extent.Key]sample, error) {
	ends := map[extent.Key]sample{}
	for _, s := range steps {
		samples, err := cluster.sample(ctx, s)
		if err != nil {
			return nil, err
		}
		for k, now := range samples {
			if s == stepRelease && now != ends[k] {
				return nil, errHoldExpired
			}
			ends[k] = now
		}
	}
	epochs, err := cluster.leaderEpochs(ctx)
	if err == nil && !maps.EqualFunc(ends, epochs, func(s sample, epoch int32) bool { return s.LeaderEpoch == epoch }) {
		err = errNewLeaders
	}
	return ends, err
}
