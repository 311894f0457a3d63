package schemaregistry

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"

	"ottla/internal/budgets"
	"ottla/internal/schemaregistry/format"
)

// parsedPerByte estimates the memory of a parsed schema from the length of its text.
const parsedPerByte = 48

// parser parses schemas on demand, and caches the stored ones. Loading the log
// parses none.
type parser struct {
	slots semaphore // bounds the memory and processors of parsing and comparing
	limit int64     // of bytes; one schema always fits

	mu    sync.Mutex
	cache map[*version]parsed
	bytes int64
}

type parsed struct {
	format.Schema
	bytes int64 // of memory, with all references
}

func newParser(limit int64) *parser {
	return &parser{slots: make(semaphore, 2), limit: limit, cache: map[*version]parsed{}}
}

// parse parses content for a subject, whose context its references share.
func (p *parser) parse(ctx context.Context, s *state, subject string, c content) (parsed, error) {
	if err := p.slots.acquire(ctx); err != nil {
		return parsed{}, err
	}
	defer p.slots.release()
	bytes := itemBytes + len(c.Schema)
	schema, err := format.Parse(ctx, c.language(), c.source(subject), func(ref format.Reference) (format.Source, error) {
		v := s.get(versionKey{ref.Subject, ref.Version})
		if v == nil || v.Type != c.Type {
			return format.Source{}, fmt.Errorf("subject %s has no version %d of type %s", ref.Subject, ref.Version, c.language())
		}
		bytes += len(v.Schema)
		return v.source(v.Subject), nil
	})
	if err != nil && ctx.Err() == nil {
		err = invalidSchema.errorf("Invalid schema: %.1000v", err)
	}
	return parsed{schema, parsedPerByte * int64(bytes)}, err
}

func (c content) source(subject string) format.Source {
	references := slices.Clone(c.References)
	for i := range references {
		references[i].Subject = qualify(contextOf(subject), references[i].Subject)
	}
	return format.Source{Text: c.Schema, References: references}
}

// sent returns the schema of a request. Most requests repeat a stored text.
func (p *parser) sent(ctx context.Context, s *state, subject string, c content) (format.Schema, error) {
	for v := range s.byDigest.find(c.digest()) {
		if !v.Deleted && v.equal(c) && contextOf(v.Subject) == contextOf(subject) {
			return p.stored(ctx, s, v)
		}
	}
	schema, err := p.parse(ctx, s, subject, c)
	return schema.Schema, err
}

// stored returns the schema of a version.
func (p *parser) stored(ctx context.Context, s *state, v *version) (format.Schema, error) {
	p.mu.Lock()
	schema, ok := p.cache[v]
	p.mu.Unlock()
	if ok {
		return schema.Schema, nil
	}
	schema, err := p.parse(ctx, s, v.Subject, v.content)
	if err != nil {
		return nil, err
	}
	v.parses.Store(true)
	p.mu.Lock()
	defer p.mu.Unlock()
	for victim, old := range p.cache { // a random one goes
		if p.bytes+schema.bytes <= p.limit {
			break
		}
		p.bytes -= old.bytes
		delete(p.cache, victim)
	}
	p.bytes += schema.bytes - p.cache[v].bytes
	p.cache[v] = schema
	return schema.Schema, nil
}

func (p *parser) use() budgets.Use {
	p.mu.Lock()
	defer p.mu.Unlock()
	return budgets.Use{Used: p.bytes, Limit: p.limit}
}

// compare is format.Compare within the limit on concurrent work.
func (p *parser) compare(ctx context.Context, reader, writer format.Schema, lenient bool) ([]format.Difference, error) {
	if err := p.slots.acquire(ctx); err != nil {
		return nil, err
	}
	defer p.slots.release()
	return format.Compare(reader, writer, lenient), nil
}

// fingerprints identify a schema whatever its layout. Texts cannot be compared:
// another registry may have stored them in its own layout.
type fingerprints struct {
	exact fingerprint
	java  fingerprint // also equal for the spellings that Avro's Java library does not tell apart
	// sorted means that the stored text may have lost the order in which it was sent.
	sorted bool
}

type fingerprint struct{ canonical, normalized [sha256.Size]byte }

func newFingerprint(canonical, normalized string) fingerprint {
	return fingerprint{sha256.Sum256([]byte(canonical)), sha256.Sum256([]byte(normalized))}
}

func (f fingerprint) matches(other fingerprint, normalize bool) bool {
	return f.canonical == other.canonical || normalize && f.normalized == other.normalized
}

func newFingerprints(s format.Schema) *fingerprints {
	return &fingerprints{exact: newFingerprint(s.Canonical(), s.Normalized()), java: newFingerprint(format.JavaForms(s))}
}

// fingerprints are zero for a version that does not parse.
func (p *parser) fingerprints(ctx context.Context, s *state, v *version) fingerprints {
	if v.fingerprints.Load() == nil {
		schema, err := p.stored(ctx, s, v)
		if err != nil {
			return fingerprints{}
		}
		f := newFingerprints(schema)
		f.sorted = format.Sorted(v.Schema)
		v.fingerprints.Store(f)
	}
	return *v.fingerprints.Load()
}
