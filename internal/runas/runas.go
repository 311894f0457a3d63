// Package runas knows for which user the broker delivers the records of a delay topic, and
// writes the dead letters of a group. It does no I/O.
//
// Clients see the user as the config ottla.run.as. It is stored beside the configs, under resource
// types of its own: Apache Kafka would refuse to alter a resource with an unknown key.
//
// Start reading at Setting. controller/run_as.go decides who the user is.
package runas

import (
	"iter"
	"maps"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
)

// Setting is a config by which the broker writes to a topic for a user.
type Setting struct {
	At metadata.ConfigResource
	// Target is the topic that is written. It is empty if the resource has no such config.
	Target string
	// User has the form of acl.Caller.Text. It is empty if the user is unknown, as after release 0.4.0.
	User string
	// Copied is set if a mirror has named the user.
	Copied bool
}

// The keys under which a Setting is stored.
const (
	userKey   = "user"
	targetKey = "target"
	copiedKey = "copied"
)

var storedAs = map[metadata.ResourceType]metadata.ResourceType{
	metadata.ResourceTopic: metadata.ResourceTopicUser,
	metadata.ResourceGroup: metadata.ResourceGroupUser,
}

// TargetKey returns the config that names the target, or "" for a type of resource that has none.
func TargetKey(t metadata.ResourceType) string {
	switch t {
	case metadata.ResourceTopic:
		return config.DelayTarget
	case metadata.ResourceGroup:
		return config.DeadLetterTopic
	}
	return ""
}

// TargetOf returns the target in the configs of a topic or a group.
func TargetOf(t metadata.ResourceType, configs map[string]string) string {
	return strings.TrimSpace(configs[TargetKey(t)])
}

// Changes reports whether other configs make the broker write elsewhere, or write more.
func Changes(t metadata.ResourceType, before, after map[string]string) bool {
	return TargetOf(t, before) != TargetOf(t, after) || Copies(after) && !Copies(before)
}

// Copies reports whether the dead letters of a group have the content of their records.
func Copies(configs map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(configs[config.DeadLetterCopy]), "true")
}

// Find returns the setting of a topic or a group.
func Find(img *metadata.Image, t metadata.ResourceType, name string) Setting {
	s := Setting{At: metadata.ConfigResource{Type: t, Name: name}, Target: TargetOf(t, img.Configs(t, name))}
	// Apache Kafka may have changed the target since.
	if stored := img.Configs(storedAs[t], name); s.Target != "" && stored[targetKey] == s.Target {
		s.User, s.Copied = stored[userKey], stored[copiedKey] != ""
	}
	return s
}

// All returns the settings of a cluster.
func All(img *metadata.Image) iter.Seq[Setting] {
	return func(yield func(Setting) bool) {
		for at, configs := range img.AllConfigs() {
			if TargetKey(at.Type) != "" && TargetOf(at.Type, configs) != "" && !yield(Find(img, at.Type, at.Name)) {
				return
			}
		}
	}
}

// Configs returns those of a topic or a group, with ottla.run.as. The map must not be changed.
func Configs(img *metadata.Image, t metadata.ResourceType, name string) map[string]string {
	configs := img.Configs(t, name)
	if s := Find(img, t, name); s.User != "" {
		configs = maps.Clone(configs)
		configs[config.RunAs] = s.User
	}
	return configs
}

// Caller returns the user. It has no principal if the user is unknown.
func (s Setting) Caller() acl.Caller {
	user, _ := acl.ParseCaller(s.User) // the controller has checked it
	return user
}

// Assigned reports whether somebody has named the user. Otherwise it is taken from a request.
func (s Setting) Assigned() bool { return s.User != "" && s.Caller().Request == "" }

// Records returns those that store the setting. Without a user they delete it.
func (s Setting) Records(img *metadata.Image) (records []metadata.Message) {
	next := map[string]string{}
	if s.User != "" {
		next[userKey], next[targetKey] = s.User, s.Target
		if s.Copied {
			next[copiedKey] = "true"
		}
	}
	t := storedAs[s.At.Type]
	for _, key := range []string{userKey, targetKey, copiedKey} {
		if old, _ := img.Config(t, s.At.Name, key); old == next[key] {
			continue
		}
		record := &metadata.ConfigRecord{ResourceType: t, ResourceName: s.At.Name, Name: key}
		if value := next[key]; value != "" {
			record.Value = &value
		}
		records = append(records, record)
	}
	return records
}
