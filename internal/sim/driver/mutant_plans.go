package main

import (
	"slices"
	"time"

	"ottla/internal/sim/plan"
)

// mutantPlans adapt the drawn plans for mutants that need a rare combination.
var mutantPlans = map[string]func(*plan.Plan){
	// With fsync, a new follower waits for the running flush before it learns that it diverges.
	"flush-outlives-truncation": func(p *plan.Plan) {
		p.Settings["ottla.durability"], p.Settings["ottla.flush.method"], p.Settings["log.flush.interval.ms"] = "page-cache", "syncfs", "1"
		p.Clients, p.Pace = []string{"plain-producer", "producer", "transactor"}, 20*time.Millisecond
		repeatFault(p, plan.Fault{Kind: plan.Isolate, For: 4 * time.Second, Node: plan.Leader}, 10*time.Second)
		p.Faults = slices.Insert(p.Faults, 0, plan.Fault{Kind: plan.SlowDisk, At: time.Second, For: p.Duration, Node: plan.All})
	},
	"damage-inventory-ignored":       damageLast("log-start-offset-checkpoint", "flip"),
	"damage-short-replica-leads":     damageLast("partition/N.log", "cut"),
	"damage-short-voter-votes":       damageLast("metadata/N.log", "cut"),
	"sync-skips-buffer":              useBuffer("fdatasync"),
	"syncfs-skips-buffer":            useBuffer("syncfs"),
	"buffer-frees-later-bytes":       useBuffer("fdatasync"),
	"visit-covers-later-entries":     useBuffer("fdatasync"),
	"frame-counts-before-earlier":    overlapFrames,
	"replay-passes-unfinished-frame": overlapFrames,
	"demoted-broker-stays-in-isr":    func(p *plan.Plan) { p.DrawProfile(plan.Sick) },
	"hold-never-ends":                func(p *plan.Plan) { p.DrawProfile(plan.Sick) },
	"slow-disk-not-compared":         func(p *plan.Plan) { p.DrawProfile(plan.Overload) },
	"wrong-config-drops-all":         (*plan.Plan).DrawMistakes,
	"own-clock-trusted":              (*plan.Plan).DrawMistakes,
	"outdated-configs-delete": func(p *plan.Plan) {
		p.Clients, p.Pace = []string{"configurer"}, 20*time.Millisecond
		p.Duration = 2 * time.Minute
		repeatFault(p, plan.Fault{Kind: plan.Deaf, For: 15 * time.Second, Node: plan.Leader}, 25*time.Second)
	},
	// The acknowledgement must be lost after the next record of its key has left.
	"share-key-freed-before-stored": func(p *plan.Plan) {
		p.Clients, p.Pace = []string{"key-worker", "key-worker", "key-worker"}, 20*time.Millisecond
		p.Settings["ottla.durability"], p.Duration = "fsync", 2*time.Minute
		repeatFault(p, plan.Fault{Kind: plan.Blackout, For: time.Second, Node: plan.All}, 20*time.Second)
		p.Faults = slices.Insert(p.Faults, 0, plan.Fault{Kind: plan.SlowDisk, At: time.Second, For: p.Duration, Node: plan.All})
	},
	"configured-factor-lowered": func(p *plan.Plan) {
		p.Early, p.Clients, p.Operations, p.Lasting = true, []string{"committer", "transactor"}, nil, nil
		p.Faults = []plan.Fault{{Kind: plan.Kill, At: time.Duration(p.Seed%20) * 100 * time.Millisecond, For: 10 * time.Second, Node: len(p.Roles)}}
	},
	"internal-topic-stays-small": growOrRecover,
	"old-voters-return":          growOrRecover,
	"recovery-keeps-epochs":      growOrRecover,

	"pauses-move-counts-receipts":  pauseDuring(plan.TwoReplicas),
	"pauses-move-ends-at-once":     pauseDuring(plan.TwoReplicas),
	"pauses-lost-log-compared":     pauseDuring(plan.Wipe, plan.Blackout, plan.Kill),
	"pauses-segment-named-at-once": func(p *plan.Plan) { p.Settings["log.roll.ms"] = "500" },
	"pauses-minority-commits": func(p *plan.Plan) {
		p.Settings["min.insync.replicas"] = "1"
		repeatEpisode(p, plan.Fault{Kind: plan.LateProposals, For: 9 * time.Second},
			plan.Fault{Kind: plan.Isolate, For: 9 * time.Second, Node: len(p.Roles)}, plan.Fault{Kind: plan.Isolate, For: 9 * time.Second, Node: len(p.Roles) - 1})
	},
	// The isolated leader has records of a higher epoch than those that the next one commits.
	"pauses-old-epoch-commits": func(p *plan.Plan) {
		p.Clients, p.Pace = []string{"producer"}, 300*time.Millisecond
		repeatEpisode(p, plan.Fault{Kind: plan.Seesaw, For: 3 * time.Second}, plan.Fault{Kind: plan.LateProposals, At: 2800 * time.Millisecond, For: 6 * time.Second},
			plan.Fault{Kind: plan.Isolate, At: 2800 * time.Millisecond, For: 6 * time.Second, Node: plan.Leader})
	},

	"stale-isr-believed":            drawRecovery,
	"first-replica-elected":         drawRecovery,
	"cut-below-high-watermark-only": crashOnlyCopy,
	"moved-folder-is-absent":        keptPlan("folders-move-to-new-log-dirs"),
	"lost-folder-unnoticed":         keptPlan("sole-replica-loses-folder"),
	"start-needs-no-witness":        keptPlan("lost-segment-and-wrong-start"),
	"only-isr-asked":                keptPlan("stale-replica-has-damaged-records"),
	"snapshot-covers-no-damage":     keptPlan("flip-below-metadata-snapshot"),
	// With fsync a restart loses nothing. Operations need it.
	"unclean-restart-stays-eligible": func(p *plan.Plan) { p.Settings["ottla.durability"], p.Operations = "page-cache", nil },
	// The followers must stop between the records of a transaction and its marker.
	"durabilities-open-not-decided": func(p *plan.Plan) {
		p.Clients, p.Pace, p.Duration = []string{"unclean-mixer"}, 50*time.Millisecond, 2*time.Minute
		p.Settings["replica.lag.time.max.ms"], p.Settings["unclean.leader.election.interval.ms"] = "1000", "1000"
		repeatFault(p, plan.Fault{Kind: plan.UnfetchedLeader, For: 10 * time.Second}, 15*time.Second)
	},
	"mirror-offsets-not-capped": failOverBehind,
	"mirror-cut-before-commit":  failOverBehind,
	"mirror-records-not-compared": func(p *plan.Plan) {
		p.Clients, p.Mirror.FailoverAfter = slices.Repeat([]string{"unclean-producer"}, 2), 0
		p.Settings["replica.lag.time.max.ms"], p.Settings["unclean.leader.election.interval.ms"] = "1000", "1000"
		repeatFault(p, plan.Fault{Kind: plan.LastReplica, For: 14 * time.Second}, 20*time.Second)
	},
	"bucket-loss-unnoticed": func(p *plan.Plan) {
		p.Settings["ottla.backup.enable"], p.Settings["ottla.bucket.check.interval.ms"] = "true", "3000"
		repeatFault(p, plan.Fault{Kind: plan.ObjectsLost, For: time.Minute, Seed: 7}, 10*time.Second)
	},
	"bucket-expired-hold-ignored": backUpTransactions,
	"bucket-data-before-offsets":  backUpTransactions,
	"bucket-body-not-verified": func(p *plan.Plan) {
		p.Clients = []string{"producer", "rereader", "eraser"}
		repeatFault(p, plan.Fault{Kind: plan.BucketGarbled, For: 10 * time.Second}, 13*time.Second)
	},
	"bucket-old-claim-commits": func(p *plan.Plan) {
		repeatFault(p, plan.Fault{Kind: plan.Stall, For: 6 * time.Second, Node: plan.Leader, Peer: plan.Catalog}, 8*time.Second)
	},
	"bucket-epochs-not-compared": func(p *plan.Plan) {
		p.Clients, p.Bucket.Tiered = slices.Repeat([]string{"unclean-producer"}, 2), []string{"unclean"}
		p.Settings["replica.lag.time.max.ms"], p.Settings["unclean.leader.election.interval.ms"] = "1000", "1000"
		repeatFault(p, plan.Fault{Kind: plan.LastReplica, For: 14 * time.Second}, 10*time.Second)
	},
}

