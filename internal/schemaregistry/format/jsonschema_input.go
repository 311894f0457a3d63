package format

import (
	"fmt"
	"maps"
	"slices"
)

// Encode only warns of a misspelt property if the schema allows any other: it is valid,
// and it is stored.
func (s *jsonSchema) Encode(dst []byte, how Encoding, text []byte) ([]byte, error) {
	if d := scanJSON(text); d != nil {
		defer d.release()
		if valid, suspect := s.accepts(d, budgetFor(text)); valid && !suspect {
			return d.appendWithoutSpace(dst), nil
		}
	}
	return s.encodeTree(dst, how, text)
}

// encodeTree is slower, and can say what is wrong.
func (s *jsonSchema) encodeTree(dst []byte, how Encoding, text []byte) ([]byte, error) {
	value, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	b := budgetFor(text)
	names := propertyCheck{budget: b, rules: map[*object][]*rule{}}
	m := validator{budget: &b, applied: names.rules}.check(s.root, value, nil)
	if b.exhausted() {
		return nil, errTooComplex
	}
	switch misspelt := names.misspelt(value, nil); {
	case m != nil && misspelt != nil:
		return nil, fmt.Errorf("%w; %w", m.place().wrap(m), misspelt)
	case m != nil:
		return nil, m.place().wrap(m)
	case misspelt != nil && how.Warn != nil:
		how.Warn("the schema allows other fields than its own, but " + misspelt.Error())
	}
	return compactJSON(dst, text)
}

func (m *mismatch) place() (at *fieldPath) {
	for _, step := range slices.Backward(m.steps) {
		at = at.to(step)
	}
	return at
}

// propertyCheck compares the names in a value with those that its rules declare.
type propertyCheck struct {
	budget
	rules map[*object][]*rule
}

// misspelt describes the first undeclared property that is close to a missing one.
func (c *propertyCheck) misspelt(value any, at *fieldPath) (err error) {
	switch v := value.(type) {
	case []any:
		for i := 0; i < len(v) && err == nil; i++ {
			err = c.misspelt(v[i], at.to(i))
		}
	case *object:
		declared := map[string]*rule{}
		for _, r := range c.rules[v] {
			if c.spend(len(r.properties)) {
				maps.Copy(declared, r.properties)
			}
		}
		missing := slices.DeleteFunc(slices.Collect(maps.Keys(declared)), v.has)
		for _, name := range v.names {
			if declared[name] == nil && c.spend(len(name)*len(missing)) && didYouMean(name, missing) != "" {
				return at.unknown(name, missing)
			}
			if err = c.misspelt(v.values[name], at.to(name)); err != nil {
				break
			}
		}
	}
	return err
}
