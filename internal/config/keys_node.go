package config

// nodeKeys: Node.
var nodeKeys = []Key{
	key("node.id", Int, "1",
		"Number of this node, unique in the cluster for its whole life and never reused. Kafka requires a "+
			"value; Ottla's default is 1.",
		kafka("REQUIRED"), atLeast(0), used),
	key("broker.id", Int, "-1",
		"Older name of node.id. If the same source sets both, they must be equal.",
		used),
	key("process.roles", List, "broker,controller",
		"What the node does: broker serves clients and stores partitions, controller takes part in the "+
			"metadata quorum. By default a node does both.",
		kafka("REQUIRED"), someOf("broker", "controller"), used),
	key("broker.rack", String, null,
		"Name of the failure zone of the node. Replicas of a partition are distributed over racks, and "+
			"consumers that send their rack can read from a replica in it.",
		used),
	key("log.dir", List, "./ottla-data",
		"Folder for partitions, used when log.dirs is not set. Relative paths are relative to the folder in which the "+
			"node was started.",
		kafka("/tmp/kafka-logs"), nonEmptyList, used),
	key("log.dirs", List, null,
		"Folders, comma separated, over which the node distributes its partitions. Overrides log.dir.",
		nonEmptyList, used),
	key("metadata.log.dir", String, null,
		"Folder that stores the metadata log. Not set: the first of log.dirs.",
		used),
	key("server.max.startup.time.ms", Long, "9223372036854775807",
		"Maximum duration of a start in milliseconds. Then the process exits.",
		atLeast(0), internal),
	key("initial.broker.registration.timeout.ms", Int, "60000",
		"How long, in milliseconds, a starting broker repeats a refused registration before it exits.",
		used),
	key("controlled.shutdown.enable", Boolean, "true",
		"Whether a broker hands over its leaderships before it stops.",
		used),
	key("delete.topic.enable", Boolean, "true",
		"Whether topics can be deleted. When false, DeleteTopics is answered with TOPIC_DELETION_DISABLED.",
		used),
	key("auto.create.topics.enable", Boolean, "true",
		"Whether a topic is created when a client requests the metadata of a name that does not exist.",
		used),
	key("num.partitions", Int, "1",
		"Number of partitions of a topic whose creator does not set it, by request or "+
			"automatically.",
		atLeast(1), used),
	key("default.replication.factor", Int, "1",
		"Number of replicas of a topic whose creator does not set it. If this key is not set either, the topic gets "+
			"[three, or one on each broker](replication.md#keep-every-acknowledged-record).",
		used),
	key("create.topic.policy.class.name", Class, null,
		"Java class that may veto the creation of topics. Ottla cannot run Java classes and refuses to start with "+
			"a policy that it would not enforce. Use [topic policies](policies.md) instead."),
	key("alter.config.policy.class.name", Class, null,
		"Java class that may veto alterations of configs. Ottla cannot run Java classes and refuses to start with "+
			"a policy that it would not enforce. Use [topic policies](policies.md) instead."),
	key("config.providers", List, "",
		"Names of plugins that resolve ${name:path:key} references inside config values. Ottla has Kafka's "+
			"EnvVarConfigProvider, FileConfigProvider and DirectoryConfigProvider, for values set at the start.",
		anyList, clusterWide, used),
	key("background.threads", Int, "10",
		"Number of threads for periodic tasks such as deleting files. Ottla does not use it.",
		atLeast(1), clusterWide),
	key("num.io.threads", Int, "8",
		"Number of threads that handle requests. Ottla handles each connection on its own goroutine and needs "+
			"no pool.",
		atLeast(1), clusterWide),
	key("num.network.threads", Int, "3",
		"Number of threads per listener that read and write sockets. Ottla needs none.",
		atLeast(1), clusterWide),
	key("unstable.api.versions.enable", Boolean, "false",
		"Whether versions of the protocol that are under development are supported. For development only.",
		internal, used),
	key("unstable.feature.versions.enable", Boolean, "false",
		"Whether feature levels that are under development can be selected. For development only.",
		internal),
}
