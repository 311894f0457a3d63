package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/service"
)

// The names of a mirror's notes in the metadata. Each is JSON, and so is config.MirrorLogin before its encryption.
const (
	settingsNote = "settings"
	aclsNote     = "acls"
	floorsNote   = "floors"
	adoptedNote  = "adopted-acls"
	standbyNote  = "standby-acls"
	topicNotes   = "topic/"
	groupNotes   = metadata.GroupNotes

	// quotasNote has link.Settings.Quotas, which release 0.4.0 may have dropped from settingsNote.
	quotasNote        = "copies-quotas"
	differencesNote   = "differences"
	deletedGroupNotes = "deleted-group/"
	groupConfigNotes  = "group-configs/"
	quotaNotes        = "quota/"
)

// state is one version of a mirror's notes. It is immutable.
type state struct {
	link.Link
	version int64
	// stored has the text of each note.
	stored map[string]string
	login  string
	// acls are those that the mirror has created.
	acls []acl.Binding
	// adopted are those of the source for which this cluster had its own before a reversal. Release 0.4.0 leaves it nil.
	adopted []acl.Binding
	// standbyACLs is link.Sync.StandbyACLs.
	standbyACLs []string
	// groups are those whose offsets it has copied, and which the source still has.
	groups []string
	// deleted are those that only this cluster still has.
	deleted     []string
	differences siteDifferences
	// values has the notes of each valueKind, by their names.
	values values
	notes  map[string]*note
	// floors is nil until a consistent cut is stored.
	floors *floors
	// names are the keys of notes, sorted.
	names []string
}

// note is what lasts of a topic.
type note struct {
	// ID is empty until the topic is promoted. SourceID is empty if the source has no topic ids.
	ID       string `json:"id,omitempty"`
	SourceID string `json:"source_id,omitempty"`
	// Configs are those of the source when they were last followed.
	Configs map[string]string `json:"configs,omitempty"`
	// Former is the source's config.FormerTopics.
	Former string `json:"former,omitempty"`
	// SinceMs is when the copying began. At CurrentMs all partitions had all that the source had.
	SinceMs   int64 `json:"since_ms"`
	CurrentMs int64 `json:"current_ms,omitempty"`
	// Starts has the source's log start of each partition at SinceMs, or -1 if the source did not tell it.
	// A reversal and the releases before 0.6.0 store none.
	Starts []int64 `json:"starts,omitempty"`
	// AcceptMs is when an operator accepted a loss. That holds for a partition until it is current.
	AcceptMs int64 `json:"accept_ms,omitempty"`
	// Diverged has the first difference of each partition that must not go on.
	Diverged map[int32]string `json:"diverged,omitempty"`
	Cuts     []link.Cut       `json:"cuts,omitempty"`
	// Undone has the cuts of a promotion while it is being taken back. With Replaced they are 0, and the topic is to be deleted.
	Undone   []link.Cut `json:"undone,omitempty"`
	Replaced bool       `json:"replaced,omitempty"`
	// Partial is set if a failover has made the cuts.
	Partial bool `json:"partial,omitempty"`
	// Groups has the last usable positions in this topic. It is set with the cuts.
	Groups link.Groups `json:"groups,omitempty"`
	// AllRedrives is that of former.Topic.
	AllRedrives bool `json:"all_redrives,omitempty"`
	// Own is set if a reversal took the topic from this cluster. The logs had all that the source had at CompleteMs, if that is set.
	Own        *ownSettings `json:"own,omitempty"`
	CompleteMs int64        `json:"complete_ms,omitempty"`
	// Marked is that of link.Command.
	Marked map[int32]link.Cut `json:"marked,omitempty"`
	// Promotion is set together with ID, except by release 0.4.0.
	Promotion *link.Promotion `json:"promotion,omitempty"`
}

func (n *note) promoted() bool { return n != nil && n.ID != "" }

// recreated tells whether the source's topic with an id is another than the one that was copied.
func (n *note) recreated(sourceID string) bool {
	return n.SourceID != "" && sourceID != "" && sourceID != n.SourceID
}

// beginsLate tells whether a mirror with a retention of its own lacks the first records of a topic.
// Any other mirror would have deleted those records too.
func (n *note) beginsLate(topic string, overrides map[string]string) bool {
	ownRetention := overrides["retention.ms"] != "" || overrides["retention.bytes"] != ""
	return ownRetention && !n.deletesDone(topic) && slices.ContainsFunc(n.Starts, func(start int64) bool { return start > 0 })
}

