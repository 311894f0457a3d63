package iceberg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"ottla/internal/objstore"
)

const (
	// MaxExpired is the most snapshots that one call of Expire removes.
	MaxExpired = 500
	// maxGarbage limits the manifests, and the data files, that it deletes. Others become orphans.
	maxGarbage = 100_000
)

// Expire removes old snapshots from a table that was just loaded with AllSnapshots, and returns their number.
//
//  1. Commit the removal, if no branch or tag has moved.
//  2. Load the table again. From now on each new snapshot builds on one that this version has.
//  3. Collect the files of the snapshots that are really gone, and take out those that this version uses.
//  4. Delete the rest. After any error before this step, nothing is deleted.
//
// No folder is listed, so the files of a commit that is under way are never at risk.
func (t *Table) Expire(ctx context.Context, s *Storage, now time.Time) (int, error) {
	if !t.MayExpire() || t.Current() == nil {
		return 0, nil
	}
	expired, err := t.expired(now)
	if len(expired) == 0 {
		return 0, err
	}
	expired = expired[:min(len(expired), MaxExpired)]
	if err := t.removeSnapshots(ctx, expired); err != nil {
		return 0, err
	}
	after, err := t.catalog.Load(ctx, t.name, AllSnapshots)
	if err == nil && after.UUID == t.UUID && after.MayExpire() {
		err = after.deleteFilesOf(ctx, s, expired)
	}
	if err != nil {
		err = fmt.Errorf("files of expired snapshots are left for remove_orphan_files: %w", err)
	}
	return len(expired), err
}

func (t *Table) removeSnapshots(ctx context.Context, snapshots []*Snapshot) error {
	var unmoved []object
	for name, ref := range t.Refs {
		unmoved = append(unmoved, assertRef(name, ref.snapshotID()))
	}
	var ids []int64
	for _, s := range snapshots {
		ids = append(ids, s.ID)
	}
	return t.commit(ctx, unmoved, []object{{"action": "remove-snapshots", "snapshot-ids": ids}})
}

// fileSet has locations by their last names, since engines spell the same folder in different ways.
type fileSet map[string]string

func (s fileSet) add(location string) {
	if len(s) < maxGarbage {
		s[path.Base(location)] = location
	}
}

func (s fileSet) remove(location string) { delete(s, path.Base(location)) }

// garbage is the files that only expired snapshots may have used.
type garbage struct {
	storage        *Storage
	kept           map[int64]*Snapshot
	metadata, data fileSet
}

func (t *Table) deleteFilesOf(ctx context.Context, s *Storage, expired []*Snapshot) error {
	kept, err := t.snapshotsByID()
	if err != nil {
		return err
	}
	g := garbage{storage: s, kept: kept, metadata: fileSet{}, data: fileSet{}}
	for _, snapshot := range expired {
		// Another writer may have expired the same snapshot.
		if err := g.collect(ctx, snapshot); err != nil && !errors.Is(err, objstore.ErrNotFound) {
			return err
		}
	}
	if err := g.spareMetadata(ctx); err != nil {
		return err
	}
	if err := g.spareData(ctx); err != nil {
		return err
	}
	locations := slices.AppendSeq(slices.Collect(maps.Values(g.data)), maps.Values(g.metadata))
	return s.deleteAll(ctx, slices.DeleteFunc(locations, func(location string) bool { return !t.contains(location) }))
}

// contains is false for a file that was imported from elsewhere.
func (t *Table) contains(location string) bool {
	inside := strings.HasPrefix(location, t.folder("data")) || strings.HasPrefix(location, t.folder("metadata"))
	return inside && !strings.Contains(location, "/../")
}

// collect adds a snapshot's list and manifests, and the data and delete files that it has removed from the table.
func (g garbage) collect(ctx context.Context, s *Snapshot) error {
	if g.kept[s.ID] != nil {
		return nil
	}
	list, err := g.storage.readList(ctx, s)
	if err != nil {
		return err
	}
	g.metadata.add(s.ManifestList)
	for _, m := range list {
		author := m.number("added_snapshot_id")
		if g.kept[author] == nil {
			g.metadata.add(m.location())
		}
		if author != s.ID || m.number("deleted_files_count") == 0 {
			continue
		}
		err := g.storage.readEntries(ctx, m, func(e listedEntry) error {
			if e.deleted() {
				g.data.add(e.file().Location())
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// spareMetadata reads few lists. One of our snapshots has only manifests of its parent, and its own, which collect has left out.
func (g garbage) spareMetadata(ctx context.Context) error {
	for _, s := range g.kept {
		g.metadata.remove(s.ManifestList)
		if s.own() && g.kept[s.Parent] != nil {
			continue
		}
		list, err := g.storage.readList(ctx, s)
		if err != nil {
			return err
		}
		for _, m := range list {
			g.metadata.remove(m.location())
		}
	}
	return nil
}

// spareData skips the parents of our snapshots, since an append keeps all files.
func (g garbage) spareData(ctx context.Context) error {
	if len(g.data) == 0 {
		return nil
	}
	uncovered, manifests := maps.Clone(g.kept), map[string]manifest{}
	for _, s := range g.kept {
		if s.own() {
			delete(uncovered, s.Parent)
		}
	}
	for _, s := range uncovered {
		list, err := g.storage.readList(ctx, s)
		if err != nil {
			return err
		}
		for _, m := range list {
			manifests[m.location()] = m
		}
	}
	for _, m := range manifests {
		err := g.storage.readEntries(ctx, m, func(e listedEntry) error {
			if !e.deleted() {
				g.data.remove(e.file().Location())
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
