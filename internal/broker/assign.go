package broker

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// assignments tracks local replicas whose log dir is missing or wrong in the metadata.
// A node with several dirs picks one itself and informs the controller afterwards
// (KIP-858). When a dir fails, the replicas that the metadata assigns to it lose
// leadership.
type assignments struct {
	mu      sync.Mutex
	pending map[placed]metadata.UUID // the log dir
	changed chan struct{}            // one token
}

// placed is a replica of this node.
type placed struct {
	topic     metadata.UUID
	partition int32
}

// The maximum number of replicas per request (as in Kafka), and the backoff after a
// failed request.
const (
	maxAssignments  = 2250
	assignmentPause = 500 * time.Millisecond
)

// noteAssignments compares a metadata change with the actual log locations.
func (n *Node) noteAssignments(img *metadata.Image, delta *metadata.Delta) {
	if img.MetadataVersion() < metadata.DirectoriesLevel {
		return // this metadata version has no directories
	}
	var found []assignment
	for _, d := range delta.Topics {
		if d.New == nil {
			continue
		}
		for _, id := range d.Partitions {
			p := d.New.Partition(id)
			if p == nil {
				continue
			}
			dir, ok := p.Directory(n.static.NodeID)
			log := n.storage.Log(d.New.Name, id)
			switch lost := ok && n.replicas.Lost(d.New.Name, id); {
			case lost && dir != metadata.DirLost:
				found = append(found, assignment{metadata.DirLost, placed{d.New.ID, id}})
			case !lost && ok && log != nil && log.TP().TopicID == d.New.ID && log.DirID() != dir && !n.movesTo(d.New.Name, id, dir):
				found = append(found, assignment{log.DirID(), placed{d.New.ID, id}})
			}
		}
	}
	n.assign.add(found...)
}

func (a *assignments) add(found ...assignment) {
	if len(found) == 0 {
		return
	}
	a.mu.Lock()
	for _, one := range found {
		a.pending[one.placed] = one.dir
	}
	a.mu.Unlock()
	xsync.Signal(a.changed)
}

// take removes and returns as many assignments as fit in a request, in a fixed order.
func (a *assignments) take() []assignment {
	a.mu.Lock()
	defer a.mu.Unlock()
	var taken []assignment
	for replica, dir := range a.pending {
		taken = append(taken, assignment{dir, replica})
	}
	slices.SortFunc(taken, func(x, y assignment) int {
		return cmp.Or(bytes.Compare(x.dir[:], y.dir[:]), bytes.Compare(x.topic[:], y.topic[:]), cmp.Compare(x.partition, y.partition))
	})
	taken = taken[:min(len(taken), maxAssignments)]
	for _, one := range taken {
		delete(a.pending, one.placed)
	}
	return taken
}

// assignment is a replica and the log dir that it is in.
type assignment struct {
	dir metadata.UUID
	placed
}

// assignDirs sends pending assignments to the controller until ctx is done.
func (n *Node) assignDirs(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.assign.changed:
		}
		for batch := n.assign.take(); len(batch) > 0; batch = n.assign.take() {
			resp := askController(ctx, n, n.assignmentRequest(batch), n.controller.AssignReplicasToDirs)
			if resp.ErrorCode == int16(protocol.None) {
				continue
			}
			n.assign.add(batch...)
			if !xsync.Sleep(ctx, assignmentPause) {
				return
			}
		}
	}
}

// reportLost waits until the metadata shows which replicas lack records, so that none of them is elected
// when the broker is unfenced, and where the others are, so that none of them is passed over. assignDirs must be running.
func (n *Node) reportLost(ctx context.Context) error {
	if !n.static.BrokerRole || n.controller.Image().MetadataVersion() < metadata.DirectoriesLevel {
		return nil
	}
	return n.repeat(ctx, "report the replicas that lack records", func() (bool, error) {
		published, _ := n.publisher.published()
		return published >= n.epoch && !n.replicas.Unreported() && !n.replicas.Misplaced(), nil
	})
}

// assignmentRequest builds the request for a sorted batch.
func (n *Node) assignmentRequest(batch []assignment) *kmsg.AssignReplicasToDirsRequest {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = n.static.NodeID, n.registeredEpoch()
	for _, one := range batch {
		if last := len(req.Directories) - 1; last < 0 || req.Directories[last].ID != one.dir {
			dir := kmsg.NewAssignReplicasToDirsRequestDirectory()
			dir.ID = one.dir
			req.Directories = append(req.Directories, dir)
		}
		dir := &req.Directories[len(req.Directories)-1]
		if last := len(dir.Topics) - 1; last < 0 || dir.Topics[last].TopicID != one.topic {
			topic := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
			topic.TopicID = one.topic
			dir.Topics = append(dir.Topics, topic)
		}
		topic := &dir.Topics[len(dir.Topics)-1]
		p := kmsg.NewAssignReplicasToDirsRequestDirectoryTopicPartition()
		p.Partition = one.partition
		topic.Partitions = append(topic.Partitions, p)
	}
	return req
}
