package tier

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/service"
	"ottla/internal/tier/extent"
)

// request asks the catalog. Between brokers it is:
//
//	request:  op int8, [topic id, partition int32, leader epoch int32], head (nullable bytes)
//	response: for each item its head (nullable bytes); null refuses the item
type request struct {
	op    op
	items []item
	head  *extent.Head // of commits, opAside and opCopy, which have one item
}

type item struct {
	extent.Key
	epoch int32 // of opClaim and opCopy
}

type op int8

const (
	opClaim op = iota
	opCommit
	opHead
	opLast    // the head with only its last extent, or from its first gap on
	opConfirm // opHead with a write, which a deposed leader of the catalog cannot commit
	opUpload  // goes to the leader of the partitions instead, and refuses all items
	opAside   // sets the head aside
	opCopy    // goes to a follower instead; see copyOnFollowers
	opMarker  // has nothing but the op, and is answered by the name of the marker
	opFinds   // has only the name of a marker, and goes to any broker; the answer is 1 or 0
	opScanned // opCommit of a head with objects that a scan has found; see scannedValue
)

func (o op) commits() bool { return o == opCommit || o == opScanned }

const (
	// maxItems limits a request.
	maxItems = 256
	// catalogTimeout limits the wait for an answer.
	catalogTimeout = 10 * time.Second
)

// Route is that of all requests of this package.
var Route = service.Route{Key: protocol.TierRequest}

// ask sends a request to the leader of the catalog.
func (s *Service) ask(ctx context.Context, req request) ([]*extent.Head, error) {
	answer, err := s.askCatalog(ctx, req.encode())
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", metadata.TierTopic, err)
	}
	return req.parseAnswer(answer)
}

func (s *Service) askCatalog(ctx context.Context, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	return s.options.AskLeader(ctx, metadata.TierTopic, 0, Route, body)
}

func (s *Service) askBroker(ctx context.Context, broker int32, req request) ([]*extent.Head, error) {
	answer, err := s.options.Ask(ctx, broker, Route, req.encode())
	if err != nil {
		return nil, err
	}
	return req.parseAnswer(answer)
}

func (req request) encode() []byte {
	body := kbin.AppendArrayLen(kbin.AppendInt8(nil, int8(req.op)), len(req.items))
	for _, it := range req.items {
		body = kbin.AppendInt32(it.Append(body), it.epoch)
	}
	return appendHead(body, req.head)
}

func (req request) parseAnswer(body []byte) (_ []*extent.Head, err error) {
	r, heads := kbin.Reader{Src: body}, make([]*extent.Head, len(req.items))
	for i := 0; i < len(heads) && err == nil; i++ {
		heads[i], err = readHead(&r)
	}
	return heads, err
}

// answer answers the request of any broker.
func (s *Service) answer(ctx context.Context, body []byte) (response []byte, err error) {
	r := kbin.Reader{Src: body}
	req := request{op: op(r.Int8())}
	switch req.op {
	case opMarker:
		return s.answerMarker(ctx)
	case opFinds:
		return s.answerFinds(ctx, string(r.Src))
	}
	n := r.ArrayLen()
	for range min(n, maxItems) {
		req.items = append(req.items, item{extent.ReadKey(&r), r.Int32()})
	}
	hasHead := req.op.commits() || req.op == opAside || req.op == opCopy
	if req.head, err = readHead(&r); err != nil || n > maxItems || hasHead && (req.head == nil || n != 1) {
		return nil, errors.Join(protocol.InvalidRequest, err)
	}
	heads := make([]*extent.Head, len(req.items))
	switch req.op {
	case opUpload:
		s.uploadFor(req.items)
	case opCopy:
		heads[0], err = s.copyFor(ctx, req.head, req.items[0].epoch)
	default:
		heads, err = do(ctx, s, func(m *machine, img *metadata.Image) ([]*extent.Head, []coordinator.Record) {
			return m.decide(img, req)
		})
	}
	for _, h := range heads {
		response = appendHead(response, h)
	}
	return response, err
}

func appendHead(dst []byte, h *extent.Head) []byte {
	if h == nil {
		return kbin.AppendNullableBytes(dst, nil)
	}
	return kbin.AppendBytes(dst, h.Append(nil))
}

func readHead(r *kbin.Reader) (*extent.Head, error) {
	src := r.NullableBytes()
	if src == nil {
		return nil, r.Complete()
	}
	h, err := extent.ParseHead(src)
	return &h, err
}
