// Package link has what a mirror and its commands tell each other: the settings and the login of
// the link to the source, and the state of its topics. It is pure.
//
// The JSON of these types is stored in the metadata, sent between releases and printed by the
// commands. So a field's JSON name must not change.
package link

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/pattern"
)

// Settings are what an operator has chosen for a mirror. They hold no secret.
type Settings struct {
	// From are the bootstrap servers of the source.
	From []string `json:"from"`
	// Topics, Exclude and Groups are patterns as pattern.MatchName reads them. Without Topics or Groups all are copied.
	Topics  []string `json:"topics,omitempty"`
	Exclude []string `json:"exclude,omitempty"`
	Groups  []string `json:"groups,omitempty"`
	// NoSchemas leaves out the topic of the source's schema registry.
	NoSchemas bool `json:"no_schemas,omitempty"`
	// ACLs copies those of topics, groups and transactional ids. Principals renames their principals.
	ACLs       bool              `json:"acls,omitempty"`
	Principals map[string]string `json:"principals,omitempty"`
	// Quotas copies the client quotas. Principals renames their users too.
	Quotas bool `json:"quotas,omitempty"`
	// Consistent asks the source for consistent cuts.
	Consistent bool `json:"consistent,omitempty"`
	// Configs are set on each new topic, in place of the source's.
	Configs map[string]string `json:"configs,omitempty"`
	// Replicas is the replication factor of new topics; 0 is the cluster's default, or the source's if that is higher.
	Replicas int16 `json:"replicas,omitempty"`
	// Rate limits the bytes a second that each broker fetches; 0 is no limit.
	Rate int64 `json:"rate_bytes,omitempty"`
	// Memory limits the bytes of memory that each broker uses for copying; 0 is DefaultMemory.
	Memory int64 `json:"memory_bytes,omitempty"`
}

// The limits of Settings.
const (
	DefaultMemory = 32 << 20
	MinMemory     = 1 << 20
	MinRate       = 1 << 10
)

var validName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$`)

// CheckName refuses what cannot be the name of a mirror.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%.80q is not a valid name for a mirror. Use up to 64 letters, digits, '.', '_' and '-'", name)
	}
	return nil
}

// Check returns the first setting that is invalid.
func (s *Settings) Check() error {
	switch {
	case len(s.From) == 0:
		return errors.New("a mirror needs the address of its source")
	case s.Rate != 0 && s.Rate < MinRate:
		return fmt.Errorf("the rate must be at least %d bytes a second, or 0 for no limit", MinRate)
	case s.Memory != 0 && s.Memory < MinMemory:
		return fmt.Errorf("the memory must be at least %d bytes", MinMemory)
	case s.Replicas < 0:
		return errors.New("the replication factor must be positive")
	case len(s.Principals) > 0 && !s.ACLs && !s.Quotas:
		return errors.New("principals are renamed only in ACLs and quotas, which this mirror does not copy")
	}
	for _, addr := range s.From {
		if _, _, err := net.SplitHostPort(addr); err != nil || strings.ContainsAny(addr, "@/ ") { // not quoted: it may have a password
			return errors.New("each address of the source must be host:port")
		}
	}
	for _, text := range slices.Concat(s.Topics, s.Exclude) {
		if err := pattern.CheckTopicName(text); err != nil {
			return err
		}
	}
	for _, from := range slices.Sorted(maps.Keys(s.Principals)) {
		if to := s.Principals[from]; !strings.Contains(from, ":") || !strings.Contains(to, ":") {
			return fmt.Errorf("%.80q and %.80q must be principals such as User:alice", from, to)
		}
	}
	return checkConfigs(s.Configs)
}

func checkConfigs(configs map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if err := config.ValidateTopicConfig(name, configs[name]); err != nil {
			return err
		}
		if strings.HasPrefix(name, "ottla.mirror.") || strings.HasPrefix(name, "ottla.delay.") || strings.HasPrefix(name, "ottla.restore.") {
			return fmt.Errorf("%s cannot be set for the topics of a mirror", name)
		}
	}
	return nil
}

// SelectsTopic tells whether a topic of the source is to be copied. A name that begins with an
// underscore belongs to a service of that cluster, so it needs a pattern that begins with one.
func (s *Settings) SelectsTopic(name string) bool {
	switch {
	case pattern.MatchAnyName(s.Exclude, name):
		return false
	case name == config.SchemasTopic:
		return !s.NoSchemas
	case config.IsInternal(name), strings.HasPrefix(name, acl.SavedPrefix) && IsSaved(name):
		return false
	case strings.HasPrefix(name, "_"):
		return slices.ContainsFunc(s.Topics, func(text string) bool { return text[0] == '_' && pattern.MatchName(text, name) })
	}
	return len(s.Topics) == 0 || pattern.MatchAnyName(s.Topics, name)
}

// SelectsGroup tells whether the offsets of a group are to be copied.
// The progress of redrives always is: without it, the letters of a promoted topic would repeat.
func (s *Settings) SelectsGroup(name string) bool {
	return len(s.Groups) == 0 || pattern.MatchAnyName(s.Groups, name) || strings.HasPrefix(name, acl.RedrivePrefix)
}

// CopiesACLs tells whether a mirror copies those of a type. The others would give rights to the cluster itself.
func CopiesACLs(t acl.ResourceType) bool {
	return t == acl.Topic || t == acl.Group || t == acl.TransactionalID
}

// Login is how the brokers connect to the source. All of it is secret.
type Login struct {
	// Settings are those of a Java client: security.protocol, ssl.* and sasl.*.
	Settings map[string]string `json:"settings,omitempty"`
	// Files has the files that they name. A broker reads none of its own for a mirror: the right to
	// create one would reveal the broker's keys.
	Files map[string][]byte `json:"files,omitempty"`
	// Variables are those of the environment that name such files, each NAME=value.
	Variables []string `json:"variables,omitempty"`
}

func (Login) String() string { return "[hidden]" }

// GoString hides the login from %#v.
func (l Login) GoString() string { return l.String() }

// Link is a mirror without its topics and its login.
type Link struct {
	Settings
	// SourceID is the id of the source cluster.
	SourceID string `json:"source_cluster_id"`
	// Paused and Promoted are set for the whole mirror. It then follows no new topics and no ACLs.
	Paused   bool `json:"paused"`
	Promoted bool `json:"promoted"`
	// CutMs is the time of the cut that a failover has chosen, while the mirror is paused for it.
	CutMs int64 `json:"chosen_cut_ms,omitempty"`
	// OpenedCutMs is the time of the cut that a failover has opened. The releases before 0.6.0 leave it 0.
	OpenedCutMs int64 `json:"opened_cut_ms,omitempty"`
	// Former is of the mirror that a reversal has replaced with this one. The next reversal restores it.
	Former Former `json:"former,omitzero"`
	// Home is set after an odd number of reversals: the first source follows its standby.
	Home bool `json:"home,omitempty"`
	// Reversals counts them from release 0.6.0 on, and so tells which of two opposite mirrors is newer.
	Reversals int `json:"reversals,omitempty"`
}

// Former has the Settings that belong to the cluster which receives the records.
type Former struct {
	Configs  map[string]string `json:"configs,omitempty"`
	Replicas int16             `json:"replicas,omitempty"`
}

// ACLKey stands for an ACL in Sync.StandbyACLs. It is stored.
func ACLKey(b acl.Binding) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %x %d %x %x %d %d", b.Type, b.Name, b.Pattern, b.Principal, b.Host, b.Operation, b.Permission))
	return hex.EncodeToString(sum[:8])
}
