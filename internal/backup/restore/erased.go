package restore

import (
	"context"
	"fmt"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/metadata"
)

// findErased finds the records of erased keys. The first node asks the newest point that
// can be read, and names it in the plan, so that all replicas lack the same records.
func (r *restorer) findErased(ctx context.Context) error {
	if r.Plan.Scanned != "" || r.Draft && r.WithErased || !r.Draft && r.Plan.Erasures == (point.Name{}) {
		return nil
	}
	names, err := point.List(ctx, r.Source)
	if err != nil {
		return err
	}
	name, newer := r.Plan.Erasures, r.point
	if r.Draft {
		if name, err = newestReadable(ctx, r.Source, names); err != nil {
			return err
		}
	}
	if name != r.point.Name {
		if newer, err = point.Read(ctx, r.Source, names, name); err != nil {
			return fmt.Errorf("read which keys were erased: %s. Begin again on empty folders", err.Error())
		}
	}
	if r.erased = r.point.ErasedIn(newer.Image); len(r.erased) > 0 {
		r.Plan.Erasures = name
	}
	return nil
}

// hasCompacted tells whether an application's topic in the point is compacted.
func (r *restorer) hasCompacted() bool {
	for t := range r.point.Image.Topics() {
		if c, _ := r.Config.Topic(r.point.Image.Configs(metadata.ResourceTopic, t.Name)); c.Compact && !config.IsInternal(t.Name) {
			return true
		}
	}
	return false
}
