package client

// WarningCode is the kind of a Warning. Scripts rely on it, so a released code keeps its name and meaning.
type WarningCode string

// The codes. Each has a row in WarningCodes.
const (
	RecordsDeleted        WarningCode = "records_deleted"
	RecordsCompacted      WarningCode = "records_compacted"
	RecordsLost           WarningCode = "records_lost"
	RecordsSkipped        WarningCode = "records_skipped"
	RecordsRepeated       WarningCode = "records_repeated"
	RecordsExposed        WarningCode = "records_exposed"
	AbortedRecordsExposed WarningCode = "aborted_records_exposed"
	ValuesReverted        WarningCode = "values_reverted"
	OffsetsDeleted        WarningCode = "offsets_deleted"
	OffsetsOutdated       WarningCode = "offsets_outdated"
	KeysRepartitioned     WarningCode = "keys_repartitioned"
	DurabilityLowered     WarningCode = "durability_lowered"
	TransactionAborted    WarningCode = "transaction_aborted"
	PendingDeleted        WarningCode = "pending_records_deleted"
	PendingBlocked        WarningCode = "pending_records_blocked"
	PendingRedirected     WarningCode = "pending_records_redirected"
	DeadLettersSkipped    WarningCode = "dead_letters_skipped"
	DeadLettersDisabled   WarningCode = "dead_letters_disabled"
	DeadLettersBlocked    WarningCode = "dead_letters_blocked"
	TopicRuleBroken       WarningCode = "topic_rule_broken"
	SchemaDeleted         WarningCode = "schema_deleted"
	BackupDeleted         WarningCode = "backup_deleted"
	DiskFilled            WarningCode = "disk_filled"
	ACLMatchesNobody      WarningCode = "acl_matches_nobody"
	QuotaMatchesNobody    WarningCode = "quota_matches_nobody"
	OrderIgnored          WarningCode = "order_ignored"
)

// WarningCodes explains each code. The table in docs/warnings.md is generated from it.
var WarningCodes = []struct {
	Code    WarningCode
	Meaning string
}{
	{RecordsDeleted, "Records of the topic are deleted, at once or by its retention."},
	{RecordsCompacted, "Compaction will keep only the last record of each key."},
	{RecordsLost, "The topic continues from a replica, mirror or backup that may lack acknowledged records."},
	{RecordsSkipped, "The group will skip records that it has not read yet."},
	{RecordsRepeated, "Consumers may read records a second time."},
	{RecordsExposed, "A principal can read records that the ACLs have kept from it so far."},
	{AbortedRecordsExposed, "Consumers that have read only committed records so far may now read the records of open or aborted transactions."},
	{ValuesReverted, "A key of the compacted topic may return to an older value, even if the key was deleted."},
	{OffsetsDeleted, "Groups lose their committed offsets. They repeat or skip records, as their `auto.offset.reset` says."},
	{OffsetsOutdated, "Groups continue from offsets that may not be their latest, so they may repeat or skip records."},
	{KeysRepartitioned, "New records of a key may go to another partition than the key's earlier records, so consumers may read them out of order."},
	{DurabilityLowered, "After this change, a failure can lose records that are safe today."},
	{TransactionAborted, "Consumers with `read_committed` will never read the records of an open transaction."},
	{PendingDeleted, "Pending records of the delay topic will never be delivered."},
	{PendingBlocked, "Pending records of the delay topic are not delivered until you give the topic a target again."},
	{PendingRedirected, "Pending records of the delay topic go to another topic than they were written for."},
	{DeadLettersSkipped, "Dead letters count as redriven, although they are not copied."},
	{DeadLettersDisabled, "Records that fail in the share group are dropped without a dead letter."},
	{DeadLettersBlocked, "The dead-letter topic accepts no dead letters, so the share group stops at a record that fails."},
	{TopicRuleBroken, "The topic will break a [rule for its roles](topic-roles.md). The message says what happens to its records."},
	{SchemaDeleted, "Records that were written with the schema can no longer be decoded."},
	{BackupDeleted, "Restore points, or records that were set aside in the bucket, are deleted."},
	{ACLMatchesNobody, "The ACL names a principal or an address that no login can have, so it allows and denies nothing."},
	{QuotaMatchesNobody, "The quota names a principal such as `User:shop`, a group or a pattern. A quota takes one plain name, so it does not limit those clients."},
	{OrderIgnored, "The group gets `ottla.share.order=key`, but is not a share group, so the config has no effect."},
	{DiskFilled, "The moves may fill a disk, whose broker then refuses records. Either the disk would exceed `ottla.balance.disk.max.percent`, or the command could not read its free space."},
}
