package format

import "math"

// tokenValidator accepts valid documents without a tree. It knows the keywords for types and
// structure, and hands a value with any other keyword to the validator. It spends at least as
// many steps as that does, so it never accepts more. Only the validator refuses a document.
type tokenValidator struct {
	budget
	*document
	// suspect means that an object may have an undeclared property and lack a declared one.
	suspect bool
}

// accepts reports whether a document is certainly valid, and whether a property may be misspelt.
func (s *jsonSchema) accepts(d *document, b budget) (valid, suspect bool) {
	v := tokenValidator{budget: b, document: d}
	valid = v.fits(s.root, 0) && !v.exhausted()
	return valid, v.suspect
}

// typesForTokens returns the types for which a tokenValidator knows all of the keywords.
func (k *keywords) typesForTokens() typeSet {
	if k.enum != nil {
		return 0
	}
	types := allTypes
	if k.minimum.limit != nil || k.maximum.limit != nil || k.multipleOf != nil {
		types &^= typeNumber
	}
	if k.types&typeNumber == typeInteger { // 1.0 is an integer
		types &^= typeFraction
	}
	if k.length != (span{0, math.MaxInt32}) || k.pattern != nil {
		types &^= typeString
	}
	if k.contains != nil || k.uniqueItems {
		types &^= typeArray
	}
	if k.patternProperties != nil || k.propertyNames != nil {
		types &^= typeObject
	}
	return types
}

// scalarsThatFit returns the types of which a subschema allows each value. Most say no more than that.
func (r *rule) scalarsThatFit() typeSet {
	if len(r.parts) != 1 || r.parts[0].op != opPlain {
		return 0
	}
	return r.parts[0].types & r.parts[0].tokenTypes &^ (typeObject | typeArray)
}

func (v *tokenValidator) fits(r *rule, value int) (fits bool) {
	switch t := &v.tokens[value]; {
	case r == nil:
		return true
	case r.scalars&t.kind != 0 && v.depth < maxDepth:
		return v.spend(2 + int(t.end-t.start)) // a step for the rule, and one for its part
	case !v.enter():
		return false
	}
	switch {
	case r.op == opPlain && r.tokenTypes&v.tokens[value].kind != 0:
		fits = v.plain(r, value)
	case r.op == opAll && r.anchors == nil && r.dynamic == nil && r.unevaluatedProperties == nil && r.unevaluatedItems == nil:
		fits = true
		for _, part := range r.parts {
			fits = fits && v.fits(part, value)
		}
	case r.op == opAny || r.op == opOne:
		fitting := 0
		for _, part := range r.parts {
			if v.fits(part, value) {
				fitting++
			}
		}
		fits = fitting == 1 || fitting > 1 && r.op == opAny
	default:
		fits = v.fitsAsTree(r, value)
	}
	v.leave()
	return fits
}

func (v *tokenValidator) fitsAsTree(r *rule, value int) bool {
	b := v.budget // a copy, so that v stays on the stack
	whole := validator{budget: &b}
	if v.tokens[value].kind&(typeObject|typeArray) != 0 {
		whole.applied = map[*object][]*rule{}
	}
	fits := b.spend(len(v.raw(value))) && whole.check(r, v.tree(value), nil) == nil
	v.budget, v.suspect = b, v.suspect || len(whole.applied) > 0
	return fits
}

func (v *tokenValidator) plain(r *rule, value int) bool {
	switch t := &v.tokens[value]; {
	case r.types&t.kind == 0:
		return false
	case t.kind == typeObject:
		fits := v.object(r, value)
		v.suspect = v.suspect || !fits
		return fits
	case t.kind == typeArray:
		return v.array(r, value)
	default:
		return v.spend(int(t.end - t.start))
	}
}

func (v *tokenValidator) array(r *rule, array int) bool {
	if size := int(v.tokens[array].size); !v.spend(size) || !r.itemCount.has(size) {
		return false
	}
	for n, item := range v.items(array) {
		if !v.fits(r.item(n), item) {
			return false
		}
	}
	return true
}

func (v *tokenValidator) object(r *rule, object int) bool {
	size, declared := int(v.tokens[object].size), 0
	if !v.spend(size+len(r.required)) || !r.propertyCount.has(size) || !v.hasAll(object, r.required) {
		return false
	}
	for name, value := range v.members(object) {
		var property *rule
		if declared < len(r.names) && r.names[declared] == string(name) { // most documents have the schema's order
			property = r.inOrder[declared]
		} else {
			property = r.properties[string(name)]
		}
		if property != nil {
			declared++
		} else {
			property = r.additionalProperties
		}
		if !v.spend(len(name)/64) || !v.fits(property, value) {
			return false
		}
	}
	v.suspect = v.suspect || declared < size && declared < len(r.names)
	return true
}

func (v *tokenValidator) hasAll(object int, names []string) bool {
	search := v.search(object)
	for _, name := range names {
		if _, found := search.find(name, &v.budget); !v.spend(len(name)/64) || !found {
			return false
		}
	}
	return true
}
