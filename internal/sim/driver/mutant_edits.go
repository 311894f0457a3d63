package main

// mutantEdits insert the mutants into the files below internal. Each is off until a
// run enables it by its name. The simulator must catch those without a prefix, and
// TestMutants of package txn those that begin with "txn/".
var mutantEdits = []edit{
	{file: "replication/follower_fetch.go", find: `if f.Err != nil || f.Read.Diverging != nil`, with: `@ && !mutant.Is("diverging-fetch-counted")`},
	{
		file: "broker/bootstrap.go", find: `id := datadir.NewUUID(n.env.random("directory id"))`,
		with: `@; if mutant.Is("wiped-voter-votes") { id = metadata.UUID{1, byte(n.static.NodeID)} }`,
	},
	{
		file: "config/dynamic.go", find: `next.inherit(b)`,
		with: `if len(conflicts) > 0 && mutant.Is("wrong-config-drops-all") { next, _ = b.validTogether(DynamicValues{}) }; @`,
	},
	{
		file: "raft/progress_file.go", find: `case end < needed`,
		with: `@ && !mutant.Is("damage-short-voter-votes")`,
	},
	{
		file: "replica/doubt.go", find: `trusted := log.EndOffset()`,
		with: `@; if mutant.Is("damage-short-replica-leads") { return nil }`,
	},
	{
		file: "broker/inventory_mark.go", find: `n.inventoryMark, err = logfile.ReadInventoryMark(n.env.FS, n.static.MetadataLogDir)`,
		with: `if !mutant.Is("damage-inventory-ignored") { @ }`,
	},
	{file: "delay/leader.go", find: `l.backlog.seen >= end`, with: `@ || mutant.Is("delay-passes-open-transactions")`},
	{file: "broker/wall_clock.go", find: `if n.outdated()`, with: `@ && !mutant.Is("outdated-configs-delete")`},
	{
		file: "broker/wall_clock.go", find: `nowMs = n.wall.Expiry()`,
		with: `@; if mutant.Is("own-clock-trusted") { nowMs = n.env.Now().UnixMilli() }`,
	},
	{file: "broker/publisher.go", find: `xsync.Signal(p.added)`, with: `@; if mutant.Is("image-ahead-of-replicas") { p.reach(offset) }`},
	{file: "controller/alter_partition.go", find: `case asked.PartitionEpoch < p.PartitionEpoch`, with: `@ && !mutant.Is("stale-isr-change-accepted")`},
	{file: "controller/alter_partition.go", find: `if !d.img.ReplicaActive(p, id)`, with: `@ && !mutant.Is("fenced-broker-joins-isr")`},
	{
		file: "controller/brokers.go", find: `records = shutDown(v, req.BrokerID, func(topic string) bool { return cleanShutdown(v, old, req, topic) })`,
		with: `if !mutant.Is("restart-keeps-leadership") { @ }`,
	},
	{file: "controller/brokers.go", find: `cleanShutdown(v, old, req, topic)`, with: `@ || mutant.Is("unclean-restart-stays-eligible")`},
	{file: "controller/controller.go", find: `if b.Snapshot`, with: `@ && !mutant.Is("snapshot-merged-into-image")`},
	{file: "controller/demotion.go", find: `c.isr = others`, with: `if !mutant.Is("demoted-broker-stays-in-isr") { @ }`},
	{file: "controller/demotion.go", find: `if now >= h.ends`, with: `@ && !mutant.Is("hold-never-ends")`},
	{file: "controller/symptoms.go", find: `flush >= slowFactor*peers`, with: `@ || mutant.Is("slow-disk-not-compared")`},
	{file: "controller/submit.go", find: `if c.tipEpoch != r.epoch`, with: `@ && (c.tip == nil || !mutant.Is("decides-on-old-term"))`},
	{file: "controller/submit.go", find: `case c.appliedOffset >= offset`, with: `@, mutant.Is("reply-before-commit")`},
	{file: "controller/view.go", find: `if b.Epoch != epoch`, with: `@ && !mutant.Is("stale-broker-epoch-accepted")`},
	{file: "coordinator/action.go", find: `a.offset <= s.log.HighWatermark()`, with: `(@ || mutant.Is("markers-before-commit"))`},
	{
		file: "coordinator/shard.go", find: `hw := s.log.HighWatermark()`,
		with: `@; if mutant.Is("coordinator-replies-before-commit") { hw = s.applied }`,
	},
	{
		file: "coordinator/shard.go", find: `if err := s.replayBatch(batch); err != nil {`,
		with: `if mutant.Is("group-loaded-short") && batch.NextOffset() > s.log.HighWatermark() { break }; @`,
	},
	{file: "group/offsets.go", find: `if requireStable && o.unstable(topic, partition)`, with: `@ && !mutant.Is("pending-offsets-ignored")`},
	{
		file: "group/reconcile.go", find: `if _, own := assignedSince(r.member.revoking, shall.TopicID, p); !own && r.held(shall.TopicID, p)`,
		with: `@ && !mutant.Is("assigned-before-revoked")`,
	},
	{
		file: "raft/collect.go", find: `responses, err := c.convertAll(m.GetResponses())`,
		with: `@; if mutant.Is("raft-ack-before-save") && c.leads == 0 { ` +
			`for _, m := range responses { if m.GetTo() != c.id { c.toSend = append(c.toSend, m) } } }`,
	},
	{file: "raft/snapshot.go", find: `if err == nil`, with: `@ && !mutant.Is("snapshot-not-synced")`},
	{file: "raft/snapshot.go", find: `if err := fsys.Rename(temp, id.file(folder)); err != nil`, with: `@ || mutant.Is("snapshot-folder-not-synced")`},
	{file: "raft/worker.go", find: `if task.term >= 0`, with: `@ && !mutant.Is("vote-not-durable")`},
	{file: "replica/rewind.go", find: `p.mayLackMarkers(was, m)`, with: `@ && !mutant.Is("durabilities-open-not-decided")`},
	{file: "storage/durability.go", find: `l.flushState.flushed < min(l.markerEnd, l.end)`, with: `@ && !mutant.Is("durabilities-marker-not-flushed")`},
	{file: "replica/apply.go", find: `errs = append(errs, m.deleteReplayed(img)...)`, with: `if !mutant.Is("stray-data-served") { @ }`},
	{file: "replica/apply.go", find: `if log.TP().TopicID == tp.TopicID`, with: `@ || mutant.Is("stray-data-served")`},
	{file: "replica/follower.go", find: `if !f.begun {`, with: `@ if mutant.Is("truncates-to-high-watermark") { end = log.HighWatermark() }`},
	{file: "replica/follower.go", find: `if _, own := log.EpochEnd(leader.LeaderEpoch); own >= 0`, with: `@ && !mutant.Is("own-epoch-end-ignored")`},
	{file: "replica/isr.go", find: `r.brokerEpoch = old.brokerEpoch`, with: `@; if mutant.Is("highest-offset-kept") { r.offset = old.offset }`},
	{file: "replica/isr.go", find: `caughtUp := r.offset >= max(p.hw.Load(), p.state.epochStart)`, with: `@ || mutant.Is("isr-expanded-early")`},
	{file: "replica/offsets.go", find: `if i != LogEnd && at.HighWatermark < s.epochStart`, with: `@ && !mutant.Is("new-leader-shows-old-end")`},
	{file: "replica/partition.go", find: `case epoch == NoEpoch || epoch == known`, with: `@ || mutant.Is("fetch-not-fenced")`},
	{file: "replica/partition.go", find: `if !p.role.is(leading) || p.state.underMinISR()`, with: `@ && !mutant.Is("commits-below-min-isr")`},
	{file: "replica/partition.go", find: `next := p.counting`, with: `@; if mutant.Is("leader-acks-before-flush") { next = p.Log().EndOffset() }`},
	{file: "replica/read.go", find: `if o.LastFetchedEpoch != NoEpoch`, with: `@ && (o.Offset > r.LogEnd || !mutant.Is("divergence-not-checked"))`},
	{file: "replica/read.go", find: `case ReadCommitted:`, with: `@ if mutant.Is("open-transactions-read") { return r.HighWatermark }`},
	{
		file: "replica/follower_state.go", find: `tell := at.Offset < r.offset`,
		with: `if mutant.Is("highest-offset-kept") { at.Offset = max(at.Offset, r.offset) }; @`,
	},
	{file: "replica/follower_state.go", find: `return r.inSync || r.proposed`, with: `@ && !mutant.Is("maximal-isr-forgotten")`},
	{file: "storage/cleaner.go", find: `if !txns.data(b)`, with: `@ || mutant.Is("aborted-record-replaces-key")`},
	{file: "storage/flush.go", find: `if err != nil || j.generation != l.generation`, with: `@ && !mutant.Is("flush-outlives-truncation")`},
	{file: "storage/flush.go", find: `l.flushState.flushed = max(l.flushState.flushed, end)`, with: `@; if mutant.Is("flush-counts-later-writes") { l.flushState.flushed = l.end }`},
	{file: "storage/logfile/producer_snapshot.go", find: `decodeEarlierBatches(b, list)`, with: `if !mutant.Is("snapshot-keeps-one-batch") { @ }`},
	{file: "storage/logfile/producer_state.go", find: `if p.Epoch != b.ProducerEpoch()`, with: `@ || mutant.Is("retry-not-recognized")`},
	{
		file: "storage/recover_rewrite.go", find: `if !r.log.durable() && len(r.journaled) == 0 || r.point == afterCleanStop || r.unflushedPos >= s.size`,
		with: `@ || mutant.Is("failed-fsync-forgotten")`,
	},
	{
		file: "storage/txn_check.go", find: `if c.V2 && p != nil && p.TxnFirst != logfile.NoOffset && b.ProducerEpoch() == p.Epoch`,
		with: `@ && !mutant.Is("txn/late-marker-accepted")`,
	},
	{file: "storage/txn_check.go", find: `case p.Ended > c.end && b.ProducerEpoch() >= p.Epoch`, with: `@ && !mutant.Is("txn/guard-not-checked")`},
	{file: "txn/machine.go", find: `case s.State == ongoing`, with: `@ && !mutant.Is("txn/timeouts-not-loaded")`},
	{file: "txn/machine.go", find: `case s.prepared()`, with: `@ && !mutant.Is("markers-not-repeated")`},
	{file: "txn/transitions.go", find: `if t != nil && t.prepared()`, with: `@ && !mutant.Is("txn/add-during-prepare")`},
	{file: "txn/transitions.go", find: `if t.prepared()`, with: `@ && !mutant.Is("txn/verified-during-prepare")`},
	{file: "txn/transitions.go", find: `case t.ProducerEpoch != p.Epoch`, with: `@ && !mutant.Is("txn/epoch-ignored")`},
	{
		file: "txn/transitions.go", find: `s := t.prepare(at, r.Commit, clientVersion(r.V2))`,
		with: `@; if r.V2 && mutant.Is("txn/end-keeps-epoch") { s.ClientTransactionVersion = 0 }`,
	},
	{file: "txn/transitions.go", find: `s.bump(r.fresh)`, with: `if !mutant.Is("txn/end-keeps-epoch") { @ }`},
	{file: "txn/transitions.go", find: `case r.Commit != t.commits()`, with: `@ && !mutant.Is("txn/commit-after-timeout")`},
	{file: "txn/transitions.go", find: `case r.V2 && r.Commit && !t.commits()`, with: `@ && !mutant.Is("txn/commit-after-timeout")`},
	{file: "txn/transitions.go", find: `next.bump(fresh)`, with: `if !mutant.Is("txn/fence-keeps-epoch") { @ }`},

	// The write buffer, and the visits that empty it.
	{file: "storage/buffer_file.go", find: `return f.afterDrain(f.file.Sync)`, with: `if mutant.Is("sync-skips-buffer") { return f.file.Sync() }; @`},
	{file: "storage/flush.go", find: `for _, s := range jobs[i].segments {`, with: `@ if mutant.Is("syncfs-skips-buffer") { break }`},
	{file: "storage/buffer_file.go", find: `f.free(to)`, with: `@; if mutant.Is("buffer-frees-later-bytes") { f.free(math.MaxInt64) }`},
	{file: "storage/truncate.go", find: `l.reshaping.Lock()`, with: `if mutant.Is("locks-swapped") { l.write.Lock(); @; l.write.Unlock() } else { @ }`},
	{file: "storage/sync_journaled.go", find: `j.noteSynced(logs, position)`, with: `if mutant.Is("visit-covers-later-entries") { j.mu.Lock(); position = j.end; j.mu.Unlock() }; @`},

	// Frames of the journal that overlap.
	{file: "storage/journal_frame.go", find: `w.err = cmp.Or(w.previous.wait(), err)`, with: `if mutant.Is("frame-counts-before-earlier") { w.previous = nil }; @`},
	{file: "storage/logfile/journal_overlap.go", find: `if f.Previous > finished`, with: `@ && !mutant.Is("replay-passes-unfinished-frame")`},
	{file: "storage/journal_round.go", find: `jobs[i].noteSealed()`, with: `@; if mutant.Is("sealed-frame-counts") { jobs[i].flushed() }`},

	// Followers that receive while they flush.
	{file: "replica/follower.go", find: `if p.awaitsFlush(f.Log, end)`, with: `@ && !mutant.Is("follower-tells-unflushed")`},
	{file: "replication/follower_report.go", find: `at.Offset = f.stored`, with: `if !mutant.Is("read-position-counted") { @ }`},
	{file: "replication/push.go", find: `f.at.Offset = f.Read.LogEnd`, with: `@; if mutant.Is("pushed-records-counted") { _ = f.partition.ReplicaFetched(s.from, f.at) }`},
	{file: "replication/read_ahead.go", find: `if ok && stored > c.stored {`, with: `@ if mutant.Is("report-covers-later-records") { stored = c.told.Offset }`},
	{file: "replica/leadership.go", find: `if p.durable.Load()`, with: `@ && !mutant.Is("new-leader-counts-unflushed")`},

	{file: "share/inflight/order.go", find: `var hash uint64`, with: `if mutant.Is("share-keys-ignored") { key = nil }; @`},
	{
		file: "share/sync.go", find: `update.StartOffset, update.Complete, update.Batches = p.window.Changes()`,
		with: `@; if mutant.Is("share-key-freed-before-stored") { p.window.Stored(update.StartOffset, update.Batches) }`,
	},
	// Maintenance.
	{file: "broker/join.go", find: `case !n.static.Metadata.NeverJoin`, with: `@ && !mutant.Is("voter-does-not-rejoin")`},
	{file: "broker/join.go", find: `reason != nil && !n.votes()`, with: `@ && !mutant.Is("ready-before-voting")`},
	{file: "raft/progress.go", find: `if seen.OtherDisk && !n.view.Load().votes(n.core.self)`, with: `@ || mutant.Is("older-copy-votes")`},
	{file: "raft/core.go", find: `m.GetCommit() > c.tip.index`, with: `@ && !mutant.Is("older-copy-votes")`},
	{file: "health/topics.go", find: `case len(inSync) > t.MinISR && (complete || node != AnyNode)`, with: `@, mutant.Is("stops-at-min-isr") && len(inSync) == t.MinISR`},
	{file: "controller/recovery.go", find: `m.LeaderEpoch += raft.EpochGap`, with: `if !mutant.Is("recovery-keeps-epochs") { @ }`},
	{file: "controller/recovery.go", find: `if ComparesLogs(img, m.Replicas)`, with: `@ && !mutant.Is("stale-isr-believed")`},
	{file: "controller/longest_log.go", find: `longest := ends.Longest(union(last, running))`, with: `@; if mutant.Is("first-replica-elected") { longest = running[0] }`},
	{file: "replica/follower.go", find: `elected != allClean`, with: `@ && !mutant.Is("cut-below-high-watermark-only")`},
	{file: "storage/manager.go", find: `m.forgetMoved()`, with: `if !mutant.Is("moved-folder-is-absent") { @ }`},
	{file: "storage/logfile/evidence.go", find: `if v.Folders[key]`, with: `@ || mutant.Is("lost-folder-unnoticed")`},
	{file: "storage/logfile/evidence.go", find: `!x.Clean && x.Outdated == nil`, with: `@, mutant.Is("start-needs-no-witness")`},
	{file: "replication/borrow.go", find: `inSync, behind, stopped := c.replicas.Others(c.partition)`, with: `@; if mutant.Is("only-isr-asked") { behind = nil }`},
	{file: "raft/covered.go", find: `if snap == nil`, with: `@ || mutant.Is("snapshot-covers-no-damage")`},
	{file: "raft/recovery.go", find: `if other.supersedes(n.generation())`, with: `@ && !mutant.Is("old-voters-return")`},
	{file: "controller/growth.go", find: `replicas = int(shape.ReplicationFactor)`, with: `@; if mutant.Is("configured-factor-lowered") { replicas = min(replicas, max(active, 1)) }`},
	{file: "controller/growth.go", find: `case replicas < wantReplicas`, with: `@ && !mutant.Is("internal-topic-stays-small")`},

	// Object storage. A name that begins with "bucket-" gets plans with a bucket.
	{file: "tier/evict.go", find: `func evictTo(log *storage.Log, h *extent.Head) int64 {`, with: `@ if h != nil && h.Tiered && mutant.Is("bucket-evicts-before-upload") { return log.Evictable() }`},
	{file: "tier/sweep.go", find: `h.Settled(name)`, with: `(@ || mutant.Is("bucket-sweeps-running-upload"))`},
	{file: "tier/sweep.go", find: `err == nil && backup != nil`, with: `@ && !mutant.Is("bucket-sweep-ignores-points")`},
	{file: "tier/machine.go", find: `old.Claim > h.Claim || old.Version+1 != h.Version`, with: `(@) && !mutant.Is("bucket-old-claim-commits")`},
	{file: "tier/sweep.go", find: `!kept`, with: `@ && (name.Claim == h.Claim || !mutant.Is("bucket-keeps-older-claims"))`},
	{file: "tier/extent/ref.go", find: `EpochBefore(log, r.Decided) == r.Epoch`, with: `(@ || mutant.Is("bucket-epochs-not-compared"))`},
	{file: "tier/extent/objects.go", find: `crc32.Checksum(dst, castagnoli) != p.CRC`, with: `@ && !mutant.Is("bucket-body-not-verified")`},
	{file: "tier/read.go", find: `t.First < end`, with: `@ && (t.Last < ref.End || !mutant.Is("bucket-later-abort-forgotten"))`},
	{file: "tier/extent/sizes.go", find: `exists && listed >= size`, with: `@ || mutant.Is("bucket-loss-unnoticed")`},
	{file: "mirror/compare.go", find: `has && ours != digest(theirs, &r)`, with: `@ && !mutant.Is("mirror-records-not-compared")`},
	// The usable positions are within the logs anyway.
	{file: "mirror/commit.go", find: `usable, newest link.Groups, status *link.Status) committed {`, with: `@ if mutant.Is("mirror-offsets-not-capped") { usable = newest }`},
	{file: "mirror/commit.go", find: `min(at.Offset, p.End)`, with: `map[bool]int64{false: @, true: at.Offset}[mutant.Is("mirror-offsets-not-capped")]`},
	{file: "mirror/markers.go", find: `s.TxnFirstOffset == logfile.NoOffset`, with: `(@ || mutant.Is("mirror-transactions-stay-open"))`},
	{file: "mirror/partition.go", find: `d.End == end`, with: `(@ || mutant.Is("mirror-cut-before-commit"))`},
	{file: "backup/ends.go", find: `s == stepRelease && now != ends[k]`, with: `@ && !mutant.Is("bucket-expired-hold-ignored")`},
	{file: "backup/ends.go", find: `return s == stepData`, with: `if mutant.Is("bucket-data-before-offsets") { return s == stepHold }; @`},
}