// firstNeeded returns the next offset that a log with an end must get from the source, or -1 if any will do.
func (n *note) firstNeeded(partition int32, end int64) int64 {
	switch known := int(partition) < len(n.Starts); {
	case end > 0:
		return end
	case known && n.Starts[partition] >= 0:
		return n.Starts[partition]
	case !known && n.Starts != nil, n.CurrentMs != 0: // the partition was added later, or was current while empty
		return 0
	}
	return -1
}

func encode(value any) string {
	text, _ := json.Marshal(value) // these types cannot fail
	return string(text)
}

// as returns the note for controller.MirrorTopic.
func (n *note) as(topic string) map[string]string {
	return map[string]string{topicNotes + topic: encode(n)}
}

// parseState shares the unchanged notes of topics and ACLs with the last state, because those are megabytes in a large mirror.
func parseState(img *metadata.Image, name string, last *state) (*state, error) {
	stored := controller.MirrorNotes(img, name)
	s := &state{version: controller.MirrorVersion(img, name), stored: stored, notes: map[string]*note{}, values: values{}}
	for key, text := range stored {
		var err error
		unchanged := last != nil && last.stored[key] == text
		switch topic, isTopic := strings.CutPrefix(key, topicNotes); {
		case unchanged && isTopic:
			s.notes[topic] = last.notes[topic]
		case unchanged && key == aclsNote:
			s.acls = last.acls
		case unchanged && key == adoptedNote:
			s.adopted = last.adopted
		case isTopic:
			s.notes[topic] = new(note)
			err = json.Unmarshal([]byte(text), s.notes[topic])
		case strings.HasPrefix(key, groupNotes):
			var group string
			group, err = url.PathUnescape(key[len(groupNotes):])
			s.groups = append(s.groups, group)
		case strings.HasPrefix(key, deletedGroupNotes):
			var group string
			group, err = url.PathUnescape(key[len(deletedGroupNotes):])
			s.deleted = append(s.deleted, group)
		case isValuesNote(key):
			var followed map[string]string
			err = json.Unmarshal([]byte(text), &followed)
			s.values[key] = followed
		case key == differencesNote:
			err = json.Unmarshal([]byte(text), &s.differences)
		case key == settingsNote:
			err = json.Unmarshal([]byte(text), &s.Link)
		case key == floorsNote:
			err = json.Unmarshal([]byte(text), &s.floors)
		case key == aclsNote:
			err = json.Unmarshal([]byte(text), &s.acls)
		case key == standbyNote:
			err = json.Unmarshal([]byte(text), &s.standbyACLs)
		case key == adoptedNote:
			err = json.Unmarshal([]byte(text), &s.adopted)
		case key == config.MirrorLogin:
			s.login = text
		}
		if err != nil {
			return nil, fmt.Errorf("the note %s of the mirror %s cannot be read: run one release on all brokers: %w", key, name, err)
		}
	}
	s.names = slices.Sorted(maps.Keys(s.notes))
	slices.Sort(s.groups)
	slices.Sort(s.deleted)
	s.Quotas = stored[quotasNote] != ""
	return s, nil
}

// view is a mirror in one Image.
type view struct {
	*state
	name string
	img  *metadata.Image
}

var errNoMirror = errors.New("there is no such mirror in this cluster: see 'ottla mirror status', also on the other site")

// load returns the current view.
func (m *mirror) load() (view, error) {
	m.loading.Lock()
	defer m.loading.Unlock()
	img := m.host.Image()
	switch version := controller.MirrorVersion(img, m.name); {
	case version == 0:
		return view{}, errNoMirror
	case m.state != nil && m.state.version == version:
		return view{m.state, m.name, img}, nil
	}
	s, err := parseState(img, m.name, m.state)
	if err == nil {
		m.state = s
	}
	return view{s, m.name, img}, err
}

// topic returns a topic that this mirror writes, or nil.
func (v view) topic(name string) *metadata.Topic {
	if v.notes[name] == nil || controller.MirrorOf(v.img, name) != v.name {
		return nil
	}
	return v.img.TopicByName(name)
}

