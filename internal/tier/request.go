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
	"ottla/internal/tier/extent"
)

// request asks the catalog. Between brokers it is:
//
//	request:  op int8, [topic id, partition int32, leader epoch int32], head (nullable bytes)
//	response: for each item its head (nullable bytes); null refuses the item
type request struct {
	op    op
	items []item
	head  *extent.Head // of opCommit, which has one item
}

type item struct {
	extent.Key
	epoch int32 // of opClaim
}

type op int8

const (
	opClaim op = iota
	opCommit
	opHead
	opLast    // the head with only its last extent
	opConfirm // opHead with a write, which a deposed leader of the catalog cannot commit
	opUpload  // goes to the leader of the partitions instead, and refuses all items
)

const (
	// maxItems limits a request.
	maxItems = 256
	// catalogTimeout limits the wait for an answer.
	catalogTimeout = 10 * time.Second
)

var errNoCatalog = errors.New("it has no leader")

// ask sends a request to the leader of the catalog.
func (s *Service) ask(ctx context.Context, req request) (heads []*extent.Head, err error) {
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	switch p := coordinator.Locate(s.image(), metadata.TierTopic, ""); {
	case p == nil || p.Leader == metadata.NoLeader:
		err = errNoCatalog
	case p.Leader == s.options.NodeID:
		heads, err = s.decide(ctx, req)
	default:
		heads, err = s.askBroker(ctx, p.Leader, req)
	}
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", metadata.TierTopic, err)
	}
	return heads, nil
}

func (s *Service) decide(ctx context.Context, req request) ([]*extent.Head, error) {
	return do(ctx, s, func(m *machine, img *metadata.Image) ([]*extent.Head, []coordinator.Record) {
		return m.decide(img, req)
	})
}

func (s *Service) askBroker(ctx context.Context, broker int32, req request) ([]*extent.Head, error) {
	body := kbin.AppendArrayLen(kbin.AppendInt8(nil, int8(req.op)), len(req.items))
	for _, it := range req.items {
		body = kbin.AppendInt32(it.Append(body), it.epoch)
	}
	body, err := s.options.Ask(ctx, broker, appendHead(body, req.head))
	r, heads := kbin.Reader{Src: body}, make([]*extent.Head, len(req.items))
	for i := 0; i < len(heads) && err == nil; i++ {
		heads[i], err = readHead(&r)
	}
	return heads, err
}

// Answer answers the request of another broker.
func (s *Service) Answer(ctx context.Context, body []byte) (response []byte, err error) {
	r := kbin.Reader{Src: body}
	req := request{op: op(r.Int8())}
	n := r.ArrayLen()
	for range min(n, maxItems) {
		req.items = append(req.items, item{extent.ReadKey(&r), r.Int32()})
	}
	if req.head, err = readHead(&r); err != nil || n > maxItems || req.op == opCommit && (req.head == nil || n != 1) {
		return nil, errors.Join(protocol.InvalidRequest, err)
	}
	heads := make([]*extent.Head, len(req.items))
	if req.op == opUpload {
		s.uploadFor(req.items)
	} else {
		heads, err = s.decide(ctx, req)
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
