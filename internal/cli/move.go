package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/placement"
)

// movesPerRequest stays below what a controller takes in one request.
const movesPerRequest = 1000

// mover shows a plan and runs it (KIP-455). The cluster holds all state of a move,
// so any later command can follow or cancel it.
type mover struct {
	*link
	execute, noWait bool
	throttle        byteCount
	// added and drained are the arguments of these commands.
	added, drained []int32

	client *kgo.Client
	admin  *kadm.Client
}

func (m *mover) flags(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&m.execute, "execute", false, "run the plan")
	cmd.Flags().BoolVar(&m.noWait, "no-wait", false, "return when the moves have started")
	cmd.Flags().Var(&m.throttle, "throttle", "bytes per second that each broker may send and receive for the moves, such as 50M (default: no limit)")
	return cmd
}

// connected runs a command that may take hours. --timeout limits each request.
func (m *mover) connected(cmd *cobra.Command, run func(context.Context) error) (err error) {
	if m.client, err = m.connect(cmd.Context(), kgo.RetryTimeout(m.timeout)); err != nil {
		return err
	}
	defer m.client.Close()
	m.admin = kadm.NewClient(m.client)
	m.admin.SetTimeoutMillis(int32(m.timeout.Milliseconds()))
	return run(cmd.Context())
}

func (m *mover) run(cmd *cobra.Command, plan func(placement.Cluster) ([]placement.Move, error)) error {
	return m.connected(cmd, func(ctx context.Context) error {
		if err := m.requireNoMoves(ctx); err != nil {
			return err
		}
		c, err := readPlacement(ctx, m.client)
		if err != nil {
			return err
		}
		m.readCordons(ctx, c.Brokers)
		moves, err := plan(c)
		if err != nil {
			return err
		}
		if fewer := fewerReplicas(moves); len(fewer) > 0 {
			m.app.Warn(client.Proposal{Replicas: fewer}.Warnings(ctx, m.client))
		}
		if err := m.printPlan(c, moves, client.MeasureMoves(ctx, m.client, moves, m.timeout)); err != nil || len(moves) == 0 && !m.execute {
			return err
		}
		if !m.execute {
			m.app.Notef("Nothing was changed. Add --execute to run this plan.")
			return nil
		}
		if err := m.setCordons(ctx, c.Brokers); err != nil || len(moves) == 0 {
			return err
		}
		return explainInterrupted(m.executePlan(ctx, moves))
	})
}

// fewerReplicas returns, by topic, the lowest number of replicas to which moves reduce a partition.
func fewerReplicas(moves []placement.Move) map[string]int {
	fewest := map[string]int{}
	for _, move := range moves {
		if n := len(move.Replicas); n < len(move.From) && (fewest[move.Topic] == 0 || n < fewest[move.Topic]) {
			fewest[move.Topic] = n
		}
	}
	return fewest
}

func explainInterrupted(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w. The moves and throttles stay in place until you run 'ottla cluster reassign' with --wait or --cancel", err)
}

// requireNoMoves waits for the moves that the controller starts when a broker joins, and
// fails for any others.
func (m *mover) requireNoMoves(ctx context.Context) error {
	moving, err := client.ListMoves(ctx, m.client, m.timeout)
	if err != nil || len(moving) == 0 {
		return err
	}
	if client.OnlyGrowth(ctx, m.client, moving) {
		m.app.Notef("Waiting for the new replicas of %s of internal topics.", client.CountOf(len(moving), "partition"))
		return m.follow(ctx, moving)
	}
	if moving, err = client.ListMoves(ctx, m.client, m.timeout); err != nil || len(moving) == 0 { // growth may just have ended
		return err
	}
	return fmt.Errorf("a move of %s is still running. First run 'ottla cluster reassign' with --wait or --cancel", client.CountOf(len(moving), "partition"))
}

func (m *mover) executePlan(ctx context.Context, moves []placement.Move) error {
	if err := m.setThrottle(ctx, moves); err != nil {
		return err
	}
	if err := m.assign(ctx, moves, false); err != nil {
		return err
	}
	if m.noWait {
		m.app.Notef("The moves have started. Run 'ottla cluster reassign --wait' to follow them and remove the throttle.")
		return nil
	}
	if err := m.follow(ctx, moves); err != nil {
		return err
	}
	if m.throttle > 0 {
		if err := m.clearThrottle(ctx, topicsOfMoves(moves).Topics()); err != nil {
			return err
		}
	}
	return m.finish(ctx, moves)
}

// assign starts or cancels moves.
func (m *mover) assign(ctx context.Context, moves []placement.Move, cancel bool) (first error) {
	for some := range slices.Chunk(moves, movesPerRequest) {
		var request kadm.AlterPartitionAssignmentsReq
		for _, move := range some {
			if cancel {
				move.Replicas = nil
			}
			request.Assign(move.Topic, move.Index, move.Replicas)
		}
		results, err := m.admin.AlterPartitionAssignments(ctx, request)
		if err != nil {
			return err
		}
		for _, r := range results.Sorted() {
			if first == nil && r.Err != nil && !errors.Is(r.Err, kerr.NoReassignmentInProgress) {
				first = fmt.Errorf("%s [%d]: %s", r.Topic, r.Partition, client.NewProblem(r.Err, r.ErrMessage))
			}
		}
	}
	return first
}

