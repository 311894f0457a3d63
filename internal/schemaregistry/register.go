package schemaregistry

import (
	"cmp"
	"crypto/sha256"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/google/uuid"

	"ottla/internal/schemaregistry/format"
)

// schemaRequest is the body of a registration, a lookup or a test. An ID or a
// Version below 1 is not set.
type schemaRequest struct {
	content
	ID      int32 `json:"id"`
	Version int32 `json:"version"`
}

// candidate is the schema of a request in the form that would be stored.
type candidate struct {
	content
	// parsed is nil if invalid is set. Such a text may still be stored, by another registry.
	parsed   format.Schema
	invalid  error
	settings settings // of the subject, with the parameter normalize
}

// candidate checks and parses a schema for the call's subject.
func (c *call) candidate(s *state, sent content) (*candidate, error) {
	n := &candidate{content: sent.withType(sent.Type), settings: s.settings(c.subject)}
	n.settings.Normalize = n.settings.Normalize || c.flag("normalize")
	switch {
	case strings.TrimSpace(n.Schema) == "":
		return nil, invalidSchema.errorf("Empty schema")
	case len(n.Schema) > maxSchemaBytes || len(n.References) > format.MaxReferences:
		return nil, tooLarge.errorf("A schema may have at most %d bytes and %d references.", maxSchemaBytes, format.MaxReferences)
	}
	if err := checkContract(n.Metadata, n.RuleSet); err != nil {
		return nil, err
	}
	n.References = slices.Clone(n.References)
	for i, ref := range n.source(c.subject).References {
		if err := c.authorize(Read, ref.Subject); err != nil {
			return nil, err
		}
		v, err := s.find(versionKey{ref.Subject, ref.Version}, c.visibility())
		if err != nil {
			return nil, invalidSchema.errorf("Invalid schema: reference %.200s: %v", ref.Name, err)
		}
		n.References[i].Version = v.Version // latest is fixed now
	}
	schema, err := c.parser.sent(c.ctx, s, c.subject, n.content)
	if err != nil {
		n.invalid = c.conceal(s, c.subject, n.content, err)
		return n, c.ctx.Err()
	}
	n.parsed, n.Schema = schema, schema.Text()
	if n.settings.Normalize {
		n.Schema = schema.Normalized()
	}
	if len(n.Schema) > maxSchemaBytes {
		return nil, tooLarge.errorf("The stored form of the schema has more than %d bytes.", maxSchemaBytes)
	}
	return n, c.conceal(s, c.subject, n.content, c.checkJava(s, n))
}

// checkJava refuses a new schema that Java's clients could not parse. One that is
// stored already, here or in the registry that an import comes from, stays in use.
func (c *call) checkJava(s *state, n *candidate) error {
	for v := range s.byDigest.find(n.digest()) {
		if v.equal(n.content) {
			return nil
		}
	}
	refusal := format.JavaError(n.parsed)
	if refusal == nil || s.mode(c.subject) == modeImport {
		return nil
	}
	if v, err := c.existing(s, n, withDeleted.has); v != nil || err != nil {
		return err
	}
	return invalidSchema.errorf("Invalid schema: %v", refusal)
}

// inherit completes metadata and rule set: the config's defaults, then those of
// the request or else of the previous version, then the config's overrides.
func (n *candidate) inherit(previous *version) {
	if previous != nil {
		n.Metadata, n.RuleSet = cmp.Or(n.Metadata, previous.Metadata), cmp.Or(n.RuleSet, previous.RuleSet)
	}
	n.Metadata = n.settings.DefaultMetadata.merge(n.Metadata).merge(n.settings.OverrideMetadata)
	n.RuleSet = n.settings.DefaultRuleSet.merge(n.RuleSet).merge(n.settings.OverrideRuleSet)
}

// existing finds the newest version of the subject that wanted selects and that
// has the candidate's schema and references. It returns nil if there is none.
//
// A subject may hold several spellings of one Avro schema. Each finds its own version.
func (c *call) existing(s *state, n *candidate, wanted func(*version) bool) (*version, error) {
	own := sync.OnceValue(func() *fingerprints { return newFingerprints(n.parsed) })
	references := n.sortedReferences()
	var respelled *version
	for v := range s.newestFirst(c.subject, withDeleted) {
		if v.Type != n.Type || !wanted(v) || !slices.Equal(v.sortedReferences(), references) {
			continue
		}
		if v.Schema == n.Schema {
			return v, nil
		}
		if n.invalid != nil {
			continue
		}
		f := c.parser.fingerprints(c.ctx, s, v)
		normalize := n.settings.Normalize || f.sorted
		if f.exact.matches(own().exact, normalize) {
			return v, nil
		}
		if respelled == nil && f.java.matches(own().java, normalize) {
			respelled = v
		}
	}
	if err := c.ctx.Err(); err != nil { // some versions were not compared
		return nil, err
	}
	return respelled, nil
}

