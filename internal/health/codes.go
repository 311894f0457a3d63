package health

// This file is the table of codes: name, meaning and remedy. Alerts and scripts rely on the names,
// so none is ever changed. `make golden` writes docs/findings.md from it.

// The findings of the check itself.
var (
	CheckFailed = Define(OfCluster, "check_failed",
		"The command could not read the state of the cluster, or the node that it asked is not ready.",
		"Remove the cause that the message names. `ottla doctor` checks the connection.")
	NodeNotAnswering = Define(OfCluster, "node_not_answering",
		"A node runs, but did not answer the request for its findings.",
		"Check the node's log, its connection limits and the network, or restart the node.")
	FirstStart = Define(OfCluster, "first_start",
		"The node is empty and has found no cluster yet.",
		"Start the other controllers.")
	VotersBehind = Define(OfCluster, "voters_behind",
		"Voters are down, or lack committed metadata.",
		"Start the voters, and wait until they have caught up.")
	VotersMissing = Define(OfCluster, "voters_missing",
		"There are fewer than three voters, although more controllers are configured.",
		"Start the other controllers, or add them with `ottla quorum add`.")
	FewVoters = Define(OfCluster, "few_voters",
		"The quorum consists of only one or two voters, so it stops if any voter fails.",
		"Run three controllers.")
	NoLeader = Define(OfCluster, "no_leader",
		"Partitions have no leader.",
		"Start the brokers that store these partitions. If their data is lost, see `ottla cluster elect --unclean`.")
	ReplicasOutOfSync = Define(OfCluster, "replicas_out_of_sync",
		"Partitions have too few replicas in sync.",
		"Start the brokers that are named, and wait until they have caught up.")
	ReplicasMoving = Define(OfCluster, "replicas_moving",
		"Partitions are being moved, and their new replicas are not in sync yet.",
		"Wait. `ottla cluster reassign` shows the progress.")
	SingleReplica = Define(OfCluster, "single_replica",
		"Partitions have only one replica, so the loss of a disk loses their records.",
		"Add replicas with `ottla topic alter`.")
	NoSpareReplica = Define(OfCluster, "no_spare_replica",
		"Partitions need all their replicas to reach `min.insync.replicas`, so writes fail while one broker is stopped.",
		"Add replicas, or lower `min.insync.replicas`.")
	FewInternalReplicas = Define(OfCluster, "few_internal_replicas",
		"Internal topics have fewer than three replicas.",
		"Add replicas with `ottla topic alter`.")
	DrainPossible = Define(OfCluster, "drain_possible",
		"A broker is down, and its replicas could move to other brokers.",
		"If the broker will not return, run `ottla broker drain`.")
	DrainCordoned = Define(OfCluster, "drain_cordoned",
		"A broker is down, and the brokers to which its replicas could move are cordoned.",
		"If the broker will not return, run `ottla broker add` for the cordoned brokers, and then `ottla broker drain`.")
	HiddenTopics = Define(OfCluster, "hidden_topics",
		"There are topics that you may not describe. Their warnings are missing.",
		"Log in as a user who may describe all topics.")
	HiddenReplicas = Define(OfCluster, "hidden_replicas",
		"The node has replicas of topics that you may not describe.",
		"Log in as a user who may describe all topics.")
	HiddenOutOfSync = Define(OfCluster, "hidden_out_of_sync",
		"Topics that you may not describe have replicas that are not in sync.",
		"Log in as a user who may describe all topics.")
	KafkaBrokers = Define(OfCluster, "kafka_brokers",
		"Some brokers run Apache Kafka, which acknowledges records before they are on disk.",
		"Run Ottla on all brokers.")
)

