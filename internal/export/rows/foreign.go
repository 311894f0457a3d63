package rows

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/schemaregistry/serde"
)

var (
	errForeign = errors.New("not to this topic: --subject admits it")
	errDenied  = errors.New("this user may not read it")
)

// checkRejection tells the fault of one record from a wrong registry or a lost right, which
// would make all records bad. It returns nil if the registry shows a schema of the topic.
func (d *Decoder) checkRejection(ctx context.Context, topic string, reason error) error {
	unknown := errors.Is(reason, serde.ErrUnknownID) && d.options.OwnSubjects // a file can be written again
	if !unknown && !errors.Is(reason, errForeign) && !errors.Is(reason, errDenied) {
		return nil
	}
	if d.options.JSONSchema != 0 {
		if _, err := d.registry.SchemaByID(ctx, int(d.options.JSONSchema)); err == nil {
			return nil
		}
	}
	for _, subject := range append([]string{topic + "-value"}, d.options.Subjects...) {
		if _, err := d.registry.SubjectVersions(sr.WithParams(ctx, sr.ShowDeleted), subject); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%w: %w. It does not show the subject %s-value either: check its address and this user's rights, or keep the bytes with --raw",
		serde.ErrRegistry, reason, topic)
}

// isForeignKey reports whether err denies a schema that the keys of a topic do not use.
func (d *Decoder) isForeignKey(ctx context.Context, topic string, err error) bool {
	if !errors.Is(err, serde.ErrDenied) {
		return false
	}
	_, err = d.registry.SubjectVersions(ctx, topic+"-key")
	refusal, refused := errors.AsType[*sr.ResponseError](err)
	return err == nil || refused && refusal.StatusCode == http.StatusNotFound
}
