package mirror

// This file is the source's side of a consistent cut.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/group"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/recordschema"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

const (
	// maxHold is the longest pause of commits. After each they go on for restFactor times as long, and at least for minRest.
	maxHold    = 500 * time.Millisecond
	restFactor = 25
	minRest    = 100 * time.Millisecond
	// maxCutPatterns limits the work of a request.
	maxCutPatterns = 1000
)

// cutStep is one round of requests to the brokers. The numbers are sent between them.
type cutStep int8

const (
	stepHold cutStep = iota
	stepGroups
	stepEnds
	stepRelease
)

// cutRequest is a step of the cut with an id, for the metadata up to an offset.
type cutRequest struct {
	Step cutStep
	ID   string
	// Shards are the broker's partitions of the internal topic that the step concerns.
	Shards []int32 `json:",omitempty"`
}

type cutAnswer struct {
	Offsets []group.StoredOffset `json:",omitempty"`
	Ends    []sampledEnd         `json:",omitempty"`
}

// sampledEnd is a high watermark, and the transactions that are open there.
type sampledEnd struct {
	TopicID                metadata.UUID
	Partition, LeaderEpoch int32
	link.Cut
}

// offers is a broker's part in the cuts.
type offers struct {
	// making admits one cut at a time.
	making chan struct{}

	mu sync.Mutex
	// hold is the last one. Another may begin at restedAt.
	hold     *commitHold
	restedAt time.Duration
}

type commitHold struct {
	id      string
	release context.CancelFunc
	check   func() error
}

// Offer makes a consistent cut of this cluster, for a mirror in another one.
//
//  1. The transaction coordinators hold new commits back, and finish the earlier ones.
//  2. The groups' offsets are read, and then the high watermarks. So no group is ahead of what it has written.
//  3. The coordinators go on, and confirm that they have committed nothing. So each transaction has
//     all its markers and offsets in the cut, or none. Schemas are read last, after the records that use them.
//  4. A deposed leader may have answered. So the leader epochs must still be the same.
//
// Rejected: the cut of a restore point. It leaves committed transactions without markers, and offsets
// in the log of the groups, which only a copy of the internal topics can complete.
func (s *Service) Offer(ctx context.Context, r *link.CutRequest, may link.Rights) (*link.ConsistentCut, error) {
	if len(r.Topics)+len(r.Exclude)+len(r.Groups) > maxCutPatterns {
		return nil, fmt.Errorf("a cut takes at most %d patterns", maxCutPatterns)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/2)
	defer cancel()
	if err := s.awaitTurn(ctx); err != nil {
		return nil, err
	}
	defer func() { <-s.offers.making }()
	selection := link.Settings{Topics: r.Topics, Exclude: r.Exclude, Groups: r.Groups, NoSchemas: r.NoSchemas}
	c := &cutting{Service: s, img: s.host.Image(), id: fmt.Sprint(s.host.NodeID, "/", s.host.Elapsed())}
	for t := range c.img.Topics() {
		if selection.SelectsTopic(t.Name) && may.Topic(t.Name) {
			c.topics = append(c.topics, t)
		}
	}
	if err := c.run(ctx); err != nil {
		return nil, err
	}
	return c.result(func(name string) bool { return selection.SelectsGroup(name) && may.Group(name) })
}

func (s *Service) awaitTurn(ctx context.Context) error {
	select {
	case s.offers.making <- struct{}{}:
	case <-ctx.Done():
		return errors.New("too many mirrors ask for cuts")
	}
	s.offers.mu.Lock()
	rest := s.offers.restedAt - s.host.Elapsed()
	s.offers.mu.Unlock()
	if rest > 0 && !xsync.Sleep(ctx, rest+rest/8) { // the other brokers may have held a little longer
		<-s.offers.making
		return errRests
	}
	return nil
}

var errRests = errors.New("the last consistent cut paused transactions for a long time, so the next cut is delayed")

// cutting is one cut, of topics of an image.
type cutting struct {
	*Service
	img    *metadata.Image
	id     string
	topics []*metadata.Topic
	// brokers has the leaders that are asked.
	brokers []int32

	mu sync.Mutex
	cutAnswer
}

