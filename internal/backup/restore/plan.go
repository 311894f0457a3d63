package restore

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/raft"
)

// Plan is what all nodes of the new cluster must agree on. Each derives the same metadata from
// it, so they need not reach each other.
type Plan struct {
	Point point.Name
	// First is the only voter at first, and the node that copies the objects of tiered topics. So
	// the cluster cannot run without them.
	First int32
	// SeparateDir says that its metadata.log.dir is not among its log.dirs.
	SeparateDir bool
	// Brokers get the replicas. They are sorted.
	Brokers []int32
	// Racks has the rack of each of the brokers, or is empty.
	Racks []string
	// Seed is random. The new ids are derived from it.
	Seed [16]byte
	// Scanned names the old cluster if it is restored without a point. Point then has the time of
	// the restore, and a hash of what the bucket had.
	Scanned string
	// Topics are the selected ones, sorted. Without any, all are.
	Topics []string
	// AllowLoss goes past the faulty objects that the first node has found. Lost has their ids,
	// sorted. All nodes skip just these, also if one is back, so that replicas are equal.
	AllowLoss bool
	Lost      []uint64
	// Erasures is the point that knows which keys to leave out, or zero if there are none.
	Erasures point.Name
}

// NewPlan makes the plan on the first node. Without brokers, the voters of its configuration are
// the brokers, or the node alone.
func NewPlan(cfg *config.Broker, name point.Name, brokers []int32, seed [16]byte) (Plan, error) {
	voters := []int32{cfg.NodeID}
	for _, v := range cfg.Voters {
		voters = append(voters, v.ID)
	}
	switch {
	case !cfg.ControllerRole || slices.Min(voters) != cfg.NodeID:
		return Plan{}, errors.New("begin on the controller with the lowest node.id, and give this node the --plan that it prints")
	case len(brokers) > 0:
	case cfg.BrokerRole && (len(cfg.Voters) > 0 || cfg.Standalone()):
		brokers = voters
	default:
		return Plan{}, errors.New("the configuration does not say which nodes are brokers: list their ids with --broker-ids")
	}
	p := Plan{Point: name, First: cfg.NodeID, SeparateDir: folders(cfg)[0].number == separateDir, Brokers: sortedSet(brokers), Seed: seed}
	return p, p.check(cfg)
}

func sortedSet[T cmp.Ordered](items []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(items)))
}

// Selects tells whether the plan is what a selection of topics gives on a node.
func (p Plan) Selects(topics []string, cfg *config.Broker) bool {
	return slices.Equal(p.Topics, sortedSet(topics)) || slices.Equal(p.Topics, sortedSet(append(slices.Clip(topics), cfg.Security.AuditTopic)))
}

// check tells why a node cannot follow the plan.
func (p Plan) check(cfg *config.Broker) error {
	first := cfg.NodeID == p.First
	switch {
	case len(p.Brokers) == 0 || p.Brokers[0] < 0:
		return fmt.Errorf("%v are not valid ids of brokers", p.Brokers)
	case slices.Contains(p.Brokers, cfg.NodeID) && !cfg.BrokerRole:
		return fmt.Errorf("--broker-ids lists node %d among the brokers %v, but its process.roles does not make it a broker. Begin again with other --broker-ids", cfg.NodeID, p.Brokers)
	case first && (!cfg.ControllerRole || p.SeparateDir != (folders(cfg)[0].number == separateDir)):
		return fmt.Errorf("node %d has made the plan with other roles or folders: begin again", cfg.NodeID)
	case cfg.Standalone() && (!first || len(cfg.Controllers) == 0 && !slices.Equal(p.Brokers, []int32{cfg.NodeID})):
		return fmt.Errorf("the plan is for the brokers %v, but node %d is configured to run alone: give it controller.quorum.voters", p.Brokers, cfg.NodeID)
	}
	return p.checkRack(cfg)
}

func (p Plan) voter() raft.ReplicaKey {
	if p.SeparateDir {
		return raft.ReplicaKey{NodeID: p.First, DirectoryID: p.dirID(p.First, separateDir)}
	}
	return raft.ReplicaKey{NodeID: p.First, DirectoryID: p.dirID(p.First, 0)}
}