// phase is empty for a topic that the mirror neither writes nor has promoted.
func (v view) phase(topic string) config.MirrorPhase {
	if v.notes[topic].promoted() {
		return link.Promoted
	}
	if v.topic(topic) == nil {
		return ""
	}
	phase, _ := v.img.Config(metadata.ResourceTopic, topic, config.MirrorState)
	return config.MirrorPhase(phase)
}

// in returns the topics that are in one of some phases, sorted.
func (v view) in(phases ...config.MirrorPhase) []string {
	return slices.DeleteFunc(slices.Clone(v.names), func(name string) bool { return !slices.Contains(phases, v.phase(name)) })
}

// The phases of a promotion, and all in which clients cannot write.
var (
	stopping = []config.MirrorPhase{config.Promoting, config.FailingOver, config.Ending}
	readOnly = append([]config.MirrorPhase{config.Held, config.Mirroring, config.Paused}, stopping...)
)

// coordinator is the active broker with the lowest id.
func (v view) coordinator() int32 {
	lowest := metadata.NoLeader
	for b := range v.img.Brokers() {
		if b.Active() && v.knowsMirrors(b) && (lowest == metadata.NoLeader || b.ID < lowest) {
			lowest = b.ID
		}
	}
	return lowest
}

// knowsMirrors allows for a node that cannot have peers: it registers no features.
func (v view) knowsMirrors(b *metadata.Broker) bool {
	return controller.KnowsMirrors(b) || len(slices.Collect(v.img.Brokers())) == 1
}

// entering is the change of a mirrored topic to a phase.
func (v view) entering(topic string, phase config.MirrorPhase) controller.MirrorTopic {
	return controller.MirrorTopic{Name: topic, ID: v.topic(topic).ID, Phase: phase}
}

// ServeAsController lets a node commit the changes of mirrors.
func ServeAsController(router *service.Router, c *controller.Controller) {
	router.Handle(kindChange.ControllerRoute(), func(ctx context.Context, body []byte) ([]byte, error) {
		var change controller.MirrorChange
		if json.Unmarshal(body, &change) != nil { // the error may quote a secret
			return nil, errors.New("the controller cannot read the change of a mirror: run one release on all nodes")
		}
		changed, err := c.ChangeMirror(ctx, &change)
		return []byte(encode(changed)), err
	})
}

// A step has at most so many topics, and partitions to create, unless one topic has more.
const (
	topicsPerStep     = 200
	partitionsPerStep = 2000
)

// change commits a change in steps, and returns when this broker has acted on it. failed has the
// reason for each topic that was left out.
func (s *Service) change(ctx context.Context, v view, c controller.MirrorChange) (failed map[string]string, _ error) {
	failed, c.Mirror, c.Version = map[string]string{}, v.name, v.version
	for rest := c.Topics; len(rest)+len(c.Notes) > 0 || c.Delete; {
		n := 0
		for partitions := int32(0); n < min(len(rest), topicsPerStep) && partitions < partitionsPerStep; n++ {
			partitions += rest[n].Partitions
		}
		c.Topics, rest = rest[:n], rest[n:]
		changed, err := s.commit(ctx, &c)
		if err != nil {
			return failed, err
		}
		maps.Copy(failed, changed.Failed)
		c = controller.MirrorChange{Mirror: v.name, Version: changed.Version}
	}
	return failed, nil
}

func (s *Service) commit(ctx context.Context, c *controller.MirrorChange) (changed controller.MirrorChanged, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answer, err := s.host.AskController(ctx, kindChange.ControllerRoute(), append(kindChange.Prefix(), encode(c)...))
	if err == nil {
		err = json.Unmarshal(answer, &changed)
	}
	if err != nil {
		return changed, fmt.Errorf("the controller has not confirmed the change: %w", err)
	}
	// The quorum may have put records of its own before those of the change.
	for offset := changed.Offset; ctx.Err() == nil; offset++ {
		s.options.Published(ctx, offset)
		if c.Delete || controller.MirrorVersion(s.host.Image(), c.Mirror) >= changed.Version {
			s.options.Published(ctx, s.host.Image().Offset)
			break
		}
	}
	return changed, ctx.Err()
}

// changeAll is change for topics that must not be left out.
func (s *Service) changeAll(ctx context.Context, v view, c controller.MirrorChange) error {
	failed, err := s.change(ctx, v, c)
	if len(failed) > 0 {
		topic := slices.Min(slices.Collect(maps.Keys(failed)))
		return cmp.Or(err, fmt.Errorf("%s: %s", topic, failed[topic]))
	}
	return err
}
