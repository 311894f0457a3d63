package config

// The configs that a restore sets.
const (
	// RetentionPaused is set for all brokers of a restored cluster.
	RetentionPaused = "ottla.retention.paused"
	// RestoreFrom and RestoreProblem are set on a topic until it is restored.
	RestoreFrom    = "ottla.restore.from"
	RestoreProblem = "ottla.restore.problem"
)

// FormerTopics is set on a topic by its restore or its promotion. Package former has its form.
const FormerTopics = "ottla.former.topics"