// The version changes when the same plan would give other folders. A plan without racks and erasures
// keeps the first; each of them adds its number.
const planVersion, planWithRacks, planWithErasures = 1, 1, 2

// String returns the plan as one word with a checksum.
func (p Plan) String() string {
	b := kbin.AppendBool(kbin.AppendUuid([]byte{planVersion}, p.Seed), p.SeparateDir)
	if len(p.Racks) > 0 {
		b[0] += planWithRacks
	}
	b = appendName(b, p.Point)
	if p.Erasures != (point.Name{}) {
		b[0] += planWithErasures
		b = appendName(b, p.Erasures)
	}
	b = kbin.AppendVarlong(kbin.AppendVarlong(b, int64(p.First)), int64(len(p.Brokers)))
	for _, id := range p.Brokers {
		b = kbin.AppendVarint(b, id)
	}
	for _, rack := range p.Racks {
		b = kbin.AppendCompactString(b, rack)
	}
	b = p.appendChoices(b)
	return base64.RawURLEncoding.EncodeToString(kbin.AppendUint32(b, point.Checksum(b)))
}

func appendName(b []byte, name point.Name) []byte {
	for _, n := range []int64{name.Series.Number, int64(name.Series.Random), name.Number, name.Time} {
		b = kbin.AppendVarlong(b, n)
	}
	return b
}

func readName(r *kbin.Reader) point.Name {
	return point.Name{Series: point.Series{Number: r.Varlong(), Random: uint64(r.Varlong())}, Number: r.Varlong(), Time: r.Varlong()}
}

// appendChoices adds nothing to a plan without any, so that it gives the ids that it always gave.
func (p Plan) appendChoices(b []byte) []byte {
	if len(p.Topics) == 0 && !p.AllowLoss && p.Scanned == "" {
		return b
	}
	b = kbin.AppendCompactString(b, p.Scanned)
	b = kbin.AppendBool(kbin.AppendCompactString(b, strings.Join(p.Topics, " ")), p.AllowLoss)
	for _, id := range p.Lost {
		b = kbin.AppendInt64(b, int64(id))
	}
	return b
}

func (p *Plan) readChoices(r *kbin.Reader) {
	if len(r.Src) <= crc32.Size {
		return
	}
	p.Scanned, p.Topics, p.AllowLoss = r.CompactString(), strings.Fields(r.CompactString()), r.Bool()
	for len(r.Src) > crc32.Size && r.Ok() {
		p.Lost = append(p.Lost, uint64(r.Int64()))
	}
}

// ParsePlan is the inverse of Plan.String.
func ParsePlan(text string) (p Plan, _ error) {
	b, _ := base64.RawURLEncoding.DecodeString(text) // the comparison finds all errors
	r := kbin.Reader{Src: b}
	parts := r.Int8() - planVersion
	p.Seed, p.SeparateDir = r.Uuid(), r.Bool()
	p.Point = readName(&r)
	if parts&planWithErasures != 0 {
		p.Erasures = readName(&r)
	}
	p.First = r.Varint()
	for n := r.Varint(); n > 0 && r.Ok(); n-- {
		p.Brokers = append(p.Brokers, r.Varint())
	}
	for i := 0; parts&planWithRacks != 0 && i < len(p.Brokers); i++ {
		p.Racks = append(p.Racks, r.CompactString())
	}
	p.readChoices(&r)
	if p.String() != text {
		return Plan{}, fmt.Errorf("%q is not a plan. Copy the whole plan from the first node, and use the same version of Ottla", text)
	}
	return p, nil
}

// id derives a new id. It has the form of Kafka's: version 4, and no hyphen at the beginning.
func (p Plan) id(format string, args ...any) metadata.UUID {
	sum := sha256.Sum256(fmt.Appendf([]byte(p.String()), format, args...))
	sum[0], sum[6], sum[8] = sum[0]&0x7f, sum[6]&0x0f|0x40, sum[8]&0x3f|0x80
	return metadata.UUID(sum[:16])
}

// dirID is the id of a node's folder.
func (p Plan) dirID(node int32, folder int) metadata.UUID { return p.id("folder %d %d", node, folder) }
