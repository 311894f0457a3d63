package config

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// StreamsGroups is the configuration of all streams groups (KIP-1071).
type StreamsGroups struct {
	// Enabled says whether group.coordinator.rebalance.protocols contains
	// streams.
	Enabled     bool
	MaxSize     int32 // group.streams.max.size
	MaxStandbys int   // group.streams.max.standby.replicas
	// Default applies to groups without their own configs.
	Default StreamsGroup
}

// StreamsGroup is the configuration of one streams group.
type StreamsGroup struct {
	ConsumerGroup               // the same keys, with the prefix streams
	InitialDelay  time.Duration // streams.initial.rebalance.delay.ms
	Standbys      int           // streams.num.standby.replicas
	Warmup        time.Duration // ottla.streams.warmup.ms
	// These two tell clients when to report the offsets of their tasks.
	TaskOffsetInterval    time.Duration // streams.task.offset.interval.ms
	AcceptableRecoveryLag int64         // streams.acceptable.recovery.lag
}

// StreamsAssignor is the name of the only assignor of tasks.
const StreamsAssignor = "sticky"

const (
	warmupKey          = "ottla.streams.warmup.ms"
	streamsAssignorKey = "streams.assignor.name"
)

func (v *values) streamsGroups() StreamsGroups {
	return StreamsGroups{
		Enabled:     slices.ContainsFunc(v.list("group.coordinator.rebalance.protocols"), func(p string) bool { return strings.EqualFold(p, "streams") }),
		MaxSize:     v.int32("group.streams.max.size"),
		MaxStandbys: int(v.int32("group.streams.max.standby.replicas")),
		Default: StreamsGroup{
			ConsumerGroup: ConsumerGroup{
				SessionTimeout:     v.ms("group.streams.session.timeout.ms"),
				HeartbeatInterval:  v.ms("group.streams.heartbeat.interval.ms"),
				AssignmentInterval: v.ms("group.streams.assignment.interval.ms"),
			},
			InitialDelay: v.ms("group.streams.initial.rebalance.delay.ms"),
			Standbys:     int(v.int32("group.streams.num.standby.replicas")),

			TaskOffsetInterval:    v.ms("group.streams.task.offset.interval.ms"),
			AcceptableRecoveryLag: v.int64("group.streams.acceptable.recovery.lag"),
		},
	}
}

// StreamsGroup returns the configuration of a streams group. See ConsumerGroup
// for configs.
func (b *Broker) StreamsGroup(configs map[string]string) StreamsGroup {
	g := b.StreamsGroups.Default
	if len(configs) == 0 {
		return g
	}
	g.ConsumerGroup = b.groupTimes("streams.", configs, g.ConsumerGroup)
	if n, err := strconv.Atoi(strings.TrimSpace(configs["streams.initial.rebalance.delay.ms"])); err == nil {
		g.InitialDelay = time.Duration(n) * time.Millisecond
	}
	if n, err := strconv.Atoi(strings.TrimSpace(configs["streams.num.standby.replicas"])); err == nil {
		g.Standbys = min(n, b.StreamsGroups.MaxStandbys)
	}
	if n, err := strconv.Atoi(strings.TrimSpace(configs[warmupKey])); err == nil {
		g.Warmup = time.Duration(n) * time.Millisecond
	}
	if n, err := strconv.Atoi(strings.TrimSpace(configs["streams.task.offset.interval.ms"])); err == nil {
		g.TaskOffsetInterval = time.Duration(n) * time.Millisecond
	}
	if n, err := strconv.ParseInt(strings.TrimSpace(configs["streams.acceptable.recovery.lag"]), 10, 64); err == nil {
		g.AcceptableRecoveryLag = n
	}
	return g
}
