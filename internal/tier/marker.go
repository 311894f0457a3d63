package tier

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// The marker is an empty object that tells the cluster's own bucket from any other store.
//
//  1. The leader of the catalog writes one with a random name, and commits that name.
//  2. A broker uploads only while it finds that object.
//  3. If no running broker finds it, the bucket is a new one and gets a new marker.
//  4. After a new marker each leader claims its head again, and checks its objects.
const (
	markerPrefix = "marker/"
	markerValue  = "marker"
)

var (
	// ErrNoMarker means that step 2 has no result yet. It is no problem.
	ErrNoMarker = errors.New("the broker has not found the marker of the cluster's bucket yet")
	// ErrOtherBucket means that this broker's store lacks the marker.
	ErrOtherBucket = errors.New("this broker's ottla.bucket.url is not the cluster's bucket")
)

// marker is a broker's part in step 2.
type marker struct {
	verdict atomic.Pointer[verdict]
	// used is set by an upload. Without one the broker looks only every idleLook.
	used atomic.Bool
	// next is when checkMarker asks again, and looked when it last made a request to the bucket.
	next, looked time.Duration
}

const idleLook = 2 * time.Minute

type verdict struct {
	name string
	err  error
}

// Marker returns the name of the bucket's marker. After an error nothing may be written.
func (s *Service) Marker() (name string, _ error) {
	v := s.marker.verdict.Load()
	return v.name, v.err
}

// MayWrite is Marker for one who is about to write. It makes the broker look again soon.
func (s *Service) MayWrite() error {
	s.marker.used.Store(true)
	_, err := s.Marker()
	return err
}

// checkMarker is step 2. An outage of catalog or bucket changes no verdict.
func (s *Service) checkMarker() {
	old, now := s.marker.verdict.Load(), s.options.Elapsed()
	if s.root() == "" || now < s.marker.next {
		return
	}
	name, err := s.askMarker()
	if err != nil || name == "" {
		return
	}
	s.marker.next = now + s.interval()
	if name == old.name && old.err == nil && !s.marker.used.Swap(false) && now < s.marker.looked+idleLook {
		return
	}
	s.marker.looked = now
	if err = s.findMarker(s.ctx, name); err != nil {
		s.marker.next = now + s.interval()/8
	}
	if err != nil && !errors.Is(err, ErrOtherBucket) && name == old.name && old.err == nil {
		return
	}
	s.marker.verdict.Store(&verdict{name, err})
	s.report("finding the cluster's bucket", err)
	if old.name != "" && old.name != name {
		s.reclaimAll()
	}
	xsync.Signal(s.scheduleSoon)
}

// askMarker returns "" before step 1.
func (s *Service) askMarker() (string, error) {
	name, err := s.askCatalog(s.ctx, []byte{byte(opMarker)})
	return string(name), err
}

func (s *Service) answerMarker(ctx context.Context) ([]byte, error) {
	return do(ctx, s, func(m *machine, _ *metadata.Image) ([]byte, []coordinator.Record) { return m.values[markerValue], nil })
}

func (s *Service) findMarker(ctx context.Context, name string) error {
	body, err := s.Store().Get(ctx, name, 0, -1)
	if errors.Is(err, objstore.ErrNotFound) {
		return fmt.Errorf("%w: it lacks the object %s%s, so the broker uploads nothing. Give all brokers the same ottla.bucket.url, and restart those that you change",
			ErrOtherBucket, s.root(), name)
	} else if err != nil {
		return err
	}
	return body.Close()
}

// answerFinds tells whether this broker finds a marker.
func (s *Service) answerFinds(ctx context.Context, name string) ([]byte, error) {
	if !strings.HasPrefix(name, markerPrefix) || s.root() == "" {
		return nil, protocol.InvalidRequest
	}
	err := s.findMarker(ctx, name)
	if errors.Is(err, ErrOtherBucket) {
		return []byte{0}, nil
	}
	return []byte{1}, err
}

// keepMarker does steps 1 and 3.
func (c *Catalog) keepMarker(ctx context.Context) error {
	value, err := c.Value(ctx, markerValue)
	if err != nil {
		return err
	}
	if len(value) == 0 {
		return c.newMarker(ctx)
	}
	if name, err := c.service.Marker(); name != string(value) || !errors.Is(err, ErrOtherBucket) {
		return nil
	}
	if found, err := c.anyBrokerFinds(ctx, value); found || err != nil {
		return err
	}
	if err = c.newMarker(ctx); err == nil {
		c.service.options.Log.Warn("no broker finds the cluster's marker in the bucket, so the bucket counts as new: what the disks have is uploaded again")
	}
	return err
}

func (c *Catalog) anyBrokerFinds(ctx context.Context, name []byte) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	for b := range c.service.image().Brokers() {
		if b.Fenced {
			continue
		}
		answer, err := c.service.options.Ask(ctx, b.ID, Route, append([]byte{byte(opFinds)}, name...))
		switch {
		case errors.Is(err, protocol.InvalidRequest): // it has no bucket
		case err != nil:
			return false, fmt.Errorf("broker %d: %w", b.ID, err)
		case string(answer) != "\x00":
			return true, nil
		}
	}
	return false, nil
}

func (c *Catalog) newMarker(ctx context.Context) error {
	name := fmt.Sprintf("%s%016x", markerPrefix, c.service.random())
	if err := c.Store.Put(ctx, name, strings.NewReader(""), 0); err != nil {
		return err
	}
	defer xsync.Signal(c.service.markerSoon)
	return c.SetValue(ctx, markerValue, []byte(name))
}

// reclaimAll is step 4.
func (s *Service) reclaimAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leaders {
		l.reclaim.Store(true)
		l.suspects.CompareAndSwap(nil, new([]string))
	}
}
