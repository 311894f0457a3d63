package config

// The configs that a restore sets.
const (
	// RetentionPaused is set for all brokers of a restored cluster.
	RetentionPaused = "ottla.retention.paused"
	// RestoreFrom and RestoreProblem are set on a topic until it is restored.
	RestoreFrom    = "ottla.restore.from"
	RestoreProblem = "ottla.restore.problem"
)

// TopicInForce is Topic as replicas apply it: without what a restore suspends.
func (b *Broker) TopicInForce(overrides map[string]string) (Topic, error) {
	t, err := b.Topic(overrides)
	if t.Restoring {
		t.Delete, t.Compact = false, false
		t.Remote.CopyDisable, t.Remote.LocalRetentionBytes = false, 0
	}
	if b.RetentionPaused || t.Restoring {
		t.RetentionMs, t.RetentionBytes = -1, -1
	}
	return t, err
}
