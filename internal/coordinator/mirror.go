package coordinator

// Bounds is the range within which a mirror keeps the position of a group. A group without a position
// gets Low.
type Bounds struct{ Low, High int64 }

// Clamp returns the nearest offset within the bounds.
func (b Bounds) Clamp(offset int64) int64 { return min(max(offset, b.Low), b.High) }

// MirrorVersions has the highest version of each mirror that a machine has seen. It is soft state.
type MirrorVersions map[string]int64

// Admit notes the version of a mirror's request, and returns false if a later version was seen. So a
// request that arrives late does not undo the positions that a promotion has set.
func (v *MirrorVersions) Admit(mirror string, version int64) bool {
	if version < (*v)[mirror] {
		return false
	}
	if *v == nil {
		*v = MirrorVersions{}
	}
	(*v)[mirror] = version
	return true
}