// finish checks that the moves ended as planned, because somebody may have
// cancelled them. Then it lets the preferred leaders lead.
func (m *mover) finish(ctx context.Context, moves []placement.Move) error {
	err := pollCluster(ctx, m.timeout, func() (bool, error) { // brokers learn of the end a little later
		c, err := readPlacement(ctx, m.client)
		if err != nil {
			return false, err
		}
		current := replicasByPartition(c)
		for _, move := range moves {
			if now := current[partitionOf(move.Partition)]; now != nil && !slices.Equal(now, move.Replicas) {
				return false, fmt.Errorf("the move has ended, but %s [%d] has its replicas on the brokers %s instead of %s", move.Topic, move.Index, display.IDs(now), display.IDs(move.Replicas))
			}
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	for some := range slices.Chunk(moves, movesPerRequest) {
		// A partition whose preferred leader is not in sync keeps its leader.
		if _, err := m.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, topicsOfMoves(some)); err != nil {
			return err
		}
	}
	m.app.Notef("Moved %s.", client.CountOf(len(moves), "partition"))
	return nil
}

// readPlacement reads the current assignment in a fixed order, without kadm's cache.
func readPlacement(ctx context.Context, cl *kgo.Client) (c placement.Cluster, err error) {
	response, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	if err != nil {
		return c, err
	}
	for _, b := range response.Brokers {
		c.Brokers = append(c.Brokers, placement.Broker{ID: b.NodeID, Rack: *cmp.Or(b.Rack, new(""))})
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			c.Partitions = append(c.Partitions, placement.Partition{Topic: *cmp.Or(t.Topic, new("")), Index: p.Partition, Replicas: p.Replicas})
		}
	}
	slices.SortFunc(c.Brokers, func(a, b placement.Broker) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(c.Partitions, client.ComparePlaced)
	return c, nil
}

func partitionOf(p placement.Partition) client.Partition {
	return client.Partition{Topic: p.Topic, Number: p.Index}
}

func replicasByPartition(c placement.Cluster) map[client.Partition][]int32 {
	replicas := map[client.Partition][]int32{}
	for _, p := range c.Partitions {
		replicas[partitionOf(p)] = p.Replicas
	}
	return replicas
}

func topicsOfMoves(moves []placement.Move) (set kadm.TopicsSet) {
	for _, m := range moves {
		set.Add(m.Topic, m.Index)
	}
	return set
}

// printPlan prints the moves and what they do to each broker. The JSON is a valid
// file for kafka-reassign-partitions.
func (m *mover) printPlan(c placement.Cluster, moves []placement.Move, measured []client.MeasuredMove) error {
	return m.app.Print(map[string]any{"version": 1, "partitions": measured}, func(w io.Writer) {
		if len(moves) == 0 {
			fmt.Fprintln(w, "Nothing to move.")
			return
		}
		table := newTable("TOPIC", "#PARTITION", "FROM", "TO", "#COPY")
		var total, busiest byteCount
		sent, received := map[int32]byteCount{}, map[int32]byteCount{}
		for _, move := range measured {
			table.row(move.Topic, move.Index, display.IDs(move.From), display.IDs(move.Replicas), byteCount(move.Bytes))
			total += byteCount(move.Bytes)
			sent[move.From[0]] += byteCount(move.Bytes)
			for _, id := range move.Added() {
				received[id] += byteCount(move.Bytes) / byteCount(len(move.Added()))
				busiest = max(busiest, received[id], sent[move.From[0]])
			}
		}
		table.write(w)
		fmt.Fprintln(w)
		loadTable(c, moves).write(w)
		fmt.Fprintf(w, "\n%s to change, %v to copy", client.CountOf(len(moves), "partition"), total)
		if m.throttle > 0 {
			fmt.Fprintf(w, ", about %v at %v/s", busiest.takes(m.throttle), m.throttle)
		}
		fmt.Fprintln(w, ".")
	})
}

func loadTable(c placement.Cluster, moves []placement.Move) *table {
	racks := map[int32]string{}
	count := func(all map[client.Partition][]int32) (replicas, leaders map[int32]int) {
		replicas, leaders = map[int32]int{}, map[int32]int{}
		for _, ids := range all {
			for i, id := range ids {
				racks[id] = "(offline)"
				replicas[id]++
				if i == 0 {
					leaders[id]++
				}
			}
		}
		return replicas, leaders
	}
	all := replicasByPartition(c)
	replicas, leaders := count(all)
	for _, m := range moves {
		all[partitionOf(m.Partition)] = m.Replicas
	}
	replicasAfter, leadersAfter := count(all)
	for _, b := range c.Brokers {
		racks[b.ID] = b.Rack
	}
	t := newTable("#BROKER", "RACK", "#REPLICAS", "#AFTER", "#LEADERS", "#AFTER")
	for _, id := range slices.Sorted(maps.Keys(racks)) {
		t.row(id, racks[id], replicas[id], replicasAfter[id], leaders[id], leadersAfter[id])
	}
	return t
}
