package acl

import (
	"slices"
	"strings"
)

// patterns are the resources of one type that have bindings, for AllowIfNoACL. Both lists
// are sorted, and have an entry for each binding. The wildcard is the empty prefix.
type patterns struct{ names, prefixes []string }

// add leaves the lists unsorted.
func (p *patterns) add(of rules) {
	for _, r := range of.sorted {
		if r.prefix {
			p.prefixes = append(p.prefixes, r.name)
		} else {
			p.names = append(p.names, r.name)
		}
	}
}

// replace returns the patterns without those of gone, and with those of added.
func (p patterns) replace(gone, added patterns) patterns {
	return patterns{insert(remove(p.names, gone.names), added.names), insert(remove(p.prefixes, gone.prefixes), added.prefixes)}
}

// remove does not change sorted, which must have all of gone.
func remove(sorted, gone []string) []string {
	if len(gone) == 0 {
		return sorted
	}
	slices.Sort(gone)
	kept := make([]string, 0, len(sorted)-len(gone))
	for _, name := range gone {
		i, _ := slices.BinarySearch(sorted, name)
		kept, sorted = append(kept, sorted[:i]...), sorted[i+1:]
	}
	return append(kept, sorted...)
}

// insert does not change sorted.
func insert(sorted, added []string) []string {
	if len(added) == 0 {
		return sorted
	}
	slices.Sort(added)
	all := make([]string, 0, len(sorted)+len(added))
	for _, name := range added {
		i, _ := slices.BinarySearch(sorted, name)
		all, sorted = append(append(all, sorted[:i]...), name), sorted[i:]
	}
	return append(all, sorted...)
}

// covers reports whether a resource has any binding.
func (p *patterns) covers(name string) bool {
	if _, found := slices.BinarySearch(p.names, name); found {
		return true
	}
	for {
		i, found := slices.BinarySearch(p.prefixes, name)
		if found || i == 0 {
			return found
		}
		// A prefix of the name is a prefix of all that sorts between the two. So only what the name
		// shares with its predecessor can still match, and that is shorter than the name.
		before := p.prefixes[i-1]
		if strings.HasPrefix(name, before) {
			return true
		}
		shared := 0
		for name[shared] == before[shared] {
			shared++
		}
		name = name[:shared]
	}
}