func (c *cutting) run(ctx context.Context) error {
	involved := slices.Clone(c.topics)
	for _, name := range []string{config.TransactionsTopic, config.OffsetsTopic} {
		if t := c.img.TopicByName(name); t != nil {
			involved = append(involved, t)
		}
	}
	if err := c.findLeaders(involved); err != nil {
		return err
	}
	var err error
	for step := stepHold; step < stepRelease && err == nil; step++ {
		err = c.ask(ctx, step)
	}
	if err = cmp.Or(err, c.ask(ctx, stepRelease)); err != nil {
		return err
	}
	now, err := c.options.NewestImage(ctx)
	if err != nil {
		return fmt.Errorf("the source cannot ask its controller whether a leader has changed during the consistent cut: %w", err)
	}
	return c.checkUnchanged(now, involved)
}

func (c *cutting) findLeaders(topics []*metadata.Topic) error {
	leaders := map[int32]bool{c.host.NodeID: true}
	for _, t := range topics {
		if phase, _ := c.img.Config(metadata.ResourceTopic, t.Name, config.MirrorState); config.MirrorPhase(phase).Copies() || controller.Restoring(c.img, t.Name) {
			return fmt.Errorf("topic %s is itself being copied: leave it out with --exclude", t.Name)
		}
		for p := range t.Partitions() {
			if leaders[p.Leader] = true; p.Leader == metadata.NoLeader {
				return fmt.Errorf("partition %d of %s has no leader", p.ID, t.Name)
			}
		}
	}
	c.brokers = slices.Sorted(maps.Keys(leaders))
	return view{img: c.img}.checkBrokers()
}

// checkUnchanged also refuses new topics and partitions, which a transaction in the cut may have written.
func (c *cutting) checkUnchanged(now *metadata.Image, topics []*metadata.Topic) error {
	for t := range now.Topics() {
		if was := c.img.TopicByID(t.ID); was == nil || was.NumPartitions() != t.NumPartitions() {
			return fmt.Errorf("topic %s was given more partitions meanwhile", t.Name)
		}
	}
	for _, was := range topics {
		t := now.TopicByID(was.ID)
		for p := range was.Partitions() {
			if t == nil || t.Partition(p.ID).LeaderEpoch != p.LeaderEpoch {
				return fmt.Errorf("partition %d of %s has got another leader meanwhile", p.ID, was.Name)
			}
		}
	}
	return nil
}

