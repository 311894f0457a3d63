package target

// TieredOnFolder returns the options of a single node whose remote storage is a temporary folder.
// Kafka uses the LocalTieredStorage of its own tests.
func TieredOnFolder(t Scope, kind Kind, set ...string) Options {
	if kind == Ottla {
		return Options{Kind: kind, Set: append([]string{"ottla.bucket.url=file://" + t.TempDir()}, set...)}
	}
	return Options{Kind: kind, Jars: []string{Installed(t, "kafka-tiered", "kafka-storage-4.4.0-test-fixtures.jar")}, Set: append([]string{
		"remote.log.storage.system.enable=true", "rsm.config.dir=" + t.TempDir(),
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.metadata.manager.listener.name=PLAINTEXT", "rlmm.config.remote.log.metadata.topic.num.partitions=1",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1", "rlmm.config.remote.log.metadata.topic.min.isr=1",
	}, set...)}
}
