package config

// bucketKeys: Object storage.
var bucketKeys = []Key{
	key("ottla.bucket.url", String, null,
		"Where tiered topics and backups are stored: s3://BUCKET/PREFIX, or file:///FOLDER for a folder that all "+
			"brokers share. Not set: no topic can be tiered.",
		used),
	key("ottla.bucket.endpoint", String, null,
		"URL of the S3 server, such as https://s3.example.com:9000. Not set: Amazon S3 in ottla.bucket.region.",
		used),
	key("ottla.bucket.region", String, null,
		"Region of the bucket. Not set: AWS_REGION of the environment, unless the credentials are static; "+
			"otherwise us-east-1 with ottla.bucket.endpoint. Amazon S3 needs a region.",
		used),
	key("ottla.bucket.addressing", String, "auto",
		"Whether requests name the bucket in the path or in the host name. auto: host for Amazon, Google and Alibaba, else path.",
		oneOf("auto", "path", "host"), used),
	key("ottla.bucket.ca.file", String, null,
		"PEM file with the certificate authorities of the S3 server. Not set: those of the system.",
		used),
	key("ottla.bucket.credentials", String, "static",
		"The only source of S3 credentials. static: ottla.bucket.access.key and ottla.bucket.secret.key. "+
			"environment: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN. "+
			"web-identity: AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN. "+
			"instance-role: the role of the EC2 instance or container.",
		oneOf("static", "environment", "web-identity", "instance-role"), used),
	key("ottla.bucket.credentials.endpoint", String, null,
		"URL of the token service for web-identity, or of the metadata service for instance-role. Not set: Amazon's.",
		used),
	key("ottla.bucket.access.key", Password, null, "Id of the static access key.", used),
	key("ottla.bucket.secret.key", Password, null, "Secret of the static access key.", used),
	key("ottla.bucket.cache.bytes", Long, "0",
		"Memory for records that were read from the bucket, in bytes. 0: an eighth of ottla.memory.max, "+
			"at least 16 MiB and at most 1 GiB.",
		atLeast(0), used),
	key("ottla.bucket.sweep.interval.ms", Long, "86400000",
		"Milliseconds between the listings of the bucket that find and delete the leftovers of failed uploads.",
		atLeast(1), used),
	key("ottla.bucket.extent.bytes", Long, "67108864",
		"Maximum bytes of batches in one object. A larger batch has an object of its own.",
		between(256, 1<<30), internal, used),
	key("ottla.bucket.page.refs", Int, "16",
		"Number of references to objects that move from the catalog into one page in the bucket.",
		between(2, 1024), internal, used),
	key("ottla.backup.enable", Boolean, "false",
		"Whether the cluster keeps restore points in the bucket, from which `ottla restore` rebuilds it.",
		used),
	key("ottla.backup.interval.ms", Long, "10000",
		"Milliseconds between restore points.",
		atLeast(1), used),
	key("ottla.backup.retention.ms", Long, "86400000",
		"Milliseconds for which a restore point is kept. The newest always stays. Deleted records stay in the bucket as long.",
		atLeast(0), used),
	key("ottla.backup.hold.ms", Long, "100",
		"Milliseconds for which transaction coordinators may pause while a restore point is made. While that is too short, it is "+
			"doubled, up to eight times the value.",
		atLeast(1), used),
	key(RetentionPaused, Boolean, "false",
		"Whether retention.ms, retention.bytes and the expiry of committed offsets are suspended. `ottla restore` sets it for all brokers.",
		clusterWide, extension, used),
}
