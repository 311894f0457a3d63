package metadata

import "net/url"

// GroupNotes begins the names of those configs of a ResourceMirror that list the groups of its source.
const GroupNotes = "group/"

// GroupNote is that name for one group.
func GroupNote(group string) string { return GroupNotes + url.PathEscape(group) }

// MirrorsGroup tells whether the source of a mirror had offsets of a group when it last answered.
func (img *Image) MirrorsGroup(group string) bool {
	for mirror := range img.ResourceNames(ResourceMirror) {
		if _, has := img.Config(ResourceMirror, mirror, GroupNote(group)); has {
			return true
		}
	}
	return false
}
