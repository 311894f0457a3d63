package health

// This file is the table of codes: name, meaning and remedy. Alerts and scripts rely on the names,
// so none is ever changed. `make golden` writes docs/findings.md from it.

// The findings of the check itself.
var (
	CheckFailed = Define(OfCluster, "check_failed",
		"The state of the cluster could not be read, or the node that was asked is not ready.",
		"Remove the cause that the message names. `ottla doctor` checks the connection.")
	NodeNotAnswering = Define(OfCluster, "node_not_answering",
		"A node runs, but did not answer the request for its findings.",
		"Check its log, its limits of connections and the network, or restart it.")
	Uncoded = Define(OfCluster, "uncoded",
		"A node of release 0.4.0 or earlier reports a finding. Those releases send no codes.",
		"Follow the remedy in the message.")
	FirstStart = Define(OfCluster, "first_start",
		"The node is empty and has found no cluster yet.",
		"Start the other controllers.")
	VotersBehind = Define(OfCluster, "voters_behind",
		"Voters are down, or lack committed metadata.",
		"Start them, and wait until they have caught up.")
	VotersMissing = Define(OfCluster, "voters_missing",
		"There are fewer than three voters, although more controllers are configured.",
		"Start the others, or add them with `ottla quorum add`.")
	FewVoters = Define(OfCluster, "few_voters",
		"The quorum has one or two voters, so it needs each of them.",
		"Run three controllers.")
	NoLeader = Define(OfCluster, "no_leader",
		"Partitions have no leader.",
		"Start their brokers. If the data is lost, see `ottla cluster elect --unclean`.")
	ReplicasOutOfSync = Define(OfCluster, "replicas_out_of_sync",
		"Partitions have too few replicas in sync.",
		"Start the brokers that are named, and wait until they have caught up.")
	ReplicasMoving = Define(OfCluster, "replicas_moving",
		"Partitions are being moved, and their new replicas are not in sync yet.",
		"Wait. `ottla cluster reassign` shows the progress.")
	SingleReplica = Define(OfCluster, "single_replica",
		"Partitions have one replica, which is lost with its disk.",
		"Add replicas with `ottla topic alter`.")
	NoSpareReplica = Define(OfCluster, "no_spare_replica",
		"Partitions need all their replicas for `min.insync.replicas`, so writes fail during a stop.",
		"Add replicas, or lower `min.insync.replicas`.")
	FewInternalReplicas = Define(OfCluster, "few_internal_replicas",
		"Internal topics have fewer than three replicas.",
		"Add replicas with `ottla topic alter`.")
	DrainPossible = Define(OfCluster, "drain_possible",
		"A broker is down, and others could take its replicas.",
		"If it will not return, run `ottla broker drain`.")
	DrainCordoned = Define(OfCluster, "drain_cordoned",
		"A broker is down, and those that could take its replicas are cordoned.",
		"If it will not return, run `ottla broker add` for them, then `ottla broker drain`.")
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
		"Start the other replicas. If none has the records, move the consumers past them, or use `ottla topic trim`.")
	PartitionsEmptied = Define(OfNode, "partitions_emptied",
		"Folders of partitions were missing after a crash, so the partitions began empty.",
		"Stop the node, and put the folders back.")
	JournalKept = Define(OfNode, "journal_kept",
		"A journal has records that the partitions may lack.",
		"Print it with `ottla storage dump`, produce what is missing, and move the file away.")
	AcceptFailing = Define(OfNode, "accept_failing",
		"A listener cannot accept connections.",
		"Raise the limit of open files, or lower `max.connections`.")
	OutOfConnections = Define(OfNode, "out_of_connections",
		"A listener is at its limit of connections, so new ones wait.",
		"Stop the client that leaks connections, or raise the limit.")
	AddressRefused = Define(OfNode, "address_refused",
		"An address is refused, because it is at its own limit of connections.",
		"Stop the client there that leaks connections, or raise the limit.")
	ConnectionLimitIgnored = Define(OfNode, "connection_limit_ignored",
		"A limit of connections is not in force.",
		"Correct it with `ottla config broker`.")
	PartitionMemoryLow = Define(OfNode, "partition_memory_low",
		"The partitions need more than their share of `ottla.memory.max`.",
		"Raise it, delete topics, or move replicas to other brokers.")
	MetadataBehind = Define(OfNode, "metadata_behind",
		"The broker is behind the metadata of the cluster.",
		"Check its disks and its connection to the active controller.")
	ControllerUnreachable = Define(OfNode, "controller_unreachable",
		"The broker may lack the newest configs, so nothing expires there.",
		"Start a majority of the controllers, or restore the connection to them.")
	PauseFillsDisk = Define(OfNode, "pause_fills_disk",
		"Deletion pauses, and the disk is more than 80 % full.",
		"End the pause that the finding names, or enlarge the disk.")
	CompactionFailed = Define(OfNode, "compaction_failed",
		"Partitions cannot be compacted, so they grow and keep deleted values.",
		"Stop the node, repair what `ottla storage verify` names, and start it again. If `log.cleaner.enable` is off, turn it on.")
	ClocksDisagree = Define(OfNode, "clocks_disagree",
		"No majority of the clocks agrees, so nothing expires.",
		"Correct the wrong clocks.")
	ClockGap = Define(OfNode, "clock_gap",
		"The node was stopped for long, or its clock is wrong. For an hour, that time does not count for expiry.",
		"Correct the clock. If it is right, wait or set `ottla.clock.confirm`.")
	ClockJumped = Define(OfNode, "clock_jumped",
		"The clock has jumped. The jump does not count for expiry.",
		"Correct the clock. If it is right, set `ottla.clock.confirm`.")
	ClockSkewed = Define(OfNode, "clock_skewed",
		"A clock is far from those of the other nodes, so expiry pauses on that node.",
		"Correct the clock.")
	ClockNotCompared = Define(OfNode, "clock_not_compared",
		"The node reaches no other to compare clocks, so nothing expires there.",
		"Restore its connections to the other nodes.")
	ConfigIgnored = Define(OfNode, "config_ignored",
		"A config of the node is invalid or unknown.",
		"Correct it or delete it.")
	ConfigPausesDeletion = Define(OfNode, "config_pauses_deletion",
		"A config of the node is not in force, and the deletion that it governs pauses.",
		"Set the value that was meant. The finding has the steps.")
	TopicConfigInvalid = Define(OfNode, "topic_config_invalid",
		"A topic has a stored config that is not valid.",
		"Correct it with `ottla topic config`.")
	TopicConfigMissing = Define(OfNode, "topic_config_missing",
		"An internal topic lacks a config, so its retention pauses.",
		"Set it with `ottla topic config`.")
	TopicRuleBroken = Define(OfNode, "topic_rule_broken",
		"The roles and policies of a topic do not go together, or a delay topic does not fit its target.",
		"Follow the message. [Roles of topics](topic-roles.md) has the rules.")
	ApplyIncomplete = Define(OfNode, "apply_incomplete",
		"A part of the file of `--apply` is not in effect.",
		"Correct the file. `ottla apply -f FILE` shows what is left to do.")
	ApplyPausesDeletion = Define(OfNode, "apply_pauses_deletion",
		"Retention and compaction pause for topics whose entry in the file of `--apply` is not in effect.",
		"Correct the entry.")
	KeytabRefused = Define(OfNode, "keytab_refused",
		"Logins by Kerberos fail with the node's keytab.",
		"Install the current keytab.")
	KeytabUnconfirmed = Define(OfNode, "keytab_unconfirmed",
		"A client has sent a ticket that the node's keytab does not decrypt, and the node cannot ask the KDC which of them is wrong.",
		"Try a login after `kinit`. If it fails, install the current keytab.")
	SecretsNotEncrypted = Define(OfNode, "secrets_not_encrypted",
		"Altered secrets are stored as text in the metadata log.",
		"Set `ottla.config.encryption.keys` on all nodes, then change the secrets.")
	SecretsUnreadable = Define(OfNode, "secrets_unreadable",
		"Altered secrets cannot be decrypted, so they are not in force.",
		"Give all nodes the same `ottla.config.encryption.keys`, and alter the configs again.")
	DeadLettersFailing = Define(OfNode, "dead_letters_failing",
		"Dead letters cannot be written, so their share groups will stop.",
		"Repair the dead-letter topic, or give the group another one.")
	UncleanElection = Define(OfNode, "unclean_election",
		"Within the last hour, the broker began to lead partitions that may have lost records. New records get their offsets.",
		"Check the consumers that keep their position outside a group. See [groups after a loss](replication.md#groups-after-a-loss-of-records).")
	GroupsRewound = Define(OfNode, "groups_rewound",
		"Within the last hour, groups were set back to the end of a partition that had lost records.",
		"Check the consumers that ran meanwhile. See [groups after a loss](replication.md#groups-after-a-loss-of-records).")
	GroupsNotRewound = Define(OfNode, "groups_not_rewound",
		"Within the last hour, a leader that may lack records took new ones before all coordinators of groups had answered.",
		"Use `ottla group reset-offsets` for the groups that had passed the ends in the broker's log.")
	TransactionsHanging = Define(OfNode, "transactions_hanging",
		"A [hanging transaction](transactions.md#hanging-transactions) blocks consumers with `read_committed`, and its leader does not end it.",
		"List it with `ottla txn hanging`, and end it with `ottla txn abort`.")
	TransactionsAborted = Define(OfNode, "transactions_aborted",
		"Within the last hour, the leader of an unclean election aborted transactions that may have lost records, or whose end it could not learn.",
		"Start their producers again, and check whether records are missing. See [transactions after a loss](replication.md#transactions-after-a-loss-of-records).")
	TransactionsUndecided = Define(OfNode, "transactions_undecided",
		"The leader of an unclean election has not reached all transaction coordinators in 30 seconds. It refuses transactional writes, and no follower joins its ISR.",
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
		"Delay topics have invalid records, which are kept and not delivered.",
		"Send them again with valid headers.")
	DelayUnsupported = Define(OfNode, "delay_unsupported",
		"Delay topics are led by Apache Kafka, or by a release without delays.",
		"Upgrade those brokers. The records wait.")
	RunAsUnknown = Define(OfNode, "run_as_unknown",
		"Delay topics or dead letters were set up by an earlier release or by Apache Kafka. They are written with the broker's rights.",
		"Check their targets, and name a user in `ottla.run.as` of each topic and group.")
	RunAsDenied = Define(OfNode, "run_as_denied",
		"The user of a delay topic or of a group's dead letters may not write to the target. The records wait.",
		"Allow it, or name another user in `ottla.run.as`.")
	ACLMatchesNobody = Define(OfNode, "acl_matches_nobody",
		"No login can have the principal or the address of some ACLs, so they allow and deny nothing.",
		"Correct or delete them. ACLs for groups need `ottla.oauthbearer.groups.claim.name`.")
	ACLGroupsDiffer = Define(OfNode, "acl_groups_differ",
		"There are ACLs for groups, and a node runs a release without them, or reads another claim or none.",
		"Give all nodes the same release and `ottla.oauthbearer.groups.claim.name`.")
	ACLMissesPerson = Define(OfNode, "acl_misses_person",
		"There are ACLs for `User:sso/NAME`, but a broker has no single sign-on, or names people in another way. A denial does not hold there.",
		"Give all brokers the same keys `ottla.sso.*`, also on a standby.")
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
		"The source has records that promoted topics lack.",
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
		"The Azure account has a hierarchical namespace, so its listings differ from those that restores and deletions rely on.",
		"Move the objects to an account without one.")
	BucketShared = Define(OfBucket, "bucket_shared",
		"Another cluster writes to the same place in the bucket.",
		"Stop the cluster that should not use it.")
	BucketRecordsLost = Define(OfBucket, "bucket_records_lost",
		"The bucket has lost records that no replica has.",
		"Put the objects back and run `ottla bucket repair`, or give the records up with `ottla topic trim`.")
	BucketNotConfigured = Define(OfBucket, "bucket_not_configured",
		"Some brokers lack `ottla.bucket.url`.",
		"Set it on all brokers.")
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
		"The bucket keeps other records for the same offsets of a partition.",
		"Restore what you need, then run `ottla bucket delete --set-aside`.")
	PointSetAside = Define(OfBucket, "point_set_aside",
		"A restore point is kept, because it has records that topics have lost.",
		"Restore what you need, then run `ottla bucket delete --set-aside`.")
	PointsOverdue = Define(OfBucket, "points_overdue",
		"No restore point has been made for six intervals.",
		"Remove the cause that the finding names.")
	PointsStale = Define(OfBucket, "points_stale",
		"The restore points have only an earlier state of some partitions.",
		"Bring those partitions back online.")
	NewestPointBroken = Define(OfBucket, "newest_point_broken",
		"The newest restore point cannot be restored whole.",
		"Wait: the cluster uploads again what a replica has, and names the rest.")
	OlderPointsBroken = Define(OfBucket, "older_points_broken",
		"Some older restore points cannot be restored whole.",
		"`ottla bucket verify` names them. They expire as usual.")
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
	BrokerDiskSlow = Define(OfController, "broker_disk_slow",
		"The disk of a broker is far slower than those of the others.",
		"Check the volume, or replace the disk.")
	BrokerDiskStalled = Define(OfController, "broker_disk_stalled",
		"A broker is fenced, because its disk does not respond.",
		"Check the volume and the kernel's log.")
	BrokerUnreachable = Define(OfController, "broker_unreachable",
		"Records do not pass between a broker and the others, although its heartbeats do.",
		"Check its network in both directions, and the MTU.")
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
		"Check its connection to the active controller, or restart it.")
	BalanceUnsupported = Define(OfController, "balance_unsupported",
		"Balancing moves nothing, because brokers run Apache Kafka or a release without it.",
		"Upgrade them, or set `ottla.balance.mode=advise`.")
)

