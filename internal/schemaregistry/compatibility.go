package schemaregistry

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"ottla/internal/schemaregistry/format"
)

// level is a compatibility level.
type level struct {
	backward   bool // the new schema reads old data
	forward    bool // old schemas read new data
	transitive bool // all versions count, not only the latest
}

var levels = map[string]level{
	"NONE":     {},
	"BACKWARD": {backward: true}, "BACKWARD_TRANSITIVE": {backward: true, transitive: true},
	"FORWARD": {forward: true}, "FORWARD_TRANSITIVE": {forward: true, transitive: true},
	"FULL": {backward: true, forward: true}, "FULL_TRANSITIVE": {backward: true, forward: true, transitive: true},
}

// predecessors lists the versions that a candidate must be compatible with. With a
// compatibility group, only those count that have its value of that property.
func (c *call) predecessors(s *state, n *candidate) (versions []*version) {
	group := n.settings.Group
	own := n.Metadata.properties()[group]
	for v := range s.newestFirst(c.subject, liveOnly) {
		if group != "" && v.Metadata.properties()[group] != own {
			continue
		}
		if versions = append(versions, v); !levels[n.settings.Level].transitive {
			break
		}
	}
	return versions
}

// incompatibilities has one message for each difference to each of the versions.
func (c *call) incompatibilities(s *state, n *candidate, versions []*version) ([]string, error) {
	level, messages := levels[n.settings.Level], []string{}
	compare := func(wanted bool, v *version, reader, writer format.Schema, direction string) error {
		if !wanted {
			return nil
		}
		differences, err := c.parser.compare(c.ctx, reader, writer, n.settings.Policy == policyLenient)
		differences = differences[:min(len(differences), maxMessages-len(messages))]
		if len(differences) > 0 && (!c.mayQuote(s, c.subject, n.content) || !c.mayQuote(s, v.Subject, v.content)) {
			messages = append(messages, direction+": "+concealed)
			return err
		}
		for _, d := range differences {
			messages = append(messages, direction+": "+d.String())
		}
		return err
	}
	for _, v := range versions {
		if !level.backward && !level.forward || len(messages) == maxMessages {
			break
		}
		old, err := c.parser.stored(c.ctx, s, v)
		if err != nil {
			return nil, cmp.Or(c.ctx.Err(), invalidSchema.errorf("Version %d cannot be compared: %v", v.Version, c.conceal(s, v.Subject, v.content, err)))
		}
		if err := errors.Join(
			compare(level.backward, v, n.parsed, old, fmt.Sprintf("the new schema cannot read version %d", v.Version)),
			compare(level.forward, v, old, n.parsed, fmt.Sprintf("version %d cannot read the new schema", v.Version)),
		); err != nil {
			return nil, err
		}
	}
	return messages, nil
}

func (c *call) checkCompatible(s *state, n *candidate) error {
	messages, err := c.incompatibilities(s, n, c.predecessors(s, n))
	if len(messages) == 0 {
		return err
	}
	// Clients match on the start of this message.
	return incompatible.errorf("Schema being registered is incompatible with an earlier schema for subject %q (%s), details: [%s]",
		c.subject, n.settings.Level, strings.Join(messages, "; "))
}

type compatibilityReply struct {
	Compatible bool     `json:"is_compatible"`
	Messages   []string `json:"messages,omitzero"`
}

// testCompatibility compares with the version of the path, or else as a
// registration would. Any valid schema can be the first of a subject.
func testCompatibility(c *call, s *state) (reply compatibilityReply, err error) {
	var request schemaRequest
	if err := c.decode(&request); err != nil {
		return reply, err
	}
	n, err := c.candidate(s, request.content)
	if err != nil {
		return reply, err
	}
	if n.invalid != nil {
		return reply, n.invalid
	}
	previous := s.newest(c.subject, liveOnly)
	n.inherit(previous)
	versions := c.predecessors(s, n)
	if c.request.PathValue("version") != "" && (previous != nil || !c.wantsLatest()) {
		v, err := c.version(s, liveOnly)
		if err != nil {
			return reply, err
		}
		versions = []*version{v}
	}
	messages, err := c.incompatibilities(s, n, versions)
	if reply.Compatible = len(messages) == 0; c.flag("verbose") {
		reply.Messages = messages
	}
	return reply, err
}
