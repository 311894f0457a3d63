package client

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// SchemaWarnings returns the warnings of a permanent deletion. A schema that another version has too stays.
func SchemaWarnings(ctx context.Context, registry *sr.Client, subject string, version SchemaVersion) Warnings {
	w := Warning{Code: SchemaDeleted, Subject: subject, Unknown: true} // any topic may have records with the ids
	ids, err := vanishingIDs(ctx, registry, subject, int(version))
	if err != nil {
		return Warnings{w.CannotTell(err, "which schemas of %s are removed", subject)}
	}
	if len(ids) == 0 {
		return nil
	}
	return Warnings{w.Saying("records with the schema ids %v of %s can no longer be decoded", ids, subject)}
}

func vanishingIDs(ctx context.Context, registry *sr.Client, subject string, version int) (ids []int, _ error) {
	all, err := ListVersions(ctx, registry, subject, true)
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.StatusCode == http.StatusNotFound {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if version < 0 { // the latest
		for _, s := range all {
			version = max(version, s.Version)
		}
	}
	stays := func(v sr.SubjectVersion) bool { return v.Subject != subject || version != 0 && v.Version != version }
	for _, s := range all {
		if stays(sr.SubjectVersion{Subject: subject, Version: s.Version}) {
			continue
		}
		users, err := registry.SchemaVersionsByID(sr.WithParams(ctx, sr.ShowDeleted), s.ID)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(users, stays) {
			ids = append(ids, s.ID)
		}
	}
	return ids, nil
}
