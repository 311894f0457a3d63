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

var errNoCatalog = errors.New("it has no leader")

// ask sends a request to the leader of the catalog.
func (s *Service) ask(ctx context.Context, req request) (heads []*extent.Head, err error) {
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	leader, err := s.catalogLeader()
	switch {
	case err != nil:
	case leader == s.options.NodeID:
		heads, err = s.decide(ctx, req)
	default:
		heads, err = s.askBroker(ctx, leader, req)
	}
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", metadata.TierTopic, err)
	}
	return heads, nil
}

func (s *Service) catalogLeader() (int32, error) {
	if p := coordinator.Locate(s.image(), metadata.TierTopic, ""); p != nil && p.Leader != metadata.NoLeader {
		return p.Leader, nil
	}
	return metadata.NoLeader, errNoCatalog
}

// send reaches Answer of a broker, which may be this one.
func (s *Service) send(ctx context.Context, broker int32, body []byte) ([]byte, error) {
	if broker == s.options.NodeID {
		return s.Answer(ctx, body)
	}
	return s.options.Ask(ctx, broker, body)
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
