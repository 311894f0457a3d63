package health

// The findings about who holds the space of disks.
var (
	OldCopies = Define(OfNode, "old_copies",
		"A broker keeps old copies of partitions that moved away while it was down.",
		"Bring all replicas of these partitions in sync. The broker then removes the copies.")
	StrayFolders = Define(OfNode, "stray_folders",
		"A broker keeps folders that it does not serve, and that may have the last copy of records.",
		"Look at their files with `ottla storage dump`, and remove them.")
	BalanceDisksFull = Define(OfController, "balance_disks_full",
		"Balancing cannot relieve a broker whose disks are beyond `ottla.balance.disk.max.percent`.",
		"Lower the retention, enlarge the disks, or add a broker.")
	BalanceCordoned = Define(OfController, "balance_cordoned",
		"A broker runs without replicas, and balancing gives it none, because it is cordoned.",
		"Stop and remove it, or run `ottla broker add`.")
)
