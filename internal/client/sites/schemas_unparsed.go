package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/schemaregistry/format"
)

// findUnparsed parses the missing versions in this process. The target could not do that for a
// plan, because it lacks their references.
func (c *SchemaCopy) findUnparsed(ctx context.Context, all []*storedVersion) error {
	byName := map[sr.SubjectVersion]*storedVersion{}
	for _, v := range all {
		byName[v.name()] = v
	}
	errUnreadable := errors.New("the login cannot read it")
	resolve := func(ref format.Reference) (format.Source, error) {
		if v := byName[sr.SubjectVersion{Subject: ref.Subject, Version: int(ref.Version)}]; v != nil {
			return v.source(), nil
		}
		return format.Source{}, errUnreadable
	}
	for _, v := range c.missing {
		_, err := format.Parse(ctx, format.Type(cmp.Or(v.Type, "AVRO")), v.source(), resolve)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if v.unparsed = err != nil && !errors.Is(err, errUnreadable); v.unparsed { // the target may have that reference
			c.Unparsed = append(c.Unparsed, fmt.Sprintf("%s: %.300v", v, err))
		}
	}
	return nil
}

// source puts the references into the context of the version, unless they name one.
func (v *storedVersion) source() format.Source {
	s := format.Source{Text: v.Schema}
	for _, ref := range v.References {
		if !strings.HasPrefix(ref.Subject, ":.") {
			ref.Subject = v.scope() + ref.Subject
		}
		s.References = append(s.References, format.Reference{Name: ref.Name, Subject: strings.TrimPrefix(ref.Subject, ":.:"), Version: int32(ref.Version)})
	}
	return s
}
