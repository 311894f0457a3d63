package config

// The keys of a delay topic.
const (
	DelayTarget  = "ottla.delay.target"
	DelayDefault = "ottla.delay.default.ms"
	DelayMax     = "ottla.delay.max.ms"
	DelayPaused  = "ottla.delay.paused"
)

// DelayTransactionalIDs begins the transactional ids with which leaders deliver.
const DelayTransactionalIDs = "__ottla_delay-"

// Delay is the part of a topic's config that makes it a delay topic.
type Delay struct {
	// Target is empty for other topics.
	Target           string
	DefaultMs, MaxMs int64
	Paused           bool
}

// DelayNeeds are the configs that a delay topic stores. They are Kafka's own, so that
// pending records stay also where the keys above are unknown.
var DelayNeeds = [][2]string{
	{"cleanup.policy", "delete"},
	{"message.timestamp.type", "LogAppendTime"},
	{"retention.bytes", "-1"},
	{"retention.ms", "-1"},
	{"unclean.leader.election.enable", "false"},
}

const maxDelayMs = 100 * 365 * 24 * 60 * 60 * 1000

// delayKeys: Topic: delayed delivery.
var delayKeys = []Key{
	key(DelayTarget, String, null,
		"Makes this a delay topic: each record goes to the same partition of the named topic when it is due, and is then deleted here.",
		nonEmpty, extension, used),
	key(DelayDefault, Long, "0",
		"Milliseconds by which a delay topic delays a record that has no header for it. A change also applies to pending records.",
		between(0, maxDelayMs), extension, used),
	key(DelayMax, Long, "604800000",
		"Longest delay in milliseconds that a header may ask for. A pending record keeps all later ones of its partition on disk.",
		between(0, maxDelayMs), extension, used),
	key(DelayPaused, Boolean, "false",
		"Whether a delay topic takes records without delivering any. A restored topic begins paused.",
		extension, used),
}
