package config

import "strings"

// The configs that a mirror sets.
const (
	// MirrorName and MirrorState are set on a topic until it is promoted.
	MirrorName  = "ottla.mirror.name"
	MirrorState = "ottla.mirror.state"
	// PruneKeep is set on the topics of a mirror when a reversal deletes it.
	PruneKeep = "ottla.prune.keep"
	// SourceDefaults lists the configs that a mirror has copied from defaults of the source's brokers. It is no key of a topic:
	// DescribeConfigs shows it as a default, and CreateTopics takes it from a restore.
	SourceDefaults = "ottla.source.defaults"
	// MirrorLogin is the secret of a mirror. It is stored with the mirror, and is no key of a broker.
	MirrorLogin = "ottla.mirror.login"
)

// DescribeSourceDefaults returns the entry SourceDefaults.
func DescribeSourceDefaults(names []string) Entry {
	return Entry{Name: SourceDefaults, Value: new(strings.Join(names, ",")), Type: List, ReadOnly: true, Source: SourceDefault, IsDefault: true}
}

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
		extension, used),
	key(MirrorState, String, null,
		"What the mirror does with this topic, as `ottla mirror status` shows it. While it is set, clients cannot write the topic.",
		extension, used),
	key(PruneKeep, Boolean, "false",
		"Whether `ottla apply --prune` keeps the topic although the file does not list it. `ottla mirror reverse` sets it on the topics "+
			"that the mirror has created. Pruning with a file that lists the topic deletes it.",
		extension, used),
}

// MirrorCredentials is the key by which an operator lends a broker's identity in AWS to mirrors.
const MirrorCredentials = "ottla.mirror.aws.credentials"

// mirrorLoginKeys: Mirrors. None is dynamic, or the right to alter configs would give that identity.
var mirrorLoginKeys = []Key{
	key(MirrorCredentials, String, "none",
		"The identity of this broker that a mirror uses for AWS_MSK_IAM if its login has no key. Whoever may create a mirror can then read "+
			"what that identity and the roles that trust it may read in MSK. "+
			"web-identity: AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN. instance-role: the role of the EC2 instance or container.",
		oneOf("none", "web-identity", "instance-role"), used),
	key(MirrorCredentials+".endpoint", String, null,
		"URL of the token service for web-identity, or of the metadata service for instance-role. Not set: Amazon's.",
		used),
	key("ottla.mirror.aws.role.endpoint", String, null,
		"URL of the token service at which a mirror assumes the awsRoleArn of its login. Not set: Amazon's.",
		used),
}

// MirrorAWS has these keys, and the variables of Bucket.
type MirrorAWS struct {
	Credentials, CredentialsEndpoint, RoleEndpoint string
	Variables                                      map[string]Secret
}

// MirrorAWS must be called on the snapshot of Load.
func (b *Broker) MirrorAWS() MirrorAWS {
	return MirrorAWS{
		Credentials: b.values.str(MirrorCredentials), CredentialsEndpoint: b.values.str(MirrorCredentials + ".endpoint"),
		RoleEndpoint: b.values.str("ottla.mirror.aws.role.endpoint"), Variables: b.Bucket.Variables,
	}
}
