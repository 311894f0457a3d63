package iceberg

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// defaultMaxAge is Iceberg's. With a commit each minute it means 4 MB of metadata, which is near the limit of some
	// catalogs. So unless the owner has chosen an age, the main branch keeps only defaultMaxSnapshots.
	defaultMaxAge       = 5 * 24 * time.Hour
	defaultMaxSnapshots = 1500
	// defaultMinAge lets queries and compactions finish, however often writers commit.
	defaultMinAge = time.Hour
	// maxPathToOwn lets the snapshots of a branch expire to which only other engines commit.
	maxPathToOwn = 100
)

// Ref is a branch or tag, with its owner's rules for expiry.
type Ref map[string]json.RawMessage

// snapshotID is 0 if it is malformed.
func (r Ref) snapshotID() int64 {
	id, _ := strconv.ParseInt(string(r["snapshot-id"]), 10, 64)
	return id
}

// Versioned reports whether the catalog is Nessie, which keeps the history of a table by itself. Its other
// branches use files that the table does not show, and its rollbacks take the table's properties back too.
func (t *Table) Versioned() bool { return t.Properties["nessie.commit.id"] != "" }

// MayExpire reports whether the table's files are its alone.
func (t *Table) MayExpire() bool {
	enabled, set := t.Properties["gc.enabled"]
	return !t.Versioned() && (!set || strings.EqualFold(enabled, "true"))
}

// retention says which snapshots of a branch stay.
type retention struct {
	minSnapshots, maxSnapshots, maxAgeMs int64
}

// keeps judges a snapshot that has some newer ones in its branch.
func (r retention) keeps(newer, ageMs int64) bool {
	return newer < r.minSnapshots || ageMs <= r.maxAgeMs && (newer < r.maxSnapshots || ageMs <= defaultMinAge.Milliseconds())
}

// retentionOf returns the table's own for a name that is no branch.
func (t *Table) retentionOf(branch string) (r retention, malformed error) {
	read := func(name string, into *int64) (found bool) {
		text, found := t.Properties["history.expire."+name]
		if own := string(t.Refs[branch][name]); own != "" && own != "null" {
			text, found = own, true
		}
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
			*into = n
		} else if found {
			malformed = fmt.Errorf("history.expire.%s is %q: set it to a positive number", name, text)
		}
		return found
	}
	r = retention{minSnapshots: 1, maxSnapshots: math.MaxInt64, maxAgeMs: defaultMaxAge.Milliseconds()}
	read("min-snapshots-to-keep", &r.minSnapshots)
	if !read("max-snapshot-age-ms", &r.maxAgeMs) && branch == mainBranch {
		r.maxSnapshots = defaultMaxSnapshots
	}
	return r, malformed
}

// snapshotsByID fails unless the catalog shows all that branches and tags name.
func (t *Table) snapshotsByID() (map[int64]*Snapshot, error) {
	byID := make(map[int64]*Snapshot, len(t.Snapshots))
	for _, s := range t.Snapshots {
		byID[s.ID] = s
	}
	if t.Refs[mainBranch].snapshotID() != t.SnapshotID {
		return nil, fmt.Errorf("the catalog does not list the branch of the current snapshot %d", t.SnapshotID)
	}
	for name, ref := range t.Refs {
		if byID[ref.snapshotID()] == nil {
			return nil, fmt.Errorf("the catalog does not list the snapshot of the branch or tag %q", name)
		}
	}
	return byID, nil
}

// expired follows the specification's "Snapshot Retention Policy", and returns the oldest first. It removes no
// branch or tag. A snapshot in no branch stays for the table's age: it may be staged, or a rollback may be undone.
func (t *Table) expired(now time.Time) ([]*Snapshot, error) {
	byID, err := t.snapshotsByID()
	if err != nil {
		return nil, err
	}
	age := func(s *Snapshot) int64 { return now.UnixMilli() - s.TimestampMs }
	kept := map[int64]bool{} // false for the other ancestors of branches
	for name, ref := range t.Refs {
		s := byID[ref.snapshotID()]
		if kept[s.ID] = true; string(ref["type"]) == `"tag"` {
			continue
		}
		r, err := t.retentionOf(name)
		if err != nil {
			return nil, err
		}
		for newer := 0; s != nil && newer < len(byID); newer++ {
			kept[s.ID] = kept[s.ID] || r.keeps(int64(newer), age(s))
			s = byID[s.Parent]
		}
	}
	r, err := t.retentionOf("")
	if err != nil {
		return nil, err
	}
	needed := map[int64]bool{}
	for _, s := range t.Snapshots {
		if stays, inBranch := kept[s.ID]; stays || !inBranch && age(s) <= r.maxAgeMs {
			for _, id := range pathToOwn(s, byID) {
				needed[id] = true
			}
		}
	}
	expired := slices.DeleteFunc(slices.Clone(t.Snapshots), func(s *Snapshot) bool { return needed[s.ID] })
	slices.SortFunc(expired, func(a, b *Snapshot) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return expired, nil
}

// pathToOwn returns a snapshot and its ancestors up to the nearest of ours, whose ListHeader is
// needed after a rollback. Without such an ancestor it returns only the snapshot.
func pathToOwn(s *Snapshot, byID map[int64]*Snapshot) (ids []int64) {
	for ; s != nil && len(ids) <= maxPathToOwn; s = byID[s.Parent] {
		if ids = append(ids, s.ID); s.own() {
			return ids
		}
	}
	return ids[:1]
}