// The findings of 'ottla migrate check'.
var (
	MigrationNeedsKRaft = Define(OfMigration, "migration_needs_kraft",
		"The cluster shows no KRaft quorum, or has not finished its move from ZooKeeper.",
		"Move it to KRaft with Kafka 3.9.")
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
		"Change it with `kafka-features`.")
	MigrationBrokerDown = Define(OfMigration, "migration_broker_down",
		"A broker of Kafka is registered and does not run.",
		"Start it, or unregister it.")
	MigrationConfigNotChecked = Define(OfMigration, "migration_config_not_checked",
		"A part of a node's configuration cannot be read from here.",
		"Run `ottla serve --check` on that node.")
	MigrationConfigRefused = Define(OfMigration, "migration_config_refused",
		"Ottla refuses a config of a broker or a topic.",
		"Change it or delete it.")
	MigrationConfigUnused = Define(OfMigration, "migration_config_unused",
		"A config has no effect in Ottla.",
		"Check that you do not rely on it.")
	MigrationLoginUnsupported = Define(OfMigration, "migration_login_unsupported",
		"A listener has a SASL mechanism that Ottla lacks.",
		"Move its users to another mechanism.")
	MigrationTieredTopics = Define(OfMigration, "migration_tiered_topics",
		"Topics use tiered storage. Neither program reads what the other has uploaded.",
		"Copy them to topics without it.")
	MigrationExtensionUsed = Define(OfMigration, "migration_extension_used",
		"A setting is in use that Apache Kafka lacks.",
		"Stop using it, and delete it. The finding has the steps.")
	MigrationBackupEnds = Define(OfMigration, "migration_backup_ends",
		"Apache Kafka does not use Ottla's bucket.",
		"Restart the brokers without `ottla.bucket.url`.")
	MigrationRegistryEnds = Define(OfMigration, "migration_registry_ends",
		"Apache Kafka has no schema registry.",
		"Give the clients another one on the topic `_schemas`.")
	MigrationNeedsNewerKafka = Define(OfMigration, "migration_needs_newer_kafka",
		"The cluster uses features or configs that Kafka has only from 4.4.",
		"Start Kafka 4.4 or later.")
)