// The findings of a node and its services.
var (
	DiskFull = Define(OfNode, "disk_full",
		"A disk has no space left.",
		"Free space, or enlarge the disk.")
	DiskOutOfInodes = Define(OfNode, "disk_out_of_inodes",
		"A disk has no inodes left.",
		"Delete files, or enlarge the disk.")
	DiskSpaceUnknown = Define(OfNode, "disk_space_unknown",
		"The free space of a log dir cannot be read.",
		"Check the volume and the kernel's log.")
	DiskSlow = Define(OfNode, "disk_slow",
		"Flushes have taken half a second or more, for at least five seconds.",
		"Check the volume, or use a faster disk.")
	DiskPauses = Define(OfNode, "disk_pauses",
		"The disk has paused for 100 ms or more, at least 20 times in ten minutes.",
		"Check the volume, or use a faster disk.")
	DiskStalled = Define(OfNode, "disk_stalled",
		"A write or a flush hangs.",
		"Check the volume and the kernel's log.")
	LogDirOffline = Define(OfNode, "log_dir_offline",
		"A log dir is offline.",
		"Repair or replace the disk, and restart the node.")
	LogDirWasFull = Define(OfNode, "log_dir_was_full",
		"A log dir went offline because its disk was full.",
		"Free space, and restart the node.")
	PartitionsDamaged = Define(OfNode, "partitions_damaged",
		"Partitions are not served, because their folders are damaged.",
		"Stop the node, and repair what `ottla storage verify` names.")
	RecordsDamaged = Define(OfNode, "records_damaged",
		"Records are damaged or missing on a broker, and consumers stop at them.",
		"Start the other replicas. If no replica stores the records, [give them up](replication.md#records-that-no-replica-has).")
	RepairWaits = Define(OfNode, "repair_waits",
		"A broker has damaged records, and another replica is stopped or refuses its request. No records are given up meanwhile.",
		"Start the other brokers, with an empty disk if theirs is lost. With ACLs, give the brokers' user Read on the topic.")
	FilesRepaired = Define(OfNode, "files_repaired",
		"The node has found damaged files in the last day. The finding names them, and says what the node has done.",
		"Check the disk and the kernel's log, and replace the disk if it is failing. A restart of the node ends the finding.")
	AcceptingLoss = Define(OfNode, "accepting_loss",
		"The broker runs with `ottla.repair.accept.loss`, so it gives up damaged records that no replica has. The finding counts them, and the broker's log has their offsets.",
		"When the broker has read all its records and `records_damaged` has ended, restart it without that setting.")
	ReplicasIncomplete = Define(OfNode, "replicas_incomplete",
		"Replicas on a broker lack their last records or their folder, and their partitions have no leader to copy from.",
		"Start the other replicas. If that does not help, put the files back, or see what `ottla cluster elect --unclean` would lose. See [a replica that lacks its end](replication.md#a-replica-that-lacks-its-end).")
	RecordsTruncated = Define(OfNode, "records_truncated",
		"Within the last day, a follower has truncated records that may have been acknowledged, because a new leader lacks them.",
		"Print the `.cut` files with `ottla storage dump`, and produce again what you need. The files can also have records that a producer has repeated itself, or has aborted. See [truncated records](replication.md#truncated-records).")
	JournalKept = Define(OfNode, "journal_kept",
		"A journal contains records that may be missing from their partitions.",
		"Print the journal with `ottla storage dump`, produce the missing records again, and move the file away.")
	SchemasUnparsed = Define(OfNode, "schemas_unparsed",
		"The schema registry stores versions that it cannot parse, usually from another registry. It serves their text, but cannot compare them or decode their records.",
		"The log of the leader of `_schemas` has the reasons. When no producer uses such a version any more, delete it with `ottla schema delete`, which keeps its id readable.")
	AcceptFailing = Define(OfNode, "accept_failing",
		"A listener cannot accept connections.",
		"Raise the limit of open files, or lower `max.connections`.")
	OutOfConnections = Define(OfNode, "out_of_connections",
		"A listener has reached its connection limit, so new connections wait.",
		"Stop the client that leaks connections, or raise the limit.")
	AddressRefused = Define(OfNode, "address_refused",
		"The node refuses connections from an address, because that address has reached its own limit.",
		"Stop the client at that address that leaks connections, or raise the limit.")
	LoginsDelayed = Define(OfNode, "logins_delayed",
		"Clients have waited for seconds before the node began their TLS handshakes, and some may have given up. That is usual for a moment after a restart.",
		"If it lasts, let the clients keep their connections, give the node more CPU, or use a certificate with an ECDSA key.")
	ConnectionLimitIgnored = Define(OfNode, "connection_limit_ignored",
		"The node ignores a connection limit.",
		"Correct the limit with `ottla config broker`.")
	PartitionMemoryLow = Define(OfNode, "partition_memory_low",
		"The partitions need more than their share of `ottla.memory.max`.",
		"Raise `ottla.memory.max`, delete topics, or move replicas to other brokers.")
	MetadataBehind = Define(OfNode, "metadata_behind",
		"The broker is behind the metadata of the cluster.",
		"Check its disks and its connection to the active controller.")
	ControllerUnreachable = Define(OfNode, "controller_unreachable",
		"The broker cannot reach the active controller. It may have missed a change of retention, so it lets nothing expire.",
		"Start a majority of the controllers, or restore the connection to them.")
	PeerUnreachable = Define(OfNode, "peer_unreachable",
		"The node has failed to reach another node for ten seconds. The finding names the address and the step that fails: the look-up of the name, the connection, the TLS handshake or the login.",
		"Follow the message. See [names and addresses](cluster.md#names-and-addresses).")
	PauseFillsDisk = Define(OfNode, "pause_fills_disk",
		"The node has [paused the deletion](retention.md) of old records, and the disk is more than 80 % full.",
		"End the pause that the finding names, or enlarge the disk.")
	CompactionFailed = Define(OfNode, "compaction_failed",
		"Partitions cannot be compacted, so they grow and keep deleted values.",
		"Stop the node, repair what `ottla storage verify` names, and start it again. If `log.cleaner.enable` is off, turn it on.")
	WorkOverdue = Define(OfNode, "work_overdue",
		"Retention, compaction, an upload, an eviction or a mirror's trim has been due for an hour, and is not done. The finding names partitions, and the reason if it is known.",
		"Remove the reason. See [overdue work](retention.md#overdue-work).")
	ClocksDisagree = Define(OfNode, "clocks_disagree",
		"No majority of the nodes agrees on the time, so nothing expires.",
		"Correct the wrong clocks.")
	ClockGap = Define(OfNode, "clock_gap",
		"The node was stopped for a long time, or its clock is wrong. For the next hour, the node does not count that time toward the age of records.",
		"Correct the clock. If the clock is right, wait or set `ottla.clock.confirm`.")
	ClockJumped = Define(OfNode, "clock_jumped",
		"The clock has jumped. The node does not count the jump toward the age of records.",
		"Correct the clock. If the clock is right, set `ottla.clock.confirm`.")
	ClockSkewed = Define(OfNode, "clock_skewed",
		"A node's clock differs widely from the clocks of the other nodes, so nothing expires on that node.",
		"Correct the clock.")
	ClockNotCompared = Define(OfNode, "clock_not_compared",
		"The node cannot reach any other node to compare clocks, so it lets nothing expire.",
		"Restore its connections to the other nodes.")
	ConfigIgnored = Define(OfNode, "config_ignored",
		"A config of the node is invalid or unknown.",
		"Correct or delete the config.")
	ConfigPausesDeletion = Define(OfNode, "config_pauses_deletion",
		"The node could not apply a config about deletion, such as a retention time. It pauses that kind of deletion instead of guessing.",
		"Set the value that you meant. The finding lists the steps.")
	TopicConfigInvalid = Define(OfNode, "topic_config_invalid",
		"A topic has a stored config that is not valid.",
		"Correct the config with `ottla topic config`.")
	TopicConfigMissing = Define(OfNode, "topic_config_missing",
		"An internal topic lacks a config, so its retention pauses.",
		"Set the config with `ottla topic config`.")
	InternalTopicRefused = Define(OfNode, "internal_topic_refused",
		"A broker cannot create an internal topic, such as `__consumer_offsets`, so the groups, transactions or queues that need it fail.",
		"Remove the cause that the message names, such as a size of segments below 1 MiB or a replication factor above the number of brokers.")
	TopicRuleBroken = Define(OfNode, "topic_rule_broken",
		"The roles and modes of a topic do not go together, or a delay topic does not fit its target.",
		"Follow the message. [Roles of topics](topic-roles.md) lists the rules.")
	ApplyIncomplete = Define(OfNode, "apply_incomplete",
		"The node could not apply a part of the file that `--apply` names.",
		"Correct the file. `ottla apply -f FILE` shows what is left to do.")
	ApplyPausesDeletion = Define(OfNode, "apply_pauses_deletion",
		"The node could not apply a topic's entry in the `--apply` file, so it pauses retention and compaction for that topic.",
		"Correct the entry.")
	KeytabRefused = Define(OfNode, "keytab_refused",
		"Logins by Kerberos fail with the node's keytab.",
		"Install the current keytab.")
	KeytabUnconfirmed = Define(OfNode, "keytab_unconfirmed",
		"The node's keytab does not decrypt a client's ticket. The node cannot ask the KDC whether the keytab or the ticket is wrong.",
		"Try a login after `kinit`. If the login fails, install the current keytab.")
	SecretsNotEncrypted = Define(OfNode, "secrets_not_encrypted",
		"Secrets that were set as dynamic configs are stored as plain text in the metadata log.",
		"Set `ottla.config.encryption.keys` on all nodes, then change the secrets.")
	SecretsUnreadable = Define(OfNode, "secrets_unreadable",
		"The node cannot decrypt secrets that were set as dynamic configs, so it does not use them.",
		"Give all nodes the same `ottla.config.encryption.keys`, and alter the configs again.")
	DeadLettersFailing = Define(OfNode, "dead_letters_failing",
		"Dead letters cannot be written, so their share groups will stop.",
		"Repair the dead-letter topic, or give the group another one.")
	QueueDropsRecords = Define(OfNode, "queue_drops_records",
		"Within the last hour, a share group has dropped records that reached its delivery limit, because it has no dead-letter topic.",
		"Give the group a dead-letter topic.")
	ReleaseTooOld = Define(OfNode, "release_too_old",
		"A broker runs a release that is older than the previous one. A controller of Apache Kafka or of the previous release has let it in.",
		"Stop that broker, and start it with the previous release.")
	ShareOrderIgnored = Define(OfNode, "share_order_ignored",
		"Share groups have `ottla.share.order=key`, but a broker runs Apache Kafka, which delivers their records in any order.",
		"Run Ottla on that broker or unregister it, or stop the members of the groups.")
	PoliciesIgnored = Define(OfNode, "policies_ignored",
		"The cluster has topic policies, protected topics or quotas of partitions or connections, but a node runs Apache Kafka, which ignores them.",
		"Run Ottla on that node or unregister it, or [remove those settings](policies.md#apache-kafka).")
	UncleanElection = Define(OfNode, "unclean_election",
		"Within the last hour, the broker began to lead partitions that may have lost records. New records reuse the offsets of the lost records. "+
			"A committed transaction may have lost a part of its records.",
		"Check the consumers that keep their position outside a group, and the latest transactions. See [groups after a loss](replication.md#groups-after-a-loss-of-records).")
	GroupsRewound = Define(OfNode, "groups_rewound",
		"Within the last hour, groups were set back to the end of a partition that had lost records.",
		"Check the consumers that ran meanwhile. See [groups after a loss](replication.md#groups-after-a-loss-of-records).")
	GroupsNotRewound = Define(OfNode, "groups_not_rewound",
		"Within the last hour, a leader that may have lost records accepted new records before it could set all groups back. A group may skip those new records.",
		"The broker's log says at which offset each partition ended. Use `ottla group reset-offsets` for each group that had read beyond that offset.")
	TransactionsHanging = Define(OfNode, "transactions_hanging",
		"A [hanging transaction](transactions.md#hanging-transactions) blocks consumers with `read_committed`, and its leader does not end it.",
		"List it with `ottla txn hanging`, and end it with `ottla txn abort`.")
	TransactionsAborted = Define(OfNode, "transactions_aborted",
		"Within the last hour, a leader aborted transactions after an unclean election. They may have lost records, or the leader could not learn their outcome.",
		"Start their producers again, and check whether records are missing. See [transactions after a loss](replication.md#transactions-after-a-loss-of-records).")
	TransactionsUndecided = Define(OfNode, "transactions_undecided",
		"After an unclean election, the new leader has not reached all transaction coordinators within 30 seconds. Until it does, it refuses transactional writes and lets no follower join the ISR.",
		"Bring back or replace the replicas of `__transaction_state`. See [transactions after a loss](replication.md#transactions-after-a-loss-of-records).")
	DelayPaused = Define(OfNode, "delay_paused",
		"Delay topics are paused.",
		"Resume them with `ottla delay start`.")
	DelayBlocked = Define(OfNode, "delay_blocked",
		"Delayed records cannot be delivered.",
		"Remove the cause, or give up a record with `ottla delay skip`.")
	DelayLate = Define(OfNode, "delay_late",
		"Delayed records are delivered late.",
		"See `ottla delay describe`.")
	DelayInvalidRecords = Define(OfNode, "delay_invalid_records",
		"Delay topics contain invalid records. The broker keeps these records, but does not deliver them.",
		"Send the records again with valid headers.")
	DelayUnsupported = Define(OfNode, "delay_unsupported",
		"Delay topics are led by Apache Kafka.",
		"Run Ottla on those brokers. The records wait.")
	RunAsUnknown = Define(OfNode, "run_as_unknown",
		"An earlier release or Apache Kafka set up delay topics or dead letters without a user. So the broker writes to their targets with its own rights.",
		"Check their targets, and name a user in `ottla.run.as` of each topic and group.")
	RunAsDenied = Define(OfNode, "run_as_denied",
		"The broker writes delayed records and dead letters in the name of a user, and that user may not write to the target topic. The records wait.",
		"Allow the user to write to the target, or name another user in `ottla.run.as`.")
	ACLMatchesNobody = Define(OfNode, "acl_matches_nobody",
		"Some ACLs name a principal or an address that no login can have, so they allow and deny nothing.",
		"Correct or delete these ACLs. ACLs for groups need `ottla.oauthbearer.groups.claim.name`.")
	ACLGroupsDiffer = Define(OfNode, "acl_groups_differ",
		"There are ACLs for groups of people, but the nodes disagree on those groups. A node runs Apache Kafka, or does not read the same claim.",
		"Run Ottla on all nodes, with the same `ottla.oauthbearer.groups.claim.name`.")
	ACLMissesPerson = Define(OfNode, "acl_misses_person",
		"A denial may miss a person. A broker lacks single sign-on or names people in another way, or `ottla.sso.groups.sources` names a token that lacks the groups.",
		"Give all brokers the same, correct keys `ottla.sso.*`, also on a standby.")
	GroupsUnconfirmed = Define(OfNode, "groups_unconfirmed",
		"All recent logins with one client and one set of scopes lacked the groups claim. Because of `ottla.sso.groups.sources`, these people count as being in no group, so the denials of groups may miss them.",
		"Let a member of a group log in at that node with the same client and scopes. If the login shows no groups, let the provider send them.")
	MirrorBlocked = Define(OfNode, "mirror_blocked",
		"Partitions of a mirror are not copied.",
		mirrorRemedy)
	MirrorBehind = Define(OfNode, "mirror_behind",
		"A mirror is behind its source.",
		mirrorRemedy)
	MirrorPaused = Define(OfNode, "mirror_paused",
		"A mirror is paused.",
		mirrorRemedy)
	MirrorTopicsStopped = Define(OfNode, "mirror_topics_stopped",
		"Mirrored topics are neither copied nor writable.",
		mirrorRemedy)
	MirrorPromotionIncomplete = Define(OfNode, "mirror_promotion_incomplete",
		"The promotion of a mirror has left topics out.",
		mirrorRemedy)
	MirrorSyncFailing = Define(OfNode, "mirror_sync_failing",
		"A mirror does not follow all topics, groups or ACLs.",
		mirrorRemedy)
	MirrorSourceWritten = Define(OfNode, "mirror_source_written",
		"The source contains records that are missing from the promoted topics.",
		mirrorRemedy)
	MirrorBothWritable = Define(OfNode, "mirror_both_writable",
		"The source runs again after a failover, and neither site follows the other.",
		mirrorRemedy)
	MirrorCutOld = Define(OfNode, "mirror_cut_old",
		"The newest consistent cut is older than a minute, and a consistent failover would go back that far. The check of the whole cluster fails.",
		mirrorRemedy)
)

