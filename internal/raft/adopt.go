package raft

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"syscall"

	"ottla/internal/metadata"
	"ottla/internal/xsync"
)

// logReport is what a controller tells one that adopts a folder.
type logReport struct {
	// Snapshot is the newest one. End is the end offset and last epoch of the log.
	Snapshot SnapshotID       `json:"snapshot"`
	End      SnapshotID       `json:"end"`
	Voters   []metadata.Voter `json:"voters"`
	// Open is false while the controller adopts its own folder.
	Open  bool `json:"open,omitempty"`
	Leads bool `json:"leads,omitempty"`
	// Index is that of the asker's snapshot, if an open log has its last batch.
	Index *uint64 `json:"index,omitempty"`
}

// compareEnds orders logs as an election does.
func (r *logReport) compareEnds(other *logReport) int {
	return cmp.Or(cmp.Compare(r.End.Epoch, other.End.Epoch), cmp.Compare(r.End.EndOffset, other.End.EndOffset))
}

// report describes an open log to a controller whose newest snapshot is asked.
func (n *Node) report(asked SnapshotID) *logReport {
	v, s := n.view.Load(), n.store
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &logReport{
		Snapshot: s.newest.id, End: SnapshotID{s.index.next, s.index.lastTerm()}, Voters: v.voters.Voters,
		Open: true, Leads: v.leader == n.core.self.NodeID,
	}
	if at, found := s.index.find(asked.EndOffset); found && at.term == asked.Epoch {
		r.Index = &at.index
	}
	return r
}

// Adopt prepares a controller's folder on which Apache Kafka ran, so that Open takes it.
// The caller holds the lock of o.Dir. Kafka's logs are valid raft logs, but they have no
// indexes, and each begins at another snapshot. So the voters agree on one snapshot:
//
//  1. The node waits until all voters answer as Ottla, or one of them leads.
//  2. The voter with the newest snapshot gives it an index: the one that an open log has
//     for it, else its end offset. No log that lacks its last batch can then win an election.
//  3. The others copy that snapshot, or a later one. Each keeps the log that follows it.
//
// Only committed records are in a snapshot. So an election decides about the ends of the
// logs, whether Ottla holds it or, after a crash, Kafka.
//
// Rejected: a snapshot of the longest log. After a crash Kafka's other voters might elect
// a leader that lacks its last records.
func (t *Transport) Adopt(ctx context.Context, o Options, clusterID string) error {
	o.Observe, o.inspect = true, true
	l, _, err := readFolder(&o)
	if err != nil {
		return err
	}
	t.identify(clusterID, o.DirectoryID, false)
	self := *t.self.Load()
	self.Log = l.report()
	t.self.Store(&self)
	a := &adoption{t: t, folder: l, self: &self, longest: self.Log}
	for round, backoff := 1, t.o.RetryBackoff; ; round, backoff = round+1, t.longer(backoff*3/4, maxBackoff) {
		id, write, reason := a.agree(ctx)
		if reason == nil {
			t.o.Log.Info("this controller takes over the metadata log of Apache Kafka", "snapshot", id.String())
			return l.adopt(id, write)
		}
		if round%bootstrapReport == bootstrapReport/2 {
			t.o.Log.Warn("this controller waits until all voters run Ottla, and has changed nothing", "reason", reason,
				"remedy", "stop Apache Kafka and start Ottla on every voter, or start Kafka here again")
		}
		if !xsync.Sleep(ctx, backoff) {
			return fmt.Errorf("waiting until all voters run Ottla: %w", errors.Join(context.Cause(ctx), reason))
		}
	}
}

// adoption is the state of Adopt.
type adoption struct {
	t       *Transport
	folder  *loading
	self    *handshakeResponse
	longest *logReport // of all answers; it has the present voters
}

// reply is the answer of the controller at an address. Log is set unless err is.
type reply struct {
	handshakeResponse
	addr string
	err  error
}

