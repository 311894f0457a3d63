package config

// quorumKeys: Metadata quorum.
var quorumKeys = []Key{
	key("controller.listener.names", List, null,
		"Names of the listeners that belong to the controller. Kafka requires a value; in Ottla a listener "+
			"called CONTROLLER is the controller's unless this says otherwise.",
		kafka("REQUIRED"), nonEmptyList, used),
	key("controller.quorum.voters", List, "",
		"The controllers as id@host:port entries, comma separated. At the first start they become the voters. "+
			"Without this key and controller.quorum.bootstrap.servers the node is the only voter.",
		voterList, used),
	key("controller.quorum.bootstrap.servers", List, "",
		"Addresses host:port of controllers, used if controller.quorum.voters is not set. At the first start "+
			"they become the voters.",
		serverList, used),
	key(BootstrapPeers, List, "",
		"Addresses host:port of the HTTP listeners of the brokers, for a cluster with one voter. A name stands for all its "+
			"addresses. If that voter has no metadata, it founds a cluster only when they all say that they are empty.",
		serverList, used),
	key("controller.quorum.auto.join.enable", Boolean, "false",
		"Whether a controller that is no voter adds itself when it starts. It replaces a voter with its node id. "+
			"If the key is not set, a controller does so if it is among the configured controllers, or if its node id is a voter.",
		used),
	key("controller.quorum.election.timeout.ms", Int, "1000",
		"A voter that hears no leader for between half and all of this time, in milliseconds, starts an election. "+
			"A leader that hears no majority for as long steps down.",
		atLeast(0), used),
	key("controller.quorum.election.backoff.max.ms", Int, "1000",
		"The longest time in milliseconds that a successor waits after a leader has resigned. In Ottla none "+
			"waits: the leader hands over to one voter.",
		atLeast(0)),
	key("controller.quorum.fetch.timeout.ms", Int, "2000",
		"An observer whose fetch of the metadata log is not answered within this many milliseconds asks "+
			"another controller. Ottla uses at most three quarters of broker.session.timeout.ms.",
		atLeast(0), used),
	key("controller.quorum.request.timeout.ms", Int, "2000",
		"How long, in milliseconds, a node waits for the response to a request of the quorum.",
		atLeast(0), used),
	key("controller.quorum.retry.backoff.ms", Int, "20",
		"How long, in milliseconds, a node waits before it repeats a failed request of the quorum. The pause "+
			"then grows to half a second.",
		atLeast(0), used),
	key("controller.quorum.append.linger.ms", Int, "25",
		"The longest time in milliseconds that the leader collects metadata records before it writes them. "+
			"Ottla does not wait: it writes the collected records as soon as the disk is free.",
		atLeast(0)),
	key("controller.quorum.fetch.max.bytes", Int, "1048576",
		"The bytes that an observer asks for in one fetch of the metadata log. Ottla sends at most 1 MiB. The "+
			"first batch is always sent completely.",
		atLeast(1), used),
	key("controller.quorum.fetch.snapshot.max.bytes", Int, "1048576",
		"The bytes of a metadata snapshot that a node asks for in one request. Ottla sends at most 1 MiB.",
		atLeast(1), used),
	key("controller.performance.sample.period.ms", Long, "60000",
		"Milliseconds between two log lines on how long the controller's work took.",
		atLeast(100), internal),
	key("controller.performance.always.log.threshold.ms", Long, "2000",
		"Work of the controller that took longer than this many milliseconds is logged each time.",
		atLeast(0), internal),
	key("controller.socket.timeout.ms", Int, "30000",
		"How long, in milliseconds, a broker waits for the response of a controller."),
	key("broker.session.timeout.ms", Int, "2000",
		"A broker whose heartbeats are missing for this many milliseconds is fenced and loses all its leaderships. "+
			"Ottla's default is 2 s for a fast failover. Unless it is set, a broker that runs Apache Kafka gets 9 s.",
		kafka("9000"), used),
	key("broker.heartbeat.interval.ms", Int, "500",
		"Milliseconds between two heartbeats of a broker to the controller; at most half of "+
			"broker.session.timeout.ms.",
		kafka("2000"), used),
	key("metadata.log.segment.bytes", Int, "1073741824",
		"Size in bytes at which a segment of the metadata log is closed.",
		atLeast(8388608), used),
	key("metadata.log.segment.ms", Long, "604800000",
		"Age in milliseconds at which a segment of the metadata log is closed.",
		used),
	key("metadata.log.max.record.bytes.between.snapshots", Long, "20971520",
		"Bytes of new metadata records after which a snapshot is written.",
		atLeast(1), used),
	key("metadata.log.max.snapshot.interval.ms", Long, "3600000",
		"Milliseconds after which a snapshot is written if anything changed; 0: not by time.",
		atLeast(0), used),
	key("metadata.max.retention.bytes", Long, "104857600",
		"Bytes that the metadata log and its snapshots may take before the oldest are deleted. Records that no "+
			"snapshot covers are kept.",
		used),
	key("metadata.max.retention.ms", Long, "604800000",
		"Age in milliseconds after which segments and snapshots of the metadata log are deleted. Records that no "+
			"snapshot covers are kept.",
		used),
	key("metadata.max.idle.interval.ms", Int, "500",
		"Idle milliseconds after which the leader writes an empty metadata record, so that followers "+
			"know how current they are; 0 disables it. Ottla writes none: an idle cluster does not touch its disks.",
		atLeast(0)),
	key("internal.metadata.log.segment.bytes", Int, null,
		"Replaces metadata.log.segment.bytes without its minimum. For tests.",
		internal, used),
	key("internal.metadata.max.batch.size.in.bytes", Int, "8388608",
		"Maximum size of a batch of metadata records in bytes. For tests.",
		internal, used),
	key("internal.metadata.delete.delay.millis", Long, "60000",
		"Milliseconds between retiring a file of the metadata log and removing it. For tests.",
		internal, used),
}