const mirrorRemedy = "Take the next step that `ottla mirror status` names."

// The findings of tiering, backup and restores.
var (
	BucketFailing = Define(OfBucket, "bucket_failing",
		"A task in the bucket fails, or an object cannot be read.",
		"Run `ottla bucket check`.")
	BucketHierarchical = Define(OfBucket, "bucket_hierarchical",
		"The Azure account uses a hierarchical namespace, so it does not list objects in the way that restores and deletions need.",
		"Move the objects to an account without a hierarchical namespace.")
	BucketShared = Define(OfBucket, "bucket_shared",
		"Another cluster writes to the same place in the bucket.",
		"Stop the cluster that should not use it.")
	BucketRecordsLost = Define(OfBucket, "bucket_records_lost",
		"The bucket has lost records, and no broker's disk stores them any more.",
		"Put the objects back and run `ottla bucket repair`, or give the records up with `ottla topic trim`.")
	BucketNotConfigured = Define(OfBucket, "bucket_not_configured",
		"Some brokers lack `ottla.bucket.url`.",
		"Set `ottla.bucket.url` on all brokers.")
	BucketNotChecked = Define(OfBucket, "bucket_not_checked",
		"The objects in the bucket cannot be checked.",
		"Run `ottla bucket check`.")
	UploadsFailing = Define(OfBucket, "uploads_failing",
		"Uploads fail.",
		"Run `ottla bucket check`.")
	UploadsBehind = Define(OfBucket, "uploads_behind",
		"Uploads have been behind for more than 15 minutes.",
		"Run `ottla bucket check`, and see `remote.log.manager.copy.max.bytes.per.second`.")
	HistorySetAside = Define(OfBucket, "history_set_aside",
		"A partition has lost records and reused their offsets, as after an unclean election. The bucket still keeps the lost records.",
		"Restore what you need, then run `ottla bucket delete --set-aside`.")
	PointSetAside = Define(OfBucket, "point_set_aside",
		"The cluster keeps a restore point, because the point contains records that topics have since lost.",
		"Restore what you need, then run `ottla bucket delete --set-aside`.")
	PointsOverdue = Define(OfBucket, "points_overdue",
		"No restore point has been made for six intervals.",
		"Remove the cause that the finding names.")
	PointsStale = Define(OfBucket, "points_stale",
		"Some partitions could not be saved, so the restore points contain only an earlier state of them.",
		"Bring those partitions back online.")
	NewestPointBroken = Define(OfBucket, "newest_point_broken",
		"The newest restore point cannot be restored whole.",
		"Wait. The cluster uploads the records again if a replica still stores them, and reports the other records as lost.")
	OlderPointsBroken = Define(OfBucket, "older_points_broken",
		"Some older restore points cannot be restored whole.",
		"`ottla bucket verify` lists these points. They expire as usual.")
	BackupEnded = Define(OfBucket, "backup_ended",
		"Backup is off, and its last restore point stays in the bucket.",
		"Set `ottla.backup.enable=true`, or run `ottla bucket delete --points`.")
	TopicsRestoring = Define(OfBucket, "topics_restoring",
		"Topics are being restored.",
		"Wait. If the finding names an obstacle, remove it.")
	RetentionPaused = Define(OfBucket, "retention_paused",
		"`ottla.retention.paused` is set, as after a restore, so the disks fill.",
		"Delete that config when the consumers have caught up.")
)

