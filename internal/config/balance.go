package config

import "time"

// The keys of balancing that other packages name.
const (
	BalanceModeKey     = "ottla.balance.mode"
	BalanceDiskPercent = "ottla.balance.disk.max.percent"
	// TopicBalance is false on a topic that opts out.
	TopicBalance = "ottla.balance.enable"
	// BalanceMoves is set on a topic while the controller moves its partitions.
	BalanceMoves = "ottla.balance.moves"
)

// BalanceMode is what the controller may do by itself.
type BalanceMode string

// The values of ottla.balance.mode.
const (
	BalanceOff    BalanceMode = "off"
	BalanceAdvise BalanceMode = "advise"
	BalanceHeal   BalanceMode = "heal"
	BalanceFull   BalanceMode = "full"
)

// Balance has the settings of balancing.
type Balance struct {
	Mode        BalanceMode   // ottla.balance.mode
	HealAfter   time.Duration // ottla.balance.heal.after.ms
	Interval    time.Duration // ottla.balance.interval.ms
	MaxMoves    int           // ottla.balance.moves.max
	DiskPercent int           // ottla.balance.disk.max.percent
}

var balanceKeys = []Key{
	key(BalanceModeKey, String, "advise",
		"What the controller does about gone brokers and an uneven cluster. advise: health and console show its plan. heal: it replaces "+
			"the replicas of a broker that is gone. full: it also fills new brokers, spreads partitions over racks, and evens out "+
			"bytes and leaders' traffic. off: it makes no plan.",
		oneOf("off", "advise", "heal", "full"), clusterWide, used),
	key("ottla.balance.heal.after.ms", Long, "900000",
		"Milliseconds for which a broker must be down before it counts as gone.",
		atLeast(1000), clusterWide, used),
	key("ottla.balance.interval.ms", Long, "30000",
		"Milliseconds between two reports of a broker's load, and between two plans. The waits of balancing are multiples of it.",
		between(100, 3_600_000), clusterWide, used),
	key("ottla.balance.moves.max", Int, "5",
		"Number of partitions that the controller moves at a time. A broker sends or receives at most two of them.",
		between(1, 100), clusterWide, used),
	key(BalanceDiskPercent, Int, "85",
		"How full a move that the controller or the command ottla plans may make a disk, in percent. With ottla.balance.mode=full, a fuller disk gives replicas away.",
		between(1, 99), clusterWide, used),
}

func (v *values) balance() Balance {
	return Balance{
		Mode: BalanceMode(v.str(BalanceModeKey)), HealAfter: v.ms("ottla.balance.heal.after.ms"), Interval: v.ms("ottla.balance.interval.ms"),
		MaxMoves: int(v.int32("ottla.balance.moves.max")), DiskPercent: int(v.int32(BalanceDiskPercent)),
	}
}
