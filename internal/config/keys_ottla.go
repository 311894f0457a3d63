package config

// ClockConfirm is the key by which an operator ends the doubt about a clock.
const ClockConfirm = "ottla.clock.confirm"

// ottlaKeys: Ottla.
var ottlaKeys = []Key{
	key("ottla.cluster.id", String, null,
		"Id of the cluster, 22 characters of base64url, used for new data folders; CLUSTER_ID of the "+
			"environment is the same. Not set: a new cluster generates one.",
		used),
	key("ottla.durability", String, "fsync",
		"When a record counts as written. fsync: when it is on disk, so that acknowledged records survive a "+
			"power loss. page-cache: when the operating system has it, as in Kafka. A topic can override it.",
		oneOf("fsync", "page-cache"), used),
	key("ottla.transaction.hanging", String, "end",
		"What a leader does with an open transaction that no coordinator will end. end: it writes the missing "+
			"marker. report: it only logs and counts the transaction, which blocks read_committed consumers.",
		oneOf("end", "report"), used),
	key("ottla.flush.method", String, "auto",
		"How data is flushed to the disk: fdatasync file by file, syncfs for the whole file system, "+
			"auto chooses by the number of files. syncfs is used only on ext4, XFS and Btrfs with Linux 5.17 or later. "+
			"Elsewhere every value means fdatasync, and syncfs logs a warning.",
		oneOf("auto", "fdatasync", "syncfs"), used),
	key("ottla.journal.bytes", Int, "33554432",
		"Bytes of the journal of each log dir, which makes small appends to many partitions durable with one write. "+
			"Unless this key is set, it grows under load to 512 MiB. It takes at least 64 KiB, at most a twentieth of the disk. "+
			"0: none; Kafka then finds all records even after a power loss.",
		between(0, MaxJournalBytes), used),
	key("ottla.write.buffer.bytes", Long, "134217728",
		"Bytes of memory in which small appends wait before they are written to their segments. "+
			"The journal makes them durable meanwhile. It also serves the newest records to readers. Unless this key is set, it takes at most an eighth of ottla.memory.max. 0: none.",
		atLeast(0), used),
	key("ottla.open.files.max", Int, "0",
		"Maximum number of open segment and index files. Beyond it appends wait until files are flushed and "+
			"closed, and reads get a retriable error. 0: two fifths of what the process may open (ulimit -n). "+
			"The rest is for connections, except for a reserve for the node, which under a low ulimit takes up to a quarter of these.",
		atLeast(0), used),
	key("ottla.disk.reserve.bytes", Long, "16777216",
		"Bytes of each log dir that records cannot use, at most a twentieth of the disk. When the disk is full, "+
			"producers are refused. Reads, deletes, retention and metadata changes continue in this space, and deleted "+
			"files are removed at once. 0 reserves nothing.",
		atLeast(0), used),
	key("ottla.disk.operations.per.second", Long, "0",
		"The IOPS that the provider guarantees for each disk of the log dirs. The node spends spare operations on sooner "+
			"acknowledgements. This is no throttle: necessary work may use more. 0: the node learns it.",
		valid(rate{intRange{10, 10_000_000, true}, "operations a second, such as 3000"}), used),
	key("ottla.disk.bytes.per.second", Long, "0",
		"The bandwidth that the provider guarantees for each disk of the log dirs, for example 131072000 for 125 MiB/s. The node spends "+
			"spare bandwidth on sooner acknowledgements. This is no throttle: necessary work may use more. 0: the node learns it.",
		valid(rate{intRange{low: 1 << 20}, "bytes a second, so 125 MiB/s is 131072000"}), used),
	key("ottla.scrub.interval.ms", Long, "604800000",
		"Milliseconds in which a broker reads and verifies all its records once, at an even pace. Damage is logged, and "+
			"repaired from another replica. Every node also checks its metadata log at this interval. 0 turns this off.",
		atLeast(0), used),
	key("ottla.repair.accept.loss", Boolean, "false",
		"Whether a leader gives up damaged or missing records that no replica in sync has, so that consumers can read past them. "+
			"The broker reads all its records after its start, and logs the offsets that it gives up. Set this key for one start only.",
		used),
	key("ottla.memory.max", Long, "0",
		"Soft limit of the memory of the process, in bytes. Files in the page cache do not count. "+
			"0: GOMEMLIMIT or, on Linux, a quarter of the machine's memory or of the limit of its control "+
			"group (memory.max or memory.high). Requests, TLS connections, groups and other uses each have a share of it.",
		atLeast(0), used),
	key("ottla.delay.memory.bytes", Long, "67108864",
		"Bytes of memory for the pending records of the delay topics that a broker leads. Each partition gets an equal share, "+
			"from 256 KiB to 16 MiB. What does not fit waits in temporary files.",
		atLeast(0), used),
	key("ottla.producer.ids.max", Int, "200000",
		"Maximum number of producer ids in memory over all partitions, about 250 bytes each. Beyond it the partition "+
			"with most of them removes those that wrote least recently and have no open transaction; see also "+
			"producer.id.expiration.ms.",
		atLeast(1000), used),
	key("ottla.http.listener", String, null,
		"Address host:port of console, schema registry, records, metrics, health and profiles over HTTP; none disables it. Not set: "+
			"127.0.0.1:9644, unless another program uses it.",
		used),
	key("ottla.http.services", List, "console,registry",
		"What a broker's HTTP listener serves besides metrics, health and profiles: any of console, registry and rest "+
			"(records over HTTP). Without the key, a listener on loopback also serves rest, unless ottla.http.hosts, "+
			"ottla.http.insecure, trusted proxies, masked fields or a read-only console or registry are set.",
		used),
	key("ottla.http.insecure", Boolean, "false",
		"Allows the services of ottla.http.services without ottla.http.tls on an address that other machines can reach.",
		used),
	key("ottla.console.read.only", Boolean, "false",
		"Whether the console refuses all changes, whatever rights its user has. The API of the schema registry has ottla.registry.read.only.",
		used),
	key("ottla.registry.read.only", Boolean, "false",
		"Whether the schema registry of this node refuses all changes, whatever rights its user has. A known schema can be registered again.",
		used),
	key("ottla.console.masked.fields", List, "",
		"Names of fields and headers whose values the console hides, at any depth of a record. Case does not matter.",
		used),
	key("ottla.http.hosts", List, "",
		"Host names that the HTTP listener accepts, in addition to localhost, IP addresses, "+
			"the machine's name and the host of ottla.http.listener; *: any name. Requests with other names are refused, "+
			"because a web page could make a browser send them (DNS rebinding). Health, and /metrics outside a browser, accept every name.",
		used),
	key("ottla.http.trusted.proxies", List, "",
		"Proxies whose header X-Forwarded-For names the client. That address then counts for the limit of failed logins, "+
			"the log, the audit log and the hosts of ACLs. Every program at one of these addresses can claim another address.",
		networkList, used),
	key(proxyNetworks, List, "",
		"Load balancers whose connections must begin with a header of the PROXY protocol, version 1 or 2. The client's address in it "+
			"then counts for ACLs, limits and logs. Set it for one listener, with the prefix listener.name.NAME. "+
			"Every program at one of these addresses can claim another address.",
		networkList, used),
	key("ottla.http.connections.max", Int, "0",
		"Maximum number of connections of the HTTP listener, at least 64. Further ones wait. Records over HTTP add up to 256 of their own. "+
			"0: 2048, or fewer if ottla.memory.max is below 1 GiB or the process may open few files (ulimit -n).",
		atLeast(0), used),
	key("ottla.http.requests.max", Int, "32",
		"Number of requests that console and schema registry handle at once. Further ones wait for up to 30 seconds, and then get the status 503.",
		atLeast(1), used),
	key("ottla.http.idle.max.ms", Long, "620000",
		"Milliseconds after which the HTTP listener closes an idle connection. Keep it above the idle time of proxies and connection pools.",
		atLeast(1), used),
	key("ottla.http.login.failures.max", Int, "10",
		"Number of different wrong passwords that one address may send for one user in a minute over HTTP. "+
			"For all users and tokens together it may send ten times as many.",
		between(1, 100), used),
	key("ottla.metrics.partitions.max", Int, "10000",
		"Number of partitions of the cluster above which /metrics has only sums, no series of single partitions.",
		atLeast(0), used),
	key("ottla.clock.skew.max.ms", Long, "60000",
		"Milliseconds by which a node's clock may jump, or differ from the other nodes' clocks. A node whose clock exceeds this limit lets nothing expire.",
		atLeast(10000), used),
	key("ottla.demotion.enable", Boolean, "true",
		"Whether a sick broker gives up its leaderships and leaves the in-sync replicas, where min.insync.replicas and at least two others remain, "+
			"and a slow controller hands over. Health names a sick broker in any case.",
		clusterWide, used),
	key(ClockConfirm, Long, "0",
		"The true time in seconds since 1970. When the value changes, each running node whose clock agrees with it trusts that clock again.",
		atLeast(0), clusterWide, used),
	key(RetentionConfirm, Long, "0",
		"Any number, such as the time. When it changes, each running broker that has started with a shorter retention "+
			"deletes by it at once, instead of an hour after its start.",
		atLeast(0), clusterWide, used),
	key("ottla.log.level", String, "info",
		"Minimum severity of log lines: trace, debug, info, warn or error. KAFKA_LOG4J_ROOT_LOGLEVEL of the "+
			"environment is the same.",
		oneOfFold("trace", "debug", "info", "warn", "error", "fatal", "off", "all"), used),
}