func (c content) sortedReferences() []format.Reference {
	if len(c.References) < 2 {
		return c.References
	}
	return slices.SortedStableFunc(slices.Values(c.References), func(a, b format.Reference) int { return cmp.Compare(a.Name, b.Name) })
}

// sameContract tells an empty document from an absent one: the empty one ends what a version would inherit.
func (c content) sameContract(other content) bool {
	same := func(a, b document) bool { return (a == "") == (b == "") && a.means(b) }
	return same(c.Metadata, other.Metadata) && same(c.RuleSet, other.RuleSet)
}

// lookup finds the version that has a schema. Metadata and rules count only as far
// as the request has them: a serializer knows only its schema.
func lookup(c *call, s *state) (schemaReply, error) {
	var request schemaRequest
	if err := c.decode(&request); err != nil {
		return schemaReply{}, err
	}
	show := c.visibility()
	if s.newest(c.subject, show) == nil {
		return schemaReply{}, errSubjectNotFound(c.subject)
	}
	n, err := c.candidate(s, request.content)
	if err != nil {
		return schemaReply{}, err
	}
	sent := n.content
	n.inherit(nil)
	v, err := c.existing(s, n, func(v *version) bool {
		return show.has(v) && (sent.Metadata == "" || v.Metadata.means(sent.Metadata) || v.Metadata.means(n.Metadata)) &&
			(sent.RuleSet == "" || v.RuleSet.means(sent.RuleSet) || v.RuleSet.means(n.RuleSet))
	})
	if v == nil {
		return schemaReply{}, cmp.Or[error](err, n.invalid, errSchemaNotFound)
	}
	return c.render(s, v)
}

func register(c *call, s *state) ([]entry, any, error) {
	var request schemaRequest
	if err := c.decode(&request); err != nil {
		return nil, nil, err
	}
	// A request with only metadata or rules changes those of the latest schema.
	if previous := s.newest(c.subject, liveOnly); previous != nil && request.Schema == "" && !request.sameContract(content{}) {
		request.Type, request.References, request.Schema = previous.Type, previous.References, previous.Schema
	}
	return c.register(s, request)
}

// register decides on a new version.
//
//  1. If the subject has the schema already, that version is the answer, in any mode.
//  2. The mode must allow the registration.
//  3. The schema must be compatible, unless it is imported.
//  4. Equal content in the context gives its id. Otherwise the id is the next one.
func (c *call) register(s *state, request schemaRequest) ([]entry, any, error) {
	if err := checkSubject(c.subject); err != nil {
		return nil, nil, err
	}
	n, err := c.candidate(s, request.content)
	if err != nil {
		return nil, nil, err
	}
	importing := s.mode(c.subject) == modeImport
	if !importing {
		n.inherit(s.newest(c.subject, liveOnly))
	}
	v, err := c.existing(s, n, func(v *version) bool {
		return !v.Deleted && (v.sameContract(n.content) || v.sameContract(request.content)) && (request.Version < 1 || request.Version == v.Version)
	})
	var entries []entry
	switch {
	case err != nil:
		return nil, nil, err
	case v == nil || importing && request.ID > 0 && request.ID != v.ID:
		if v, err = c.newVersion(s, n, request, importing); err != nil {
			return nil, nil, err
		}
		if context := contextOf(c.subject); context != defaultContext && !s.contexts.Contains(context) {
			entries = append(entries, contextEntry(context))
		}
		entries = append(entries, v.entry())
	case request.ID > 0 && request.ID != v.ID:
		return nil, nil, idMismatch.errorf("The schema is registered with id %d, not %d.", v.ID, request.ID)
	}
	reply, err := c.render(s, v)
	if err != nil {
		return nil, nil, err
	}
	return entries, reply, nil
}

