package backup

import (
	"context"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/service"
)

// toController has three requests: an empty one, answered by an offset (newestImage); a topic id,
// a bool and a string (reportRestore); and an erasureChange.
var toController = service.Route{Key: protocol.BackupRequest, ToController: true}

// ServeAsController lets a node answer the backup of the brokers. It needs no bucket for that.
func ServeAsController(router *service.Router, c *controller.Controller) {
	router.Handle(toController, func(ctx context.Context, body []byte) ([]byte, error) {
		if len(body) == 0 {
			offset, err := c.Confirm(ctx)
			return kbin.AppendInt64(nil, offset), err
		}
		r := kbin.Reader{Src: body}
		topic := r.Uuid()
		if topic == (metadata.UUID{}) {
			return nil, serveErasures(ctx, c, r.Src)
		}
		done, problem := r.Bool(), r.String()
		if err := r.Complete(); err != nil {
			return nil, err
		}
		return nil, c.ReportRestore(ctx, topic, done, problem)
	})
}

// NewestImage returns metadata that has all that the quorum had committed before the call. It needs no bucket.
func NewestImage(ctx context.Context, router *service.Router, published func(context.Context, int64)) (*metadata.Image, error) {
	answer, err := router.AskController(ctx, toController, nil)
	if err != nil {
		return nil, err
	}
	r := kbin.Reader{Src: answer}
	offset := r.Int64()
	published(ctx, offset)
	if img := router.Image(); r.Ok() && img.Offset >= offset {
		return img, nil
	}
	return nil, protocol.RequestTimedOut
}

func (s *Service) newestImage(ctx context.Context) (*metadata.Image, error) {
	return NewestImage(ctx, s.o.Router, s.o.Published)
}

func (s *Service) reportRestore(ctx context.Context, topic metadata.UUID, done bool, problem string) error {
	_, err := s.o.AskController(ctx, toController, kbin.AppendString(kbin.AppendBool(topic[:], done), problem))
	return err
}
