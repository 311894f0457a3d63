package main

import (
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/google/pprof/profile"
)

// stage is work that runs in one goroutine or under one lock, so that more cores do not speed it up.
// The time in a function that takes a lock counts as time under that lock.
type stage struct {
	name, each string
	// instances is how many of them share the load of a large node.
	instances func(largeNode) int
	// A sample of a profile belongs to the stage if its stack has one of in, and none of except.
	in, except []string
	// shared is the function whose work the stage divides among largeNode.parallel goroutines, if any.
	shared string
}

// largeNode is the node for which the ceiling is calculated. It is one of three, and has a replica of each partition.
type largeNode struct {
	cores, partitions int
	// parallel is the number of fetchers for each leader, and of goroutines that fill a frame of the journal.
	parallel int
}

// largeClients is the number of producers, and that of consumers, which the ceiling assumes.
const largeClients = 50

func single(largeNode) int         { return 1 }
func perClient(largeNode) int      { return largeClients }
func perPartition(n largeNode) int { return n.partitions }
func perFetcher(n largeNode) int   { return (clusterNodes - 1) * n.parallel }

// stages names functions by the last part of their package's path. A name also stands for the function's closures.
var stages = []stage{
	{name: "checking and appending requests", each: "connection", instances: perClient, in: []string{"server.(*conn).requests"}, except: followerRequests},
	{name: "sending responses", each: "connection", instances: perClient, in: []string{"server.(*replies).write"}, except: followerRequests},
	{name: "appending under the log's lock", each: "partition", instances: perPartition, in: []string{"storage.(*Log).appendLeader", "storage.(*Log).appendFollower"}},
	{name: "fetching and appending on a follower", each: "fetcher", instances: perFetcher, in: []string{"replication.(*fetcher).run"}},
	{name: "reporting a follower's flushes", each: "fetcher", instances: perFetcher, in: []string{"replication.(*readAhead).run"}},
	{name: "answering a follower", each: "fetcher", instances: perFetcher, in: followerRequests},
	{
		name: "beginning flushes, and building the journal's frames", each: "log dir", instances: single,
		in: []string{"storage.(*flusher).runRound"}, except: []string{"storage.(*journal).finish", "storage.(*flusher).endRound"},
		shared: "storage.(*journalJob).copyTo",
	},
	{name: "checkpoints of the journal", each: "log dir", instances: single, in: []string{"storage.(*journal).maintain"}},
	{name: "the flusher's lock", each: "log dir", instances: single, in: []string{
		"storage.(*flusher).appended", "storage.FlushAhead", "storage.(*flusher).takeTurn", "storage.(*flusher).take", "storage.(*flusher).passTurn",
		"storage.(*flusher).endTurn", "storage.(*flusher).release", "storage.(*flusher).endRound",
	}},
	{name: "the scheduler's lock", each: "disk", instances: single, in: []string{
		"iosched.(*Scheduler).Count", "iosched.(*Scheduler).Wrote", "iosched.(*Scheduler).Flushed", "iosched.(*Scheduler).Spares",
		"iosched.(*Scheduler).NextSpare", "iosched.(*Scheduler).Speed", "iosched.(*Scheduler).Pacing",
	}},
	{name: "the file cache's lock", each: "node", instances: single, in: []string{"logfile.(*File).TryAcquire", "logfile.(*File).Release", "logfile.(*File).IsOpen"}},
	{name: "the lock of the memory for requests", each: "node", instances: single, in: []string{"server.(*share).take", "server.(*share).takeWithin", "server.(*share).give"}},
	{name: "the lock of the fetch sessions", each: "node", instances: single, in: []string{"api.(*FetchSessions).create", "api.(*FetchSessions).resume"}},
}

// followerRequests has the leader's work for followers. The stack does not show to whom records
// are sent, so those for consumers count too.
var followerRequests = []string{
	"api.(*Handler).fetchForFollower", "api.(*Handler).flushReport", "api.(*followerFetch).encode", "api.(*followerFetch).release",
	"server.(*gather).region",
}

var closureSuffix = regexp.MustCompile(`(\.func\d+|\.gowrap\d+|\.deferwrap\d+|\.\d+|-fm)+$`)

func functionsOf(sample *profile.Sample) (names []string) {
	for _, location := range sample.Location {
		for _, line := range location.Line {
			name := line.Function.Name
			names = append(names, closureSuffix.ReplaceAllString(name[strings.LastIndex(name, "/")+1:], ""))
		}
	}
	return names
}

// stageSeconds returns the time for which each stage of n would be busy with the work in profiles. A stage without a sample gets the time of
// one, because a profile cannot show less.
func stageSeconds(profiles []*profile.Profile, n largeNode) []float64 {
	seconds := make([]float64, len(stages))
	var least float64
	for _, p := range profiles {
		least = float64(p.Period) / 1e9
		for _, sample := range p.Sample {
			names := functionsOf(sample)
			onStack := func(name string) bool { return slices.Contains(names, name) }
			for i, s := range stages {
				switch taken := float64(sample.Value[1]) / 1e9; {
				case onStack(s.shared):
					seconds[i] += taken / float64(n.parallel)
				case slices.ContainsFunc(s.in, onStack) && !slices.ContainsFunc(s.except, onStack):
					seconds[i] += taken
				}
			}
		}
	}
	for i := range seconds {
		seconds[i] = max(seconds[i], least)
	}
	return seconds
}

// cost is the CPU time that one node needs for each MB that producers send to the cluster.
type cost struct {
	stages []float64
	node   float64
	// machine is that of all nodes, the clients and the kernel together.
	machine float64
}

// full returns the MB/s at which the instances of a stage each fill a core.
func (c cost) full(stage int, n largeNode) float64 {
	return float64(min(stages[stage].instances(n), n.cores)) / c.stages[stage]
}

// lowest returns the MB/s at which the first stage is full.
func (c cost) lowest(n largeNode) (rate float64, name string) {
	rate = math.Inf(1)
	for i := range stages {
		if full := c.full(i, n); full < rate {
			rate, name = full, stages[i].name
		}
	}
	return rate, name
}