// agree returns the snapshot to begin with and how to write it, or the reason to wait.
func (a *adoption) agree(ctx context.Context) (id SnapshotID, write func() error, err error) {
	voters, err := a.voters(a.askAll(ctx))
	if err != nil {
		return id, nil, err
	}
	own, source := a.self.Log.Snapshot, slices.MaxFunc(voters, compareSources)
	id = source.Log.Snapshot
	if source.Log.Open && id.compare(own) >= 0 {
		content, err := a.t.download(ctx, source.addr, a.self.ClusterID, id, noEpoch)
		return id, func() error { return a.folder.copyIn(id, bytes.NewReader(content), int64(len(content))) }, err
	}
	if source.Log.Open || source.Key == a.self.Key {
		if i := slices.IndexFunc(voters, func(r *reply) bool { return r.Log.Index != nil }); i >= 0 {
			return own, func() error { return a.folder.tagSnapshot(*voters[i].Log.Index, voters[i].Log.Voters) }, nil
		}
	}
	if source.Key != a.self.Key {
		return id, nil, fmt.Errorf("voter %d has no snapshot for this node yet", source.Key.NodeID)
	}
	var present []metadata.Voter
	for _, r := range voters {
		present = append(present, newVoter(r.Key, r.Endpoints))
	}
	return own, func() error { return a.folder.tagSnapshot(uint64(own.EndOffset), present) }, nil
}

// compareSources prefers the newer snapshot, then the open log, the longer one, the lower id.
func compareSources(a, b *reply) int {
	open := map[bool]int{true: 1}
	return cmp.Or(a.Log.Snapshot.compare(b.Log.Snapshot), open[a.Log.Open]-open[b.Log.Open], a.Log.compareEnds(b.Log), cmp.Compare(b.Key.NodeID, a.Key.NodeID))
}

// voters returns the replies that count: the leader's, or those of all voters.
func (a *adoption) voters(replies []*reply) (voters []*reply, missing error) {
	for _, r := range replies {
		switch {
		case r.err != nil:
		case r.Log.Leads:
			return []*reply{r}, nil
		case r.Log.compareEnds(a.longest) > 0 && len(r.Log.Voters) > 0:
			a.longest = r.Log
		}
	}
	for _, v := range a.longest.Voters {
		if i := slices.IndexFunc(replies, func(r *reply) bool { return r.err == nil && r.Key.NodeID == v.VoterID }); i >= 0 {
			voters = append(voters, replies[i])
			continue
		}
		addr, err := a.addrOf(&v), errors.New("it has not answered")
		if i := slices.IndexFunc(replies, func(r *reply) bool { return r.addr == addr }); i >= 0 {
			err = cmp.Or(replies[i].err, fmt.Errorf("node %d answers there", replies[i].Key.NodeID))
		}
		missing = errors.Join(missing, fmt.Errorf("voter %d at %s: %w", v.VoterID, addr, err))
	}
	if len(a.longest.Voters) == 0 {
		missing = errors.New("no controller that knows the voters answers")
	}
	return voters, missing
}

func (a *adoption) addrOf(v *metadata.Voter) string {
	addr, configured := a.t.Addr(v.VoterID)
	if !configured {
		addr, _ = a.t.addrOf(v.Endpoints)
	}
	return addr
}

// askAll asks the configured controllers and the voters. The first reply is this node's.
func (a *adoption) askAll(ctx context.Context) []*reply {
	addrs := slices.Clone(a.t.o.Bootstrap)
	for _, v := range a.longest.Voters {
		if addr := a.addrOf(&v); len(v.Endpoints) > 0 && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	replies := []*reply{{handshakeResponse: *a.self}}
	var all sync.WaitGroup
	for _, addr := range addrs {
		r := &reply{addr: addr}
		replies = append(replies, r)
		all.Go(func() { r.handshakeResponse, r.err = a.ask(ctx, addr) })
	}
	all.Wait()
	return replies
}

func (a *adoption) ask(ctx context.Context, addr string) (w handshakeResponse, err error) {
	conn, err := a.t.dial(ctx, addr)
	if err != nil {
		return w, err
	}
	defer conn.Close()
	switch w, err = a.t.handshake(ctx, conn, handshakeRequest{Adopting: &a.self.Log.Snapshot}); {
	case errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET):
		return w, errors.New("it closes the connection: it runs Apache Kafka, or this node is not in its super.users")
	case err != nil:
		return w, err
	case w.Log == nil:
		return w, errors.New("it is starting, or it has no metadata log and must first get one under Apache Kafka")
	case w.Generation.supersedes(generationOf(a.self.Log.Snapshot.EndOffset)) && w.Log.Open:
		return w, fmt.Errorf("%w: move %s out of the log dir", ErrSuperseded, a.folder.folder)
	}
	return w, nil
}
