package manifest

import (
	"context"
	"maps"
	"slices"

	"ottla/internal/client"
)

func (s schemaPlan) compareUnlisted(ctx context.Context) error {
	all, err := client.ListSubjects(ctx, s.registry, false)
	unlisted := map[string]bool{}
	for _, latest := range all {
		s.existing["subject"] = append(s.existing["subject"], latest.Subject)
		if listed := s.subjects[latest.Subject]; listed == nil && s.owns(latest.Subject) && !s.keeps("subject", latest.Subject) {
			unlisted[latest.Subject] = true
		} else if n := len(listed) - 1; n >= 0 && listed[n].number > 0 && listed[n].number < latest.Version {
			s.warnf("subject %s has the newer version %d, which stays: add it to the file, or remove it with 'ottla schema delete'", latest.Subject, latest.Version)
		}
	}
	if err != nil || !s.options.Prune || len(unlisted) == 0 {
		s.Unlisted += len(unlisted)
		return err
	}
	referrers, err := s.readReferrers(ctx, all)
	keepReferenced(unlisted, referrers)
	s.deleteInOrder(slices.Sorted(maps.Keys(unlisted)), referrers, map[string]bool{})
	return err
}

// readReferrers returns for each subject those that refer to it, in the registry or the manifest.
func (s schemaPlan) readReferrers(ctx context.Context, subjects []client.Schema) (map[string][]string, error) {
	referrers := map[string][]string{}
	for _, latest := range subjects {
		versions, err := client.ListVersions(ctx, s.registry, latest.Subject, false)
		if err != nil {
			return nil, err
		}
		for _, v := range versions {
			for _, r := range v.References {
				referrers[r.Subject] = append(referrers[r.Subject], latest.Subject)
			}
		}
	}
	for _, v := range slices.Concat(slices.Collect(maps.Values(s.subjects))...) {
		for _, r := range v.References {
			referrers[r.Subject] = append(referrers[r.Subject], v.subject)
		}
	}
	return referrers, nil
}

// keepReferenced removes from unlisted what the other subjects need. Serializers of Protobuf
// register such imports by themselves.
func keepReferenced(unlisted map[string]bool, referrers map[string][]string) {
	stays := func(name string) bool { return !unlisted[name] }
	for before := -1; before != len(unlisted); {
		before = len(unlisted)
		maps.DeleteFunc(unlisted, func(name string, _ bool) bool { return slices.ContainsFunc(referrers[name], stays) })
	}
}

// deleteInOrder plans soft deletions, after which records can still be decoded. A subject goes
// after those that refer to it.
func (s schemaPlan) deleteInOrder(names []string, referrers map[string][]string, planned map[string]bool) {
	for _, name := range names {
		if planned[name] {
			continue
		}
		planned[name] = true
		s.deleteInOrder(referrers[name], referrers, planned)
		s.add(Change{Action: Delete, Kind: "subject", Name: name}, unvalidated(func(ctx context.Context) error {
			_, err := client.DeleteSchemas(ctx, s.registry, name, 0, false)
			return err
		}))
	}
}
