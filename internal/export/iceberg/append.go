package iceberg

import (
	"cmp"
	"context"
	"encoding/binary"
	"net/http"
	"strconv"
	"time"

	"github.com/google/uuid"
)

// Append is a snapshot that is not committed yet. The caller may add to its summary and
// Properties, and then calls WriteList and Commit.
type Append struct {
	Snapshot
	// Properties are set in the table by the same commit.
	Properties map[string]string

	table                 *Table
	storage               *Storage
	list                  []manifest
	requirements, updates []object // of SetColumns
}

// Append stores the manifests of a snapshot that adds some files of the current partition spec, or none.
func (t *Table) Append(ctx context.Context, s *Storage, files []DataFile, now time.Time) (a *Append, err error) {
	random, parent := uuid.New(), t.Current()
	id := int64(binary.BigEndian.Uint64(random[8:]) >> 1)
	a = &Append{table: t, storage: s, Properties: map[string]string{}, Snapshot: Snapshot{
		ID:           id,
		Sequence:     t.LastSequence + 1,
		TimestampMs:  max(now.UnixMilli(), t.LastUpdatedMs), // a catalog refuses a clock that is behind
		ManifestList: t.newLocation("metadata", listSuffix(id)),
		Summary:      summary(parent, files),
		SchemaID:     t.SchemaID,
	}}
	if parent != nil {
		a.Parent = parent.ID
	}
	if a.list, err = s.readList(ctx, parent); err != nil {
		return nil, err
	}
	if err := a.rewriteOldManifests(ctx); err != nil || len(files) == 0 {
		return a, err
	}
	return a, a.extend(ctx, files)
}

// extend adds a manifest of the files to the list, and merges older ones.
func (a *Append) extend(ctx context.Context, files []DataFile) error {
	p, err := a.table.Partitioner()
	if err != nil {
		return err
	}
	small, list := planMerge(a.list, p.spec)
	if small != nil {
		merged, err := a.merge(ctx, p, small...)
		if err != nil {
			return err
		}
		list = append(list, merged)
	}
	added, err := a.writeManifest(ctx, p, func(add func(entry) error) (err error) {
		for i := 0; i < len(files) && err == nil; i++ {
			err = add(entry{Status: statusAdded, Snapshot: &a.ID, File: files[i]})
		}
		return err
	})
	a.list = append(list, added)
	return err
}

func (a *Append) merge(ctx context.Context, p *Partitioner, manifests ...manifest) (manifest, error) {
	return a.writeManifest(ctx, p, func(add func(entry) error) (err error) {
		for i := 0; i < len(manifests) && err == nil; i++ {
			err = a.copyEntries(ctx, manifests[i], add)
		}
		return err
	})
}

// rewriteOldManifests replaces some with oldPrefix, whose partitions iceberg-rust reads as null.
func (a *Append) rewriteOldManifests(ctx context.Context) error {
	budget := int64(2 * fullManifestBytes)
	for i, m := range a.list {
		if !m.hasPrefix(oldPrefix) || budget <= 0 {
			continue
		}
		p, err := a.table.partitioner(int(m.number("partition_spec_id")))
		if err != nil { // the owner has dropped the column of this spec
			continue
		}
		if a.list[i], err = a.merge(ctx, p, m); err != nil {
			return err
		}
		budget -= m.number("manifest_length")
	}
	return nil
}

func summary(parent *Snapshot, files []DataFile) map[string]string {
	added := map[string]int64{"data-files": int64(len(files))}
	for _, f := range files {
		added["records"] += f.Rows
		added["files-size"] += f.Bytes
	}
	s := map[string]string{"operation": "append"}
	for name, n := range added {
		s["added-"+name] = strconv.FormatInt(n, 10)
	}
	for _, name := range []string{"data-files", "records", "files-size", "delete-files", "position-deletes", "equality-deletes"} {
		if before := parent.Total("total-" + name); before >= 0 {
			s["total-"+name] = strconv.FormatInt(before+added[name], 10)
		}
	}
	return s
}

// Commit makes the snapshot the current one and sets properties, both or neither, if its
// parent is still current. After an error it may have happened, or happen later.
func (a *Append) Commit(ctx context.Context) error {
	ref := object{"action": "set-snapshot-ref", "ref-name": mainBranch, "type": "branch"}
	for name, value := range a.table.Refs[mainBranch] {
		ref[name] = value
	}
	ref["snapshot-id"] = a.ID
	updates := []object{{"action": "add-snapshot", "snapshot": a.Snapshot}, ref, {"action": "set-properties", "updates": a.Properties}}
	err := a.table.commit(ctx, append(a.requirements, assertRef(mainBranch, a.Parent)), append(updates, a.updates...))
	if !HasStatus(err, http.StatusBadRequest) {
		return err
	}
	// No requirement covers the sequence number, which a commit to another branch may have taken.
	newer, loadErr := a.table.catalog.Load(ctx, a.table.name, RefSnapshots)
	if loadErr == nil && newer.LastSequence >= a.Sequence {
		return &StatusError{http.StatusConflict, "another commit has taken the sequence number"}
	}
	return cmp.Or(loadErr, err)
}