// The findings of the active controller.
var (
	RackDown = Define(OfController, "rack_down",
		"All brokers of a rack are down, while another rack works. A rack needs two brokers for this finding.",
		"Check the power and the network of that rack before you drain its brokers.")
	BrokerDiskSlow = Define(OfController, "broker_disk_slow",
		"A broker's disk is far slower than the disks of the other brokers.",
		"Check the volume, or replace the disk.")
	BrokerDiskStalled = Define(OfController, "broker_disk_stalled",
		"A broker is fenced, because its disk does not respond.",
		"Check the volume and the kernel's log.")
	BrokerUnreachable = Define(OfController, "broker_unreachable",
		"A broker's heartbeats arrive, but it cannot exchange records with the other brokers.",
		"Check the broker's network in both directions, and the MTU.")
	BrokerFlapping = Define(OfController, "broker_flapping",
		"A broker loses its session again and again.",
		"Check its CPU limit, swapping, and its connection to the active controller.")
	BrokerMetadataStale = Define(OfController, "broker_metadata_stale",
		"A broker does not apply the metadata.",
		"Check its disks and its connection to the active controller.")
	BrokerSick = Define(OfController, "broker_sick",
		"A broker is sick for a cause that only a later release knows.",
		"Read the log of the active controller.")
	BalanceDrainAdvised = Define(OfController, "balance_drain_advised",
		"Balancing has a plan to replace a broker that is gone.",
		"Run `ottla broker drain`, or set `ottla.balance.mode=heal`.")
	BalanceDrainBlocked = Define(OfController, "balance_drain_blocked",
		"Balancing cannot replace a broker that is gone.",
		"Start the missing brokers, or add one.")
	BalanceMovesAdvised = Define(OfController, "balance_moves_advised",
		"Balancing has a plan to even out the replicas.",
		"Run `ottla cluster balance --bytes`, or set `ottla.balance.mode=full`.")
	BalanceLeadersAdvised = Define(OfController, "balance_leaders_advised",
		"Balancing has a plan to even out the leaders.",
		"Set `ottla.balance.mode=full`.")
	BalanceLoadUnknown = Define(OfController, "balance_load_unknown",
		"Balancing moves nothing, because a broker reports no load.",
		"Check the broker's connection to the active controller, or restart the broker.")
	BalanceUnsupported = Define(OfController, "balance_unsupported",
		"Balancing moves nothing, because some brokers run Apache Kafka.",
		"Run Ottla on those brokers, or set `ottla.balance.mode=advise`.")
)

