package client

import (
	"maps"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/textfile"
)

// The settings of other clients that have no effect here. A file that is shared with those
// clients has them, so they get no warning.
const (
	javaProperties = `
auto.commit.interval.ms auto.include.jmx.reporter auto.offset.reset batch.size bootstrap.controllers buffer.memory
check.crcs client.dns.lookup compression.gzip.level compression.lz4.level compression.zstd.level config.providers
default.api.timeout.ms enable.auto.commit enable.metrics.push exclude.internal.topics group.remote.assignor
interceptor.classes key.deserializer key.serializer max.block.ms max.poll.records metadata.max.idle.ms
metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy metric.reporters metrics.num.samples
metrics.recording.level metrics.sample.window.ms partition.assignment.strategy partitioner.adaptive.partitioning.enable
partitioner.availability.timeout.ms partitioner.class partitioner.ignore.keys receive.buffer.bytes reconnect.backoff.max.ms
reconnect.backoff.ms retry.backoff.max.ms retry.backoff.ms security.providers send.buffer.bytes share.acknowledgement.mode
share.acquire.mode socket.connection.setup.timeout.max.ms socket.connection.setup.timeout.ms transaction.timeout.ms
transaction.two.phase.commit.enable transactional.id value.deserializer value.serializer`

	librdkafkaProperties = `
api.version.fallback.ms api.version.request.timeout.ms auto.commit.enable batch.num.messages broker.address.family
broker.address.ttl broker.version.fallback builtin.features client.software.name client.software.version compression.level
consume.callback.max.messages coordinator.query.interval.ms debug delivery.report.only.error enable.auto.offset.store
enable.gapless.guarantee enable.partition.eof enable.random.seed enable.sasl.oauthbearer.unsecure.jwt
enable.ssl.certificate.verification enabled_events fetch.error.backoff.ms fetch.queue.backoff.ms group.protocol.type
https.ca.location https.ca.pem log.connection.close log.queue log.thread.name log_level message.copy.max.bytes
message.send.max.retries metadata.request.timeout.ms offset.store.method offset.store.path offset.store.sync.interval.ms
partitioner plugin.library.paths produce.offset.report queue.buffering.backpressure.threshold queue.buffering.max.kbytes
queue.buffering.max.messages queued.max.messages.kbytes queued.min.messages queuing.strategy receive.message.max.bytes
reconnect.backoff.jitter.ms socket.blocking.max.ms socket.keepalive.enable socket.max.fails socket.nagle.disable
socket.receive.buffer.bytes socket.send.buffer.bytes socket.timeout.ms statistics.interval.ms sticky.partitioning.linger.ms
topic.blacklist topic.metadata.propagation.max.ms topic.metadata.refresh.fast.cnt topic.metadata.refresh.fast.interval.ms
topic.metadata.refresh.interval.ms topic.metadata.refresh.sparse`

	serializerProperties = `
auto.register.schemas basic.auth.credentials.source bearer.auth.credentials.source deserializer.encoding
key.subject.name.strategy latest.compatibility.strict normalize.schemas serializer.encoding specific.avro.reader
use.latest.version use.schema.id value.subject.name.strategy`

	otherProperties = javaProperties + librdkafkaProperties + serializerProperties

	// otherPrefixes begin the names that plugins choose.
	otherPrefixes = `
apicurio. config.providers. internal. key.deserializer. key.serializer. metrics.context. metrics.jmx.
schema.registry.basic. schema.registry.ssl. value.deserializer. value.serializer.`
)

func isOtherProperty(name string) bool {
	return slices.ContainsFunc(strings.Fields(otherProperties), func(other string) bool { return name == other || name == "topic."+other }) ||
		slices.ContainsFunc(strings.Fields(otherPrefixes), func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// suggestProperty returns a hint for a name that no client knows, or "".
func suggestProperty(name string) string {
	names := slices.Concat(strings.Fields(otherProperties), clientSecurityKeys,
		slices.Collect(maps.Keys(known)), slices.Collect(maps.Keys(synonyms)), slices.Collect(maps.Keys(securitySynonyms)))
	for _, k := range config.Keys(config.ScopeBroker) {
		if IsSecurityProperty(k.Name) {
			names = append(names, k.Name)
		}
	}
	if near := textfile.Nearest(name, names); near != "" && near != name {
		return "; did you mean " + near + "?"
	}
	return ""
}
