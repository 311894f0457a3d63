package config

// The configs that a mirror sets.
const (
	// MirrorName and MirrorState are set on a topic until it is promoted.
	MirrorName  = "ottla.mirror.name"
	MirrorState = "ottla.mirror.state"
	// PruneKeep is set on the topics of a mirror when a reversal deletes it.
	PruneKeep = "ottla.prune.keep"
	// MirrorLogin is the secret of a mirror. It is stored with the mirror, and is no key of a broker.
	MirrorLogin = "ottla.mirror.login"
)

// MirrorPhase is a value of MirrorState. It is empty for a topic that clients may write.
type MirrorPhase string

// The phases of a mirrored topic. A promotion leads through Promoting or FailingOver, and then Ending.
const (
	// Held is the old side of a reversal: it takes only the markers of its own transactions.
	Held      MirrorPhase = "held"
	Mirroring MirrorPhase = "mirroring"
	Paused    MirrorPhase = "paused"
	// Promoting goes back to Mirroring if the source turns out to have more.
	Promoting   MirrorPhase = "promoting"
	FailingOver MirrorPhase = "failing-over"
	// Ending has its last offsets from the source, and aborts their open transactions.
	Ending MirrorPhase = "ending"
)

// Copies tells whether the log is that of another cluster, which alone ends its transactions.
func (p MirrorPhase) Copies() bool { return p != "" && p != Held }

// mirrorKeys: Topic: mirrors.
var mirrorKeys = []Key{
	key(MirrorName, String, null,
		"The mirror that copies this topic from another cluster. The cluster sets it, and deletes it when the topic is promoted.",
		extension, used, since("0.4.0")),
	key(MirrorState, String, null,
		"What the mirror does with this topic, as `ottla mirror status` shows it. While it is set, clients cannot write the topic.",
		extension, used, since("0.4.0")),
	key(PruneKeep, Boolean, "false",
		"Whether `ottla apply --prune` keeps the topic although the file does not list it. `ottla mirror reverse` sets it on the topics "+
			"that the mirror has created. Pruning with a file that lists the topic deletes it. It can stay for a rollback to 0.4.0.",
		extension, used, since("0.5.0")),
}
