// Package quota limits what a client may take from a node: bytes per second,
// request time, partition mutations, new connections and storage (KIP-13, 55, 124,
// 599, 612).
//
// The quotas are in the metadata. Each node measures its own clients and computes
// throttle times. Packages api and server do the waiting.
//
// Start reading at Manager, then account (how a rate is measured).
package quota

import (
	"math"
	"net/netip"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// Kind is what a quota limits.
type Kind int8

// The kinds, with the units of what is charged.
const (
	Produce    Kind = iota // bytes
	Fetch                  // bytes
	Request                // hundredths of a second
	Mutation               // partitions created or deleted
	Connection             // connections
	Storage                // bytes in topics; not a rate
	Logins                 // open connections; not a rate
)

// StorageKey is the name of the storage quota, as a client quota and as a config
// of a topic.
const StorageKey = "ottla.quota.storage.bytes"

// keys are the names of the quotas, by Kind.
var keys = []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate", StorageKey, ConnectionsKey}

// Client is who is charged. For Connection, User is the IP address.
type Client struct{ User, ID string }

// match says how a rule names the user, or the client id.
type match int8

const (
	absent    match = iota // not at all: all of them share one account
	byDefault              // as <default>: each has its own account
	exactly
)

// level is the form of a rule's entity.
type level struct{ user, id match }

// precedence is the order in which Kafka looks for a client's quota.
var precedence = []level{
	{exactly, exactly}, {exactly, byDefault}, {exactly, absent},
	{byDefault, exactly}, {byDefault, byDefault}, {byDefault, absent},
	{absent, exactly}, {absent, byDefault},
}

// key names a rule or an account.
type key struct {
	kind  Kind
	level level
	Client
}

// keep removes the names that the level matches less closely than least.
func (k key) keep(least match) key {
	if k.level.user < least {
		k.User = ""
	}
	if k.level.id < least {
		k.ID = ""
	}
	return k
}

// rules are the client quotas of an image. They are immutable.
type rules struct {
	limits map[key]float64
	levels [Logins + 1][]level // those with a rule, in the order of precedence
}

// newRules returns nil if there are no quotas. It skips those of a newer version.
func newRules(image *metadata.Image) *rules {
	r, used := &rules{limits: map[key]float64{}}, map[key]bool{}
	for q := range image.ClientQuotas() {
		k := keyOf(q.Entity)
		for name, limit := range q.Values {
			if k.kind = Kind(slices.Index(keys, name)); k.kind >= 0 && limit > 0 {
				r.limits[k], used[key{kind: k.kind, level: k.level}] = limit, true
			}
		}
	}
	if len(r.limits) == 0 {
		return nil
	}
	for kind := range Logins + 1 {
		r.levels[kind] = slices.DeleteFunc(slices.Clone(precedence), func(l level) bool { return !used[key{kind: kind, level: l}] })
	}
	return r
}

func keyOf(entity []metadata.QuotaEntity) (k key) {
	for _, part := range entity {
		how, name := byDefault, ""
		if part.EntityName != nil {
			how, name = exactly, *part.EntityName
		}
		if ip, err := netip.ParseAddr(name); err == nil && part.EntityType == typeIP {
			name = addressName(ip)
		}
		if part.EntityType == typeClientID {
			k.level.id, k.ID = how, name
		} else {
			k.level.user, k.User = how, name
		}
	}
	return k
}

func addressName(ip netip.Addr) string { return ip.Unmap().WithZone("").String() }

// find returns the client's account and its limit, which is 0 if there is none.
func (r *rules) find(kind Kind, c Client) (account key, limit float64) {
	if r == nil {
		return key{}, 0
	}
	for _, l := range r.levels[kind] {
		k := key{kind, l, c}
		if limit, ok := r.limits[k.keep(exactly)]; ok {
			return k.keep(byDefault), limit
		}
	}
	return key{}, 0
}

// The types of the parts of an entity.
const (
	typeUser     = "user"
	typeClientID = "client-id"
	typeIP       = "ip"
)

// maxName bounds a name in an entity, in bytes.
const maxName = 1024

func invalid(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidRequest, format, args...)
}

// CheckEntity refuses an entity that cannot have quotas, with INVALID_REQUEST.
func CheckEntity(entity []metadata.QuotaEntity) error {
	if len(entity) == 0 {
		return invalid("Invalid empty client quota entity")
	}
	for i, part := range entity {
		switch t, name := part.EntityType, part.EntityName; {
		case t != typeUser && t != typeClientID && t != typeIP:
			return invalid("Unhandled client quota entity type: %.100s", t)
		case i > 1 || i == 1 && t == entity[0].EntityType:
			return invalid("Invalid quota entity combination, an entity has one user and one client id at most.")
		case name != nil && *name == "":
			return invalid("Empty %s not supported", t)
		case name != nil && len(*name) > maxName:
			return invalid("A %s can have %d bytes at most.", t, maxName)
		case t == typeIP && len(entity) > 1:
			return invalid("Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId") //nolint:misspell // Kafka's text
		case t == typeIP && name != nil:
			if _, err := netip.ParseAddr(*name); err != nil {
				return invalid("%s is not a valid IP or resolvable host.", *name)
			}
		}
	}
	return nil
}

// CheckValue refuses a quota that a valid entity cannot have, with INVALID_REQUEST.
func CheckValue(entity []metadata.QuotaEntity, name string, value float64) error {
	counts := name == PartitionsKey || name == ConnectionsKey
	switch kind := Kind(slices.Index(keys, name)); {
	case counts && !isUser(entity):
		return invalid("Only a user can have the quota %s. Name a user or the default user, without a client id.", name)
	case kind < 0 && name != PartitionsKey || (kind == Connection) != (entity[0].EntityType == typeIP):
		return invalid("Invalid configuration key %.100s", name)
	case value <= 0 || math.IsNaN(value):
		return invalid("Quota %s must be greater than 0", name)
	case (kind == Connection || counts) && value > math.MaxInt32:
		return invalid("Proposed value for %s is too large for an INT.", name)
	case (kind == Request || kind == Mutation) && !math.IsInf(value, 1):
	case value > math.MaxInt64:
		return invalid("Proposed value for %s is too large for a LONG.", name)
	case math.Mod(value, 1) > 1e-6, counts && value < 1:
		return invalid("%s cannot be a fractional value.", name)
	}
	return nil
}
