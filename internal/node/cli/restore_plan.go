package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/cli"
	"ottla/internal/config"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

// choosePlan sets o.Plan: that of the flag, that of an unfinished restore, or a new one.
func (f *restoreFlags) choosePlan(ctx context.Context, app *cli.App, bucket objstore.Store, o *restore.Options) (source storedCluster, _ error) {
	plan, known, err := restore.Unfinished(o.FS, o.Config)
	if f.plan != "" {
		plan, err = restore.ParsePlan(f.plan)
		known = true
	}
	if err != nil {
		return source, cli.Usagef("%w", err)
	}
	clusters, err := findClusters(ctx, bucket, f.cluster)
	if err != nil {
		return source, err
	}
	if known {
		source, err = sourceOf(plan, clusters)
	} else {
		source, err = f.onlyOne(ctx, app, clusters)
	}
	if err != nil {
		return source, err
	}
	draft, err := f.draft(source, o)
	if o.Plan = plan; known && f.continues(plan, draft, o) {
		return source, nil
	}
	o.Plan, o.Draft = draft, true // if a restore has begun, restore.Node refuses it
	return source, err
}

// draft returns a new plan. After an error it may have only its point.
func (f *restoreFlags) draft(source storedCluster, o *restore.Options) (restore.Plan, error) {
	name, scanned := point.Name{Time: o.Now().UnixMilli()}, source.Name
	if !f.withoutPoints && (len(source.names) > 0 || f.at != "") {
		names, err := source.until(f.atMs)
		if err != nil {
			return restore.Plan{}, err
		}
		name, scanned = names[len(names)-1], ""
	}
	var seed [16]byte
	_, _ = rand.Read(seed[:]) // it never fails
	plan, err := restore.NewPlan(o.Config, name, f.brokers, seed)
	if err == nil && f.racks != nil {
		err = f.setRacks(&plan, o.Config)
	}
	if err != nil {
		return restore.Plan{Point: name}, cli.Usagef("%w", err)
	}
	plan.Scanned, plan.Topics, plan.AllowLoss = scanned, f.only, f.allowLoss
	return plan, nil
}

func (f *restoreFlags) setRacks(plan *restore.Plan, cfg *config.Broker) error {
	byID := map[int32]string{}
	for _, entry := range f.racks {
		text, rack, _ := strings.Cut(entry, "=")
		id, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return fmt.Errorf("--broker-racks has the form 1=zone-a,2=zone-b, but %.40q is no broker's id", text)
		}
		if _, twice := byID[int32(id)]; twice {
			return fmt.Errorf("--broker-racks names broker %d twice", id)
		}
		byID[int32(id)] = rack
	}
	return plan.SetRacks(byID, cfg)
}

// continues tells whether the flags agree with a plan. A time like -2h means another point by now.
func (f *restoreFlags) continues(plan, draft restore.Plan, o *restore.Options) bool {
	return (f.at == "" || f.at == "now" || f.at[0] == '-' || draft.Point == plan.Point) &&
		(f.brokers == nil || slices.Equal(slices.Sorted(slices.Values(f.brokers)), plan.Brokers)) && (f.racks == nil || slices.Equal(draft.Racks, plan.Racks)) &&
		(f.only == nil || plan.Selects(f.only, o.Config)) && (!f.allowLoss || plan.AllowLoss) && (!f.withoutPoints || plan.Scanned != "") &&
		(!f.erased || plan.Erasures == point.Name{})
}

func sourceOf(plan restore.Plan, clusters []storedCluster) (storedCluster, error) {
	for _, c := range clusters {
		if c.Name == plan.Scanned || slices.Contains(c.names, plan.Point) {
			return c, nil
		}
	}
	if plan.Scanned != "" {
		return storedCluster{}, fmt.Errorf("this restore began with the cluster %s, which is not in this bucket: name the same bucket, or begin again on empty folders", plan.Scanned)
	}
	return storedCluster{}, fmt.Errorf("this restore began with the point of %s, but %w: begin again on empty folders", pointTime(plan.Point.Time), point.ErrNoPoint)
}

// onlyOne does not guess between clusters that have points, nor between those that have only records.
func (f *restoreFlags) onlyOne(ctx context.Context, app *cli.App, clusters []storedCluster) (storedCluster, error) {
	if len(clusters) == 0 {
		return storedCluster{}, errors.New(noCluster)
	}
	var best, others []storedCluster
	for _, c := range clusters {
		if len(c.names) > 0 && !f.withoutPoints {
			best = append(best, c)
			continue
		}
		for _, err := range c.root.List(ctx, extent.Data) {
			if err != nil {
				return c, err
			}
			others = append(others, c)
			break
		}
	}
	if len(best) == 0 {
		best, others = others, nil
	}
	if len(best) > 1 {
		var choices []string
		for _, c := range slices.Concat(best, others) {
			choices = append(choices, "--cluster "+c.String())
		}
		return best[0], cli.Usagef("the bucket has several clusters; choose one: %s", strings.Join(choices, "; "))
	}
	for _, c := range others {
		app.Notef("The bucket also has records of a cluster without points, which --cluster %s would restore.", c.Name)
	}
	return append(best, clusters...)[0], nil
}