// The findings of 'ottla migrate check'.
var (
	MigrationNeedsKRaft = Define(OfMigration, "migration_needs_kraft",
		"The cluster shows no KRaft quorum, or has not finished its move from ZooKeeper.",
		"Move the cluster to KRaft with Kafka 3.9.")
	MigrationKafkaTooOld = Define(OfMigration, "migration_kafka_too_old",
		"A broker runs a Kafka older than 3.9.",
		"Upgrade it first.")
	MigrationOldClients = Define(OfMigration, "migration_old_clients",
		"Kafka 3.9 serves clients older than 2.1. Ottla does not.",
		"Check that Kafka's metric `DeprecatedRequestsPerSec` is 0.")
	MigrationUntested = Define(OfMigration, "migration_untested",
		"The release of Kafka, or its `metadata.version`, is outside the tested range.",
		"Raise an old `metadata.version`. Try a newer Kafka on a test cluster first.")
	MigrationFeatureLevel = Define(OfMigration, "migration_feature_level",
		"A feature is at a level with which Ottla cannot join.",
		"Change the level with `kafka-features`.")
	MigrationBrokerDown = Define(OfMigration, "migration_broker_down",
		"A broker of Kafka is registered and does not run.",
		"Start it, or unregister it.")
	MigrationConfigNotChecked = Define(OfMigration, "migration_config_not_checked",
		"A part of a node's configuration cannot be read from here.",
		"Run `ottla serve --check` on that node.")
	MigrationConfigRefused = Define(OfMigration, "migration_config_refused",
		"Ottla refuses a config of a broker or a topic.",
		"Change or delete the config.")
	MigrationConfigUnused = Define(OfMigration, "migration_config_unused",
		"A config has no effect in Ottla.",
		"Check that you do not rely on it.")
	MigrationLoginUnsupported = Define(OfMigration, "migration_login_unsupported",
		"A listener has a SASL mechanism that Ottla lacks.",
		"Move its users to another mechanism.")
	MigrationTieredTopics = Define(OfMigration, "migration_tiered_topics",
		"Topics use tiered storage. Ottla and Kafka cannot read each other's uploads.",
		"Copy the records to topics without tiered storage.")
	MigrationExtensionUsed = Define(OfMigration, "migration_extension_used",
		"The cluster uses a setting that Apache Kafka lacks.",
		"Stop using the feature, and delete its setting. The finding lists the steps.")
	MigrationBackupEnds = Define(OfMigration, "migration_backup_ends",
		"Apache Kafka does not use Ottla's bucket.",
		"Restart the brokers without `ottla.bucket.url`.")
	MigrationRegistryEnds = Define(OfMigration, "migration_registry_ends",
		"Apache Kafka has no schema registry.",
		"Run another registry on the topic `_schemas`, and point the clients to it.")
	MigrationNeedsNewerKafka = Define(OfMigration, "migration_needs_newer_kafka",
		"The cluster uses features or configs that Kafka supports only from release 4.4.",
		"Start Kafka 4.4 or later.")
)
