package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"ottla/internal/config"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/schemaregistry/format"
)

// Validate checks the records of one batch for a topic. Each checked key or value
// must be null, or name a schema that is a live version of its subject.
//
// The error is a *record.InvalidError with the records at fault (KIP-467), or the
// retriable REQUEST_TIMED_OUT if the registry cannot tell. A batch is refused only
// by a current state, so a schema that another node has just registered is found.
//
// describes tells whether the reader of the error may describe a topic, see TopicOf.
func (r *Registry) Validate(ctx context.Context, topic string, rules config.SchemaValidation, records iter.Seq2[record.Record, error], describes func(topic string) bool) error {
	if topic == Topic {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	err := r.store.read(ctx, recent, func(s *state) error {
		if err := r.validating.acquire(ctx); err != nil {
			return err
		}
		defer r.validating.release()
		v := validation{ctx: ctx, parser: r.parser, state: s, topic: topic, payloads: rules.Payloads, describes: describes}
		return v.batch(records,
			&side{SchemaRule: rules.Key, name: "key", header: format.KeyHeader},
			&side{SchemaRule: rules.Value, name: "value", header: format.ValueHeader})
	})
	if _, invalid := errors.AsType[*record.InvalidError](err); err != nil && !invalid {
		return protocol.Errorf(protocol.RequestTimedOut, "The records cannot be validated now: %v", err)
	}
	return err
}

// validation checks one batch against one state.
type validation struct {
	ctx       context.Context
	parser    *parser
	state     *state
	topic     string
	payloads  bool
	describes func(topic string) bool
}

// side is the keys or the values of a batch. It remembers the last schema that
// passed, which most often is that of the next record too.
type side struct {
	config.SchemaRule
	name, header string

	passed     bool
	id         format.SchemaID
	schema     format.Schema // nil if the id is enough
	recordName string
}

func (v validation) batch(records iter.Seq2[record.Record, error], keys, values *side) error {
	var faults []record.RecordError
	var index int32
	for r, err := range records {
		if err != nil {
			return err
		}
		at := keys
		if err = v.check(keys, r.Headers, r.Key); err == nil {
			at, err = values, v.check(values, r.Headers, r.Value)
		}
		if v.ctx.Err() != nil {
			return v.ctx.Err()
		}
		if err != nil {
			faults = append(faults, at.refusal(index, err))
		}
		index++
		if len(faults) == record.MaxRecordErrors {
			break
		}
	}
	if faults == nil {
		return nil
	}
	return &record.InvalidError{Kind: record.InvalidRecord, Message: "Schema validation failed. " + faults[0].Message, Records: faults}
}

// mismatch says how a payload differs from its schema, and may quote the payload.
type mismatch struct {
	id    format.SchemaID
	cause error
}

func (m mismatch) summary() string { return fmt.Sprintf("does not fit schema %s", m.id) }
func (m mismatch) Error() string   { return fmt.Sprintf("%s: %v", m.summary(), m.cause) }

func (s *side) refusal(index int32, err error) record.RecordError {
	refusal := record.RecordError{Index: index, Message: fmt.Sprintf("The %s %.500v", s.name, err)}
	if m, ok := errors.AsType[mismatch](err); ok {
		refusal.Summary = fmt.Sprintf("The %s %s", s.name, m.summary())
	}
	return refusal
}

func (v validation) check(s *side, headers []record.Header, data []byte) error {
	if !s.Enabled || data == nil {
		return nil
	}
	var header []byte
	for _, h := range headers {
		if string(h.Key) == s.header {
			header = h.Value
		}
	}
	id, payload, ok := format.Split(header, data)
	if !ok {
		return errors.New("does not start with a schema id")
	}
	if !s.passed || s.id != id || s.Strategy != config.TopicNameStrategy && s.schema.Name(payload) != s.recordName {
		s.id, s.passed = id, false
		if err := v.admit(s, payload); err != nil {
			if !v.mayQuote(id) {
				err = errNotRegistered
			}
			return fmt.Errorf("has schema %s: %w", id, err)
		}
		s.passed = true
	}
	if !v.payloads {
		return nil
	}
	if len(payload) > format.MaxPayloadBytes {
		return fmt.Errorf("has more than %d bytes", format.MaxPayloadBytes)
	}
	if err := s.schema.Validate(payload); err != nil {
		if !v.mayQuote(id) {
			err = errors.New(concealed)
		}
		return mismatch{id, err}
	}
	return nil
}

var errNotRegistered = errors.New("it is not registered for this topic")

// uses yields the versions of the default context that have an id, also deleted ones.
func (v validation) uses(id format.SchemaID) iter.Seq[*version] {
	return func(yield func(*version) bool) {
		all := v.state.byID.find(id.ID)
		if id.ID == 0 {
			all = v.state.byDigest.find(id.GUID)
		}
		for use := range all {
			if contextOf(use.Subject) == defaultContext && (id.ID != 0 || use.GUID == id.GUID) && !yield(use) {
				return
			}
		}
	}
}

// mayQuote reports whether the reader of the error could get the whole schema from the registry.
func (v validation) mayQuote(id format.SchemaID) bool {
	reads := func(subject string) bool { return v.describes(TopicOf(subject)) }
	for use := range v.uses(id) {
		if reads(use.Subject) {
			return v.state.referencesReadable(use.Subject, use.content, reads)
		}
	}
	return false
}

// admit looks for s.id under the subject of the strategy, and fills in s.
func (v validation) admit(s *side, payload []byte) (err error) {
	subject := ""
	for use := range v.uses(s.id) {
		if use.Deleted {
			continue
		}
		if subject == "" { // all uses have the same schema
			if v.payloads || s.Strategy != config.TopicNameStrategy {
				if s.schema, err = v.parser.stored(v.ctx, v.state, use); err != nil {
					return err
				}
				s.recordName = s.schema.Name(payload)
			}
			subject = v.state.unalias(s.subject(v.topic))
		}
		if use.Subject == subject {
			return nil
		}
	}
	if subject == "" {
		return errNotRegistered
	}
	return fmt.Errorf("it is not registered under subject %s", s.subject(v.topic))
}

func (s *side) subject(topic string) string {
	switch s.Strategy {
	case config.RecordNameStrategy:
		return s.recordName
	case config.TopicRecordNameStrategy:
		return topic + "-" + s.recordName
	}
	return topic + "-" + s.name
}