func drawRecovery(p *plan.Plan) { p.DrawProfile(plan.Recovery) }

// keptPlan takes a plan of the gate with another seed.
func keptPlan(name string) func(*plan.Plan) {
	return func(p *plan.Plan) {
		kept, err := readPlans("internal/sim/testdata/" + name + ".json")
		if err != nil {
			panic(err) // the name is wrong
		}
		kept[0].Seed, kept[0].Mutant = p.Seed, p.Mutant
		*p = kept[0]
	}
}

// crashOnlyCopy lets the only replica in sync crash before it has saved its high watermark, and stay away.
func crashOnlyCopy(p *plan.Plan) {
	drawRecovery(p)
	p.Topics, p.Settings["min.insync.replicas"], p.Settings["replica.high.watermark.checkpoint.interval.ms"] = [][]int32{{1, 2}}, "1", "60000"
	step := func(kind plan.Kind, node int) plan.Operation {
		return plan.Operation{Kind: kind, Node: node, Down: 100 * time.Millisecond}
	}
	p.Roles = slices.Repeat(p.Roles[:1], 3)
	p.Operations = []plan.Operation{step(plan.Write, plan.All), step(plan.Stop, 2), step(plan.Write, plan.All), step(plan.Kill, 1), step(plan.StayAway, 1)}
}

