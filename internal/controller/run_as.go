package controller

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/runas"
)

// Sender is the user who asks for a change of topics or configs. The zero value is nobody in particular.
type Sender struct {
	acl.Caller
	Authorizer *acl.Authorizer
	// User is the name whose quota of partitions applies. It is empty for a node.
	User string
}

type senderKey struct{}

// WithSender returns a context whose decisions are made for a user.
func WithSender(ctx context.Context, s Sender) context.Context {
	return context.WithValue(ctx, senderKey{}, s)
}

// administers reports whether the sender may change ACLs, and so could get the rights of any user.
func (s Sender) administers() bool {
	return s.Authorizer.Probe(s.Caller, acl.Alter, acl.Cluster, acl.ClusterName)
}

// nameOf returns the name of a topic for an error, unless the sender may not know it.
func (s Sender) nameOf(topic string) string {
	if topic == "" || s.Authorizer.Probe(s.Caller, acl.Describe, acl.Topic, topic) {
		return topic
	}
	return "a topic that you may not describe"
}

func isRunAs(at metadata.ConfigResource, name string) bool {
	return name == config.RunAs && runas.TargetKey(at.Type) != ""
}

// withCopiedLetters lets dead letters contain their records if a group gets a dead-letter topic and does not
// say otherwise. A group that keeps its topic is left alone, because others may be able to read that topic.
func withCopiedLetters(v *view, at metadata.ConfigResource, ops []configOp) []configOp {
	current := v.img.Configs(at.Type, at.Name)
	_, decided := current[config.DeadLetterCopy]
	newTopic := false
	for _, op := range ops {
		decided = decided || op.name == config.DeadLetterCopy
		if op.name == config.DeadLetterTopic && op.op == kmsg.IncrementalAlterConfigOpSet && op.value != nil {
			newTopic = trimmed(*op.value) != "" && trimmed(*op.value) != runas.TargetOf(at.Type, current)
		}
	}
	if at.Type != metadata.ResourceGroup || v.forMirror || decided || !newTopic {
		return ops
	}
	return append(slices.Clip(ops), configOp{name: config.DeadLetterCopy, op: kmsg.IncrementalAlterConfigOpSet, value: new("true")})
}

// checkLetterTopicName refuses a name that no topic can have. The group would stop at its first failed record.
func checkLetterTopicName(configs map[string]string) error {
	name := runas.TargetOf(metadata.ResourceGroup, configs)
	if err := ValidTopicName(name); name != "" && err != nil {
		return invalidConfig("%s is not valid. %s", config.DeadLetterTopic, *protocol.MessageOf(err))
	}
	return nil
}

// runAsRecords decides the user of a topic or a group whose configs become next by some operations.
func runAsRecords(v *view, at metadata.ConfigResource, ops []configOp, next map[string]string) (_ []metadata.Message, err error) {
	if runas.TargetKey(at.Type) == "" || v.forMirror {
		return nil, nil
	}
	before := runas.Find(v.img, at.Type, at.Name)
	after := runas.Setting{At: at, Target: runas.TargetOf(at.Type, next)}
	named, deleted := namedUser(ops)
	switch {
	case after.Target == "" && named != "" && named != before.User:
		return nil, invalidConfig("%s has no effect without %s.", config.RunAs, runas.TargetKey(at.Type))
	case after.Target == "":
	case named != "" && (named != before.User || v.sender.administers()):
		after.User, err = v.assignUser(named)
	case v.passesToSender(before, ops, next):
		after.User = v.sender.Text()
	case deleted && before.Assigned(): // the user stays, as a default: a clean-up must not lend an administrator's rights
		user := before.Caller()
		user.Request = kmsg.IncrementalAlterConfigs.Name()
		after.User = user.Text()
	default:
		after.User, after.Copied = before.User, before.Copied
	}
	if len(after.User) > math.MaxInt16 {
		return nil, invalidConfig("%s may have %d bytes. Name a user with fewer groups.", config.RunAs, math.MaxInt16)
	}
	if err == nil && (after.User != before.User || runas.Changes(at.Type, v.img.Configs(at.Type, at.Name), next)) && !v.sender.administers() {
		err = v.sender.requireWholeOwners(after)
	}
	return after.Records(v.img), err
}

func (s Sender) requireWholeOwners(setting runas.Setting) error {
	owner := setting.PartialOwner(s.Authorizer)
	if owner == "" {
		return nil
	}
	return protocol.Errorf(protocol.TopicAuthorizationFailed,
		"%.249s has rights on %.249s, but may not by itself write to its target. The setting would outlast your membership in a group. "+
			"Allow that, or let an administrator name a user in %s.", owner, setting.At.Name, config.RunAs)
}

func namedUser(ops []configOp) (text string, deleted bool) {
	for _, op := range ops {
		switch {
		case op.name != config.RunAs:
		case op.op == kmsg.IncrementalAlterConfigOpDelete || op.value == nil:
			return "", true
		default:
			return strings.TrimSpace(*op.value), false
		}
	}
	return "", false
}

// passesToSender reports whether a change that names no other user makes its sender the user.
// A target that is only repeated does not: tools send all configs, and would undo a revocation.
func (v *view) passesToSender(before runas.Setting, ops []configOp, next map[string]string) bool {
	at := before.At
	if runas.Changes(at.Type, v.img.Configs(at.Type, at.Name), next) {
		return !before.Assigned() || !v.sender.administers()
	}
	return before.User == "" && slices.ContainsFunc(ops, func(op configOp) bool { return op.name == runas.TargetKey(at.Type) })
}

// assignUser returns the user that is stored for a value of ottla.run.as.
func (v *view) assignUser(text string) (string, error) {
	user, err := acl.ParseCaller(text)
	switch {
	case err != nil:
		return "", invalidConfig("%s is %.80q, but %v.", config.RunAs, text, err)
	case !v.sender.administers() && user.Principal == v.sender.Principal:
		return v.sender.Text(), nil // with the address and the groups, or their denials would not count
	case !v.sender.administers():
		return "", protocol.Errorf(protocol.ClusterAuthorizationFailed, "Another user than %s in %s needs the right to alter the cluster.", v.sender.Principal, config.RunAs)
	case user.Request != "": // from a restore or an export
		return text, nil
	}
	if why := (acl.Binding{Principal: user.Principal, Host: acl.Wildcard}).WhyNobody(true); why != "" {
		return "", invalidConfig("%s is %.80q, but %s.", config.RunAs, text, why)
	}
	if node := v.nodeWithout(FeatureACLs); node != "" {
		return "", invalidConfig("%s runs a release that would ignore %s. Upgrade it first.", node, config.RunAs)
	}
	return text, nil
}

// copiedUser stores the user that a mirror has named, unless that is nil. changes are those of the configs.
func copiedUser(v *view, at metadata.ConfigResource, changes map[string]*string, user *string) []metadata.Message {
	if user == nil {
		return nil
	}
	s := runas.Find(v.img, at.Type, at.Name)
	if target := changes[runas.TargetKey(at.Type)]; target != nil {
		s.Target = strings.TrimSpace(*target)
	}
	s.User, s.Copied = *user, true
	return s.Records(v.img)
}
