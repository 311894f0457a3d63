package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
)

// values are the configs of groups, or the quotas of entities: by subject and key. None is "".
type values map[string]map[string]string

// valueKind is what differs between those two.
type valueKind struct {
	// label names a subject in a line. A note of each subject has the source's values when they were last followed.
	label, notes string
	here         func(img *metadata.Image, subject string) map[string]string
	// check validates all values of a subject.
	check func(m *mirror, subject string, all map[string]string) error
	// entity is nil for groups.
	entity func(subject string) map[string]*string
}

func (k *valueKind) note(subject string) string { return k.notes + url.PathEscape(subject) }

// noted returns the subjects that have a note.
func (k *valueKind) noted(v view) (subjects []string) {
	for note := range v.values {
		if escaped, found := strings.CutPrefix(note, k.notes); found {
			subject, _ := url.PathUnescape(escaped) // note has written it
			subjects = append(subjects, subject)
		}
	}
	return subjects
}

// followValues returns the changes of a subject whose source had the values before, and has now. What an
// operator has set here stays. What is not valid here is left out of followed too, so that it is tried again.
func followValues(here, before, now map[string]string, check func(map[string]string) error) (changes map[string]*string, followed map[string]string, invalid error) {
	changes, followed = map[string]*string{}, with(now, nil)
	for _, key := range keysOf(before, now) {
		if value := now[key]; here[key] == before[key] && value != here[key] {
			changes[key] = pointerTo(value)
		}
	}
	if len(changes) == 0 || check(with(here, changes)) == nil {
		return changes, followed, nil
	}
	valid := map[string]*string{}
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		valid[key] = changes[key]
		if err := check(with(here, valid)); err != nil {
			delete(valid, key)
			followed, invalid = with(followed, map[string]*string{key: pointerTo(before[key])}), cmp.Or(invalid, err)
		}
	}
	return valid, followed, invalid
}

func pointerTo(value string) *string {
	if value == "" {
		return nil
	}
	return &value
}

// with returns a changed copy.
func with(all map[string]string, changes map[string]*string) map[string]string {
	next := map[string]string{}
	maps.Copy(next, all)
	for key, value := range changes {
		delete(next, key)
		if value != nil {
			next[key] = *value
		}
	}
	return next
}

func keysOf[V any](a, b map[string]V) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))))
}

// followAll changes the subjects of there. failed has the reasons for which some do not follow.
func (m *mirror) followAll(ctx context.Context, k *valueKind, there values) (failed map[string]string, _ error) {
	v, err := m.load()
	if err != nil {
		return nil, err
	}
	var all []controller.MirrorValues
	failed, room := map[string]string{}, maxNotedGroups-len(k.noted(v))
	for _, subject := range slices.Sorted(maps.Keys(there)) {
		before, noted := v.values[k.note(subject)]
		check := func(all map[string]string) error { return k.check(m, subject, all) }
		changes, followed, invalid := followValues(k.here(v.img, subject), before, withoutUser(there[subject]), check)
		if invalid != nil {
			failed[subject] = invalid.Error()
		}
		c := controller.MirrorValues{Name: subject, Values: changes, Notes: map[string]string{k.note(subject): encodeUnlessEmpty(followed)}}
		if k.entity != nil {
			c.Entity = k.entity(subject)
		} else {
			c.RunAs = m.followUser(v, metadata.ResourceGroup, subject, changes, there[subject])
		}
		if len(changes) == 0 && c.RunAs == nil && maps.Equal(before, followed) {
			continue
		}
		if !noted {
			room--
			if room < 0 || len(subject) > maxNotedName {
				failed[subject] = fmt.Sprintf("a mirror follows at most %d, with names of up to %d bytes", maxNotedGroups, maxNotedName)
				continue
			}
		}
		all = append(all, c)
	}
	version := v.version
	for some := range slices.Chunk(all, groupsPerRequest) {
		changed, err := m.commit(ctx, &controller.MirrorChange{Mirror: v.name, Version: version, Values: some})
		if err != nil {
			return failed, err
		}
		maps.Copy(failed, changed.Failed)
		version = changed.Version
	}
	return failed, nil
}

func encodeUnlessEmpty(all map[string]string) string {
	if len(all) == 0 {
		return ""
	}
	return encode(all)
}

// compare names the subjects of there that have other values here. kept has those values, by the name of their note.
func (k *valueKind) compare(img *metadata.Image, there values, failed map[string]string) (lines []string, kept values) {
	texts, kept := map[string]string{}, values{}
	for _, subject := range slices.Sorted(maps.Keys(there)) {
		var parts []string
		here, own := k.here(img, subject), map[string]string{}
		for _, key := range keysOf(here, withoutUser(there[subject])) {
			if here[key] == there[subject][key] {
				continue
			}
			parts = append(parts, fmt.Sprintf("%s is %s here and %s in the source", key, cmp.Or(here[key], "not set"), cmp.Or(there[subject][key], "not set")))
			if here[key] != "" {
				own[key] = here[key]
			}
		}
		if len(parts) == 0 {
			continue
		}
		if texts[subject] = protocol.Cut(strings.Join(parts, ", "), maxProblem); failed[subject] != "" {
			texts[subject] += ". It cannot follow: " + protocol.Cut(failed[subject], maxProblem)
		}
		if len(own) > 0 && len(kept) < maxKept && len(subject) <= maxNotedName {
			kept[k.note(subject)] = own
		}
	}
	return link.Lines(k.label, texts), kept
}

// maxKept limits the subjects of a kind in link.Sync.Kept.
const maxKept = 200

// leaveKept makes a reversal take the other side's own values for ones that it has followed before. So they stay there.
func leaveKept(v view, kept values, c *controller.MirrorChange) {
	for note, own := range kept {
		if isValuesNote(note) && !strings.Contains(note, "#") && v.values[note] == nil {
			c.Notes[note] = encodeUnlessEmpty(own)
		}
	}
}

func isValuesNote(note string) bool {
	return strings.HasPrefix(note, groupConfigNotes) || strings.HasPrefix(note, quotaNotes)
}