// growOrRecover adds nodes to a single one, and lets a cluster recover its quorum.
func growOrRecover(p *plan.Plan) {
	p.Clients, p.Duration, p.Faults, p.Lasting = []string{"producer", "committer"}, 5*time.Second, nil, nil
	p.Lossy, p.Settings["ottla.durability"] = 0, "fsync"
	p.Operations = []plan.Operation{{Kind: plan.Recover, Node: plan.Controller, Down: time.Second, Seed: p.Seed}}
	if len(p.Roles) == 1 {
		p.Operations = slices.Repeat([]plan.Operation{{Kind: plan.AddNode, Node: 1, Down: time.Second}}, 2)
	}
}

// useBuffer keeps the buffer busy on slow disks, so that appends arrive while it is written.
func useBuffer(flushMethod string) func(*plan.Plan) {
	return func(p *plan.Plan) {
		p.Settings["ottla.durability"], p.Settings["ottla.flush.method"], p.Settings[plan.WriteBuffer] = "fsync", flushMethod, "262144"
		p.Clients, p.Pace = []string{"plain-producer", "producer", "transactor"}, 20*time.Millisecond
		repeatFault(p, plan.Fault{Kind: plan.SlowDisk, For: 5 * time.Second, Node: plan.All}, 10*time.Second)
	}
}

// overlapFrames lets appends arrive while the journal is written.
func overlapFrames(p *plan.Plan) {
	p.Settings["ottla.durability"], p.SyncLatency = "fsync", 20*time.Millisecond
	p.Clients, p.Pace = []string{"plain-producer", "producer", "transactor"}, 10*time.Millisecond
}

// backUpTransactions makes many points, for which the hold is often too short.
func backUpTransactions(p *plan.Plan) {
	p.Clients, p.Pace = []string{"producer", "member", "copier", "transactor"}, 20*time.Millisecond
	p.Settings["ottla.backup.enable"], p.Settings["ottla.backup.interval.ms"] = "true", "200"
	repeatFault(p, plan.Fault{Kind: plan.SlowLink, For: 10 * time.Second, Node: plan.Catalog}, 13*time.Second)
}

// failOverBehind fails over a mirror whose followers cannot keep up with the source.
func failOverBehind(p *plan.Plan) {
	p.Clients, p.Pace, p.Duration = []string{"producer", "member"}, 50*time.Millisecond, 10*time.Second
	p.Faults, p.Operations, p.Lasting = nil, nil, nil
	m := p.Mirror
	m.CreateAt, m.FailoverAfter, m.Cluster.Duration = 0, 8*time.Second, p.Duration
	m.Cluster.Settings["ottla.durability"], m.Cluster.Settings["replica.fetch.max.bytes"] = "fsync", "500"
	m.Cluster.Faults = []plan.Fault{{Kind: plan.SlowDisk, At: 3 * time.Second, For: p.Duration, Node: plan.All}}
}

// repeatFault makes f the only fault of a plan.
func repeatFault(p *plan.Plan, f plan.Fault, interval time.Duration) {
	p.Faults, p.Operations, p.Lasting = nil, nil, nil
	for f.At = time.Second; f.At < p.Duration; f.At += interval {
		p.Faults = append(p.Faults, f)
	}
}

// repeatEpisode replaces the faults of a plan by the same ones every twelve seconds.
func repeatEpisode(p *plan.Plan, faults ...plan.Fault) {
	p.Faults, p.Lasting, p.Duration = nil, nil, 48*time.Second
	for at := time.Second; at < p.Duration; at += 12 * time.Second {
		for _, f := range faults {
			f.At, f.Seed = f.At+at, p.Seed+uint64(len(p.Faults))
			p.Faults = append(p.Faults, f)
		}
	}
}

// pauseDuring lets one broker have faults, while the disk of another one pauses. A kill keeps the third one away.
func pauseDuring(kinds ...plan.Kind) func(*plan.Plan) {
	return func(p *plan.Plan) {
		p.Lossy = len(p.Roles)
		faults := []plan.Fault{{Kind: plan.PauseSyncs, For: 2 * time.Second, Node: p.Lossy - 1}}
		for _, kind := range kinds {
			f := plan.Fault{Kind: kind, At: 700 * time.Millisecond, For: time.Second, Node: p.Lossy}
			if kind == plan.Kill {
				f.For, f.Node = 8*time.Second, p.Lossy-2
			}
			faults = append(faults, f)
		}
		repeatEpisode(p, faults...)
	}
}

// damageLast gives one kind of file one fault, each time after a stop of all nodes.
func damageLast(file, fault string) func(*plan.Plan) {
	return func(p *plan.Plan) {
		p.Damage, p.Faults, p.Lasting = &plan.Damage{File: file, Fault: fault}, nil, nil
		p.Settings["log.roll.ms"] = "600000" // so that most cuts hit the last segment
		delete(p.Settings, "metadata.log.segment.ms")
		for i := range p.Operations {
			p.Operations[i].Kind = plan.DamageLast
		}
	}
}