// ask takes a step on all brokers at once.
func (c *cutting) ask(ctx context.Context, step cutStep) error {
	shards := map[int32][]int32{}
	if t := c.img.TopicByName(map[cutStep]string{stepHold: config.TransactionsTopic, stepGroups: config.OffsetsTopic}[step]); t != nil {
		for p := range t.Partitions() {
			shards[p.Leader] = append(shards[p.Leader], p.ID)
		}
	}
	errs := make([]error, len(c.brokers))
	var calls sync.WaitGroup
	for i, broker := range c.brokers {
		calls.Go(func() {
			answer, request := new(service.JSON[cutAnswer]), &service.JSON[cutRequest]{Value: cutRequest{step, c.id, shards[broker]}}
			if err := c.host.CallBroker(ctx, broker, service.Call{Kind: kindCut, Request: request, Response: answer}); err != nil {
				errs[i] = fmt.Errorf("broker %d: %w", broker, err)
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			c.Offsets, c.Ends = append(c.Offsets, answer.Value.Offsets...), append(c.Ends, answer.Value.Ends...)
		})
	}
	calls.Wait()
	return cmp.Or(errs...)
}

func (c *cutting) result(selectsGroup func(string) bool) (*link.ConsistentCut, error) {
	type key struct {
		topic                  metadata.UUID
		partition, leaderEpoch int32
	}
	ends := map[key]link.Cut{}
	for _, e := range c.Ends {
		ends[key{e.TopicID, e.Partition, e.LeaderEpoch}] = e.Cut
	}
	cut := &link.ConsistentCut{Topics: map[string]link.CutTopic{}, Groups: link.Groups{}}
	for _, t := range c.topics {
		part := link.CutTopic{SourceID: metadata.FormatUUID(t.ID), Cuts: make([]link.Cut, t.NumPartitions())}
		for p := range t.Partitions() {
			var answered bool
			if part.Cuts[p.ID], answered = ends[key{t.ID, p.ID, p.LeaderEpoch}]; !answered {
				return nil, fmt.Errorf("partition %d of %s has a new leader, or too few replicas in sync", p.ID, t.Name)
			}
		}
		cut.Topics[t.Name] = part
	}
	selected := map[string]bool{}
	for _, o := range c.Offsets {
		if _, known := selected[o.Group]; !known {
			selected[o.Group] = selectsGroup(o.Group)
		}
		if selected[o.Group] && int(o.Partition) < len(cut.Topics[o.Topic].Cuts) {
			cut.Groups.Set(o.Group, false, o.Topic, o.Partition, link.Position{Offset: o.Offset, Metadata: o.Metadata})
		}
	}
	return cut, nil
}

func (s *Service) serveCut(ctx context.Context, request *service.JSON[cutRequest]) (_ recordschema.Value, err error) {
	var answer cutAnswer
	switch r := &request.Value; r.Step {
	case stepHold:
		err = s.holdCommits(r)
	case stepGroups:
		answer.Offsets, err = s.options.AllOffsets(ctx, r.Shards)
	case stepEnds:
		answer.Ends = s.sampleEnds(func(topic string) bool { return !config.IsInternal(topic) })
	case stepRelease:
		err = s.releaseCommits(r.ID)
		answer.Ends = s.sampleEnds(func(topic string) bool { return topic == config.SchemasTopic })
	}
	return &service.JSON[cutAnswer]{Value: answer}, err
}

func (s *Service) holdCommits(r *cutRequest) error {
	o, began := &s.offers, s.host.Elapsed()
	o.mu.Lock()
	if began < o.restedAt {
		o.mu.Unlock()
		return errRests
	}
	held, release := context.WithTimeout(s.closed, maxHold)
	hold := &commitHold{id: r.ID, release: release}
	o.hold, o.restedAt = hold, began+maxHold*(1+restFactor)
	o.mu.Unlock()
	context.AfterFunc(held, func() {
		now := s.host.Elapsed()
		o.mu.Lock()
		defer o.mu.Unlock()
		o.restedAt = now + max(minRest, restFactor*min(now-began, maxHold))
	})
	check, err := s.options.HoldCommits(held, r.Shards)
	o.mu.Lock()
	defer o.mu.Unlock()
	hold.check = check
	return err
}

func (s *Service) releaseCommits(id string) error {
	s.offers.mu.Lock()
	defer s.offers.mu.Unlock()
	hold := s.offers.hold
	if hold == nil || hold.id != id {
		return errors.New("the broker has not paused the commits of its transactions")
	}
	defer hold.release()
	if hold.check == nil {
		return errors.New("the broker has not finished the commits that were running")
	}
	return hold.check()
}

// sampleEnds answers for the partitions that this broker leads.
func (s *Service) sampleEnds(wanted func(topic string) bool) (ends []sampledEnd) {
	for p := range s.host.Replicas.All() {
		tp := p.TopicPartition()
		if !wanted(tp.Topic) || p.Leader() != s.host.NodeID {
			continue
		}
		end, err := p.ListOffset(replica.Latest, replica.ReadUncommitted, replica.NoEpoch)
		if err != nil {
			continue
		}
		e := sampledEnd{tp.TopicID, tp.Partition, end.LeaderEpoch, link.Cut{Offset: end.Offset}}
		for _, open := range p.OpenTransactions() {
			if open.TxnFirstOffset < end.Offset {
				e.Aborted = append(e.Aborted, link.Transaction{ProducerID: open.ProducerID, FirstOffset: open.TxnFirstOffset})
			}
		}
		ends = append(ends, e)
	}
	return ends
}
