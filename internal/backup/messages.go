package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/protocol"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

// A request between brokers is its kind, then values of fixed size and lists of them, as
// encoding/binary writes them. Brokers of different versions exchange them, so another layout
// needs another kind.
const (
	kindSample byte = iota
	kindPack
	kindNews
	kindFill
	kindRepair
	kindSuspect
	kindLost
)

// Route is that of the requests between brokers. Its connections must allow for PackTimeout.
var Route = service.Route{Key: protocol.BackupRequest}

// serve answers the request of any broker.
func (s *Service) serve(ctx context.Context, body []byte) ([]byte, error) {
	r := &kbin.Reader{Src: body}
	switch kind := byte(r.Int8()); kind {
	case kindSample:
		return s.serveSample(ctx, r)
	case kindPack:
		return s.servePack(ctx, r)
	case kindNews:
		return nil, s.serveNews(r)
	case kindFill:
		return s.serveFill(r)
	case kindRepair:
		return nil, s.serveRepair(r)
	case kindSuspect:
		return nil, s.serveSuspect(ctx, r)
	case kindLost:
		return s.serveLost(r)
	default:
		return nil, fmt.Errorf("this Ottla does not know the backup request %d; upgrade it", kind)
	}
}

func appendValue(dst []byte, v any) []byte {
	dst, _ = binary.Append(dst, binary.BigEndian, v) // all messages have a fixed size
	return dst
}

func appendList[T any](dst []byte, list []T) []byte {
	return appendValue(kbin.AppendArrayLen(dst, len(list)), list)
}

func readValue[T any](r *kbin.Reader) (v T) {
	_, _ = binary.Decode(r.Span(binary.Size(v)), binary.BigEndian, &v) // r remembers missing bytes
	return v
}

func readList[T any](r *kbin.Reader) (list []T) {
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		list = append(list, readValue[T](r))
	}
	return list
}

const (
	// askTimeout limits a request that needs no bucket.
	askTimeout = 5 * time.Second
	// PackTimeout limits a request for packs.
	PackTimeout = 10 * time.Minute
	// brokerCheck is how often a request without an answer looks whether its broker still runs.
	brokerCheck = 250 * time.Millisecond
)

// ask sends a request to a broker, which may be this one.
func (s *Service) ask(ctx context.Context, broker int32, timeout time.Duration, body []byte) (_ *kbin.Reader, err error) {
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	asked := s.o.Image().Broker(broker)
	defer time.AfterFunc(brokerCheck, func() {
		for xsync.Sleep(ctx, brokerCheck) {
			if now := s.o.Image().Broker(broker); asked == nil || now == nil || now.Fenced || now.Epoch != asked.Epoch {
				cancel(errors.New("it has stopped"))
			}
		}
	}).Stop()
	body, err = s.o.Ask(ctx, broker, Route, body)
	return &kbin.Reader{Src: body}, err
}

// eachBroker calls f for all brokers at once, and returns the error of the lowest.
func eachBroker[V any](work map[int32]V, f func(broker int32, v V) error) error {
	errs := make([]error, len(work))
	var calls sync.WaitGroup
	for i, broker := range slices.Sorted(maps.Keys(work)) {
		calls.Go(func() {
			if errs[i] = f(broker, work[broker]); errs[i] != nil && broker >= 0 {
				errs[i] = fmt.Errorf("broker %d: %w", broker, errs[i])
			}
		})
	}
	calls.Wait()
	return cmp.Or(errs...)
}
