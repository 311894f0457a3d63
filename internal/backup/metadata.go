package backup

import (
	"strings"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
)

// backedUp tells whether points have a topic.
func backedUp(img *metadata.Image, topic string) bool {
	return !config.Internal(topic).NoBackup && !controller.Restoring(img, topic)
}

// encodeMetadata returns the metadata of a point: all that does not concern particular nodes.
func encodeMetadata(img *metadata.Image) (encoded []byte) {
	for m := range img.Records() {
		keep := true
		switch m := m.(type) {
		case *metadata.BeginTransactionRecord:
			return encoded // the rest is not in effect
		case *metadata.RegisterBrokerRecord, *metadata.RegisterControllerRecord, *metadata.PartitionRecord, *metadata.ZkMigrationStateRecord:
			keep = false
		case *metadata.TopicRecord:
			keep = backedUp(img, m.Name)
		case *metadata.ConfigRecord:
			keep = keepsConfig(img, m)
		}
		if keep {
			encoded = point.AppendMetadata(encoded, m)
		}
	}
	return encoded
}

func keepsConfig(img *metadata.Image, m *metadata.ConfigRecord) bool {
	if m.ResourceType == metadata.ResourceTopic {
		return backedUp(img, m.ResourceName) && !strings.HasSuffix(m.Name, ".replication.throttled.replicas")
	}
	return m.ResourceType != metadata.ResourceBroker || m.ResourceName == ""
}
