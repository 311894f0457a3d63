package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/interop/scale"
	"ottla/interop/target"
)

// scaleCase measures Ottla alone: Kafka creates a folder with several files for each replica.
func scaleCase(partitions int, d time.Duration) *testCase {
	within := func(name string, limit float64) metric {
		return metric{name: name}.to(fmt.Sprintf("≤ %g", limit), atMost(limit))
	}
	return &testCase{
		name: fmt.Sprintf("cluster-%dp", partitions), about: fmt.Sprintf("%d empty partitions, 3 replicas, then kill -9 and start of a node; only Ottla", partitions),
		metrics: []metric{
			{name: "s to create"},
			within("resident MB of the largest node", 300), within("idle CPU % of a core per node", 2),
			within("ms until all have a new leader", 1000),
			{name: "ms until it has left all ISRs"},
			within("s from the start until in sync", 10),
			{name: "peak MB"},
			within("fencings", 1),
			{name: "log lines"},
		},
		own: func(c *ownCase) ([]map[kind]float64, error) {
			if !slices.Contains(c.kinds, ottla) {
				return nil, nil
			}
			figures, err := measureScale(c, partitions, d)
			return column(nil, ottla, figures...), err
		},
	}
}

func measureScale(c *ownCase, partitions int, d time.Duration) ([]float64, error) {
	ctx, cancel := context.WithTimeout(c.ctx, 10*time.Minute)
	defer cancel()
	x := &side{kind: ottla, nodes: target.StartCluster(c.scope, clusterNodes, target.Options{HTTP: true})} // for profiles
	began := time.Now()
	cluster, err := scale.Fill(ctx, c.scope, x.nodes, partitions)
	if err != nil {
		return nil, err
	}
	created := time.Since(began).Seconds()
	resident, cpu, err := x.idleCost(d)
	if err != nil {
		return nil, err
	}
	times, err1 := killAndStart(ctx, cluster)
	_, peakMB, err2 := x.usage()
	return slices.Concat([]float64{created, resident, cpu}, times, []float64{peakMB, float64(cluster.Fencings()), float64(cluster.Logged("\n"))}), errors.Join(err1, err2)
}

// idleCost measures for the time d.
func (x *side) idleCost(d time.Duration) (residentMB, cpuPercent float64, err error) {
	<-time.After(4 * d) // a node frees the garbage of a burst within 20 s
	before, _, err1 := x.usage()
	<-time.After(d)
	after, _, err2 := x.usage()
	for _, pid := range x.pids() {
		mb, failed := target.ResidentMB(pid, "VmRSS")
		residentMB, err = max(residentMB, mb), errors.Join(err, failed)
	}
	return residentMB, (after - before) / d.Seconds() / clusterNodes * 100, errors.Join(err, err1, err2)
}

// killAndStart returns the three times of the case.
func killAndStart(ctx context.Context, c *scale.Cluster) (times []float64, err error) {
	controller, err := c.Controller(ctx)
	if err != nil {
		return nil, err
	}
	node, began := notController(0, controller), time.Now()
	c.Nodes[node].Kill()
	for _, await := range []func(context.Context, int) error{c.AwaitLeaders, c.AwaitShrunk} {
		if err := await(ctx, node); err != nil {
			return nil, err
		}
		times = append(times, msSince(began))
	}
	began = time.Now()
	if err := c.Nodes[node].Up(); err != nil {
		return nil, err
	}
	err = c.AwaitInSync(ctx, node)
	return append(times, time.Since(began).Seconds()), err
}
