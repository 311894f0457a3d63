package config

// The configs that a restore sets.
const (
	// RetentionPaused is set for all brokers of a restored cluster.
	RetentionPaused = "ottla.retention.paused"
	// RestoreFrom and RestoreProblem are set on a topic until it is restored.
	RestoreFrom    = "ottla.restore.from"
	RestoreProblem = "ottla.restore.problem"
)