func (c *call) newVersion(s *state, n *candidate, request schemaRequest, importing bool) (*version, error) {
	if n.invalid != nil && (!importing || !c.flag("unparsed")) {
		return nil, n.invalid
	}
	if err := cmp.Or(s.checkWritable(c.subject), c.checkSpace(s)); err != nil {
		return nil, err
	}
	v := &version{schemaValue: schemaValue{Subject: c.subject, Version: 1, content: n.content}}
	if last := s.newest(c.subject, withDeleted); last != nil {
		v.Version = last.Version + 1
	}
	v.ID, v.GUID = s.identify(contextOf(c.subject), n.content)
	var err error
	switch {
	case importing:
		err = c.importAs(s, n, v, request)
	case request.ID > 0:
		err = notPermitted.errorf("Subject %s is not in import mode", c.subject)
	case request.Version > 0 && request.Version != v.Version:
		err = invalidSchema.errorf("The next version is %d, not %d.", v.Version, request.Version)
	default:
		err = c.checkCompatible(s, n)
	}
	if err == nil && (v.ID < 1 || v.Version < 1) { // they have wrapped around
		err = notPermitted.errorf("Ids and versions end at %d.", math.MaxInt32)
	}
	return v, err
}

// identify returns the id and the GUID for content.
func (s *state) identify(context string, c content) (int32, uuid.UUID) {
	guid := c.digest()
	for v := range s.byDigest.find(guid) {
		switch {
		case !v.equal(c): // the same text in two languages, or a collision
			guid = uuid.NewHash(sha256.New(), uuid.Nil, encode(c), 8)
		case contextOf(v.Subject) == context:
			return v.ID, v.GUID
		}
	}
	return s.maxID(context) + 1, guid
}

// importAs gives v the id and version of the request. Neither may change its meaning.
func (c *call) importAs(s *state, n *candidate, v *version, request schemaRequest) error {
	if request.ID < 1 {
		return notPermitted.errorf("Subject %s is in import mode, so the request needs an id.", c.subject)
	}
	// Ids belong to the context: a high one would use them up for all subjects.
	if err := c.authorize(Manage, joinSubject(contextOf(c.subject), "")); err != nil {
		return err
	}
	if v.ID = request.ID; request.Version > 0 {
		v.Version = request.Version
	}
	if old := s.get(v.name()); old != nil && old.ID != v.ID {
		return notPermitted.errorf("Version %d of subject %s exists with id %d.", v.Version, c.subject, old.ID)
	}
	for old := range s.byID.find(v.ID) {
		if contextOf(old.Subject) != contextOf(c.subject) {
			continue
		}
		if n.invalid == nil && c.parser.fingerprints(c.ctx, s, old).java.canonical == newFingerprints(n.parsed).java.canonical {
			v.Schema, v.GUID = old.Schema, old.GUID
		}
		if !old.equal(v.content) {
			return notPermitted.errorf("Id %d belongs to another schema.", v.ID)
		}
		break
	}
	return nil
}

// changeTags registers a version again with other tags, metadata or rules. Tags
// are kept in the metadata, under the path of their field or record.
func changeTags(c *call, s *state) ([]entry, any, error) {
	var request struct {
		NewVersion              int32
		TagsToAdd, TagsToRemove []struct {
			SchemaEntity struct{ EntityPath string }
			Tags         []any
		}
		Metadata, RuleSet, RulesToMerge document
		RulesToRemove                   []any
	}
	v, err := c.version(s, liveOnly)
	if err := cmp.Or(err, c.decode(&request)); err != nil {
		return nil, nil, err
	}
	if len(request.TagsToAdd)+len(request.TagsToRemove) > maxTagChanges {
		return nil, nil, tooLarge.errorf("A request may change the tags of at most %d paths.", maxTagChanges)
	}
	metadata := document(`{"tags":{}}`).merge(cmp.Or(request.Metadata, v.Metadata)).members()
	if tags, ok := metadata["tags"].(map[string]any); ok {
		for _, add := range request.TagsToAdd {
			path := add.SchemaEntity.EntityPath
			tags[path] = append(withoutNamed(tags[path], add.Tags), add.Tags...)
		}
		for _, remove := range request.TagsToRemove {
			path := remove.SchemaEntity.EntityPath
			tags[path] = withoutNamed(tags[path], remove.Tags)
		}
	}
	changed := v.content
	changed.Metadata = newDocument(metadata)
	if changed.RuleSet = cmp.Or(request.RuleSet, v.RuleSet).merge(request.RulesToMerge); changed.RuleSet != "" {
		rules := changed.RuleSet.members()
		for _, kind := range []string{"migrationRules", "domainRules", "encodingRules"} {
			if rules[kind] != nil {
				rules[kind] = withoutNamed(rules[kind], request.RulesToRemove)
			}
		}
		changed.RuleSet = newDocument(rules)
	}
	return c.register(s, schemaRequest{content: changed, Version: request.NewVersion})
}
