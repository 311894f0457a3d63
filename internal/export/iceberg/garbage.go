package iceberg

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"ottla/internal/objstore"
)

// maxGarbage is the number of data files that an expiry collects before it deletes the unused ones.
var maxGarbage = 100_000

// fileSet has locations by their last names, since engines spell the same folder in different ways.
type fileSet map[string][]string

func (s fileSet) add(location string) {
	if name := path.Base(location); !slices.Contains(s[name], location) {
		s[name] = append(s[name], location)
	}
}

func (s fileSet) has(location string) bool { return s[path.Base(location)] != nil }

func (s fileSet) remove(location string) { delete(s, path.Base(location)) }

// garbage is the files that only expired snapshots may have used.
type garbage struct {
	table   *Table // without those snapshots
	storage *Storage
	kept    map[int64]*Snapshot
	// appendedTo has the parents of our snapshots. An append keeps all data and delete files, so a child stands for its parent.
	appendedTo     map[int64]bool
	metadata, data fileSet
	// lastUsers are the manifests that may be the last to use their files, and removers those that name removed files.
	lastUsers, removers map[string]manifest
}

func (t *Table) deleteFilesOf(ctx context.Context, s *Storage, expired []*Snapshot, statistics []Statistics) error {
	kept, err := t.snapshotsByID()
	if err != nil {
		return err
	}
	g := garbage{
		table: t, storage: s, kept: kept, appendedTo: parentsOfOwn(slices.Concat(t.Snapshots, expired)),
		metadata: fileSet{}, data: fileSet{}, lastUsers: map[string]manifest{}, removers: map[string]manifest{},
	}
	for _, snapshot := range expired {
		if err := ignoreMissing(g.collect(ctx, snapshot)); err != nil {
			return err
		}
	}
	for _, file := range statistics {
		if kept[file.Snapshot] == nil {
			g.metadata.add(file.Location)
		}
	}
	if err := g.spareMetadata(ctx); err != nil {
		return err
	}
	if err := g.deleteData(ctx); err != nil {
		return err
	}
	return g.deleteAll(ctx, g.metadata)
}

func parentsOfOwn(snapshots []*Snapshot) map[int64]bool {
	parents := map[int64]bool{}
	for _, s := range snapshots {
		if s.own() {
			parents[s.Parent] = true
		}
	}
	return parents
}

// ignoreMissing is for the files of an expired snapshot, which another writer may have expired too.
func ignoreMissing(err error) error {
	if errors.Is(err, objstore.ErrNotFound) {
		return nil
	}
	return err
}

// collect adds a snapshot's list and manifests.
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
		if g.kept[author] != nil {
			continue
		}
		g.metadata.add(m.location())
		if !g.appendedTo[s.ID] {
			g.lastUsers[m.location()] = m
		}
		if author == s.ID && m.number("deleted_files_count") > 0 {
			g.removers[m.location()] = m
		}
	}
	return nil
}

// spareMetadata reads few lists. One of our snapshots has only manifests of its parent, and its own, which collect has left out.
func (g garbage) spareMetadata(ctx context.Context) error {
	for _, file := range slices.Concat(g.table.Statistics, g.table.PartitionStatistics) {
		g.metadata.remove(file.Location)
	}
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

// deleteData deletes the data and delete files. It follows spareMetadata, since a manifest that stays keeps its files.
// A file that an expired snapshot has removed is left only if the expiry of its parent has not deleted it.
func (g garbage) deleteData(ctx context.Context) error {
	manifests := maps.Clone(g.lastUsers)
	maps.DeleteFunc(manifests, func(location string, _ manifest) bool { return !g.metadata.has(location) })
	maps.Copy(manifests, g.removers)
	for _, m := range manifests {
		err := g.storage.readEntries(ctx, m, func(e listedEntry) error {
			g.data.add(e.file().Location())
			return nil
		})
		if err = ignoreMissing(err); err == nil && len(g.data) >= maxGarbage {
			err = g.deleteUnusedData(ctx)
		}
		if err != nil {
			return err
		}
	}
	return g.deleteUnusedData(ctx)
}

func (g garbage) deleteUnusedData(ctx context.Context) error {
	if len(g.data) == 0 {
		return nil
	}
	manifests, err := g.keptManifests(ctx)
	if err != nil {
		return err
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
	return g.deleteAll(ctx, g.data)
}

// keptManifests returns manifests that have all files of the kept snapshots.
func (g garbage) keptManifests(ctx context.Context) (map[string]manifest, error) {
	manifests, appendedTo := map[string]manifest{}, parentsOfOwn(g.table.Snapshots)
	for _, s := range g.kept {
		if appendedTo[s.ID] {
			continue
		}
		list, err := g.storage.readList(ctx, s)
		if err != nil {
			return nil, err
		}
		for _, m := range list {
			manifests[m.location()] = m
		}
	}
	return manifests, nil
}

// deleteAll empties a set.
func (g garbage) deleteAll(ctx context.Context, files fileSet) error {
	locations := slices.Concat(slices.Collect(maps.Values(files))...)
	clear(files)
	return g.storage.deleteAll(ctx, slices.DeleteFunc(locations, func(location string) bool { return !g.table.contains(location) }))
}

// contains is false for a file that was imported from elsewhere.
func (t *Table) contains(location string) bool {
	inside := strings.HasPrefix(location, t.folder("data")) || strings.HasPrefix(location, t.folder("metadata"))
	return inside && !strings.Contains(location, "/../")
}
