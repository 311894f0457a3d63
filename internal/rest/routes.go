package rest

import (
	_ "embed" // for the OpenAPI file
	"net/http"

	"ottla/internal/fetch"
)

const (
	clustersPath = "/v3/clusters"
	openAPIPath  = "/openapi.yaml"
	// embeddedPrefix comes before v3 on Confluent's brokers.
	embeddedPrefix = "/kafka"
)

// Patterns are the patterns of an http.ServeMux that cover all routes.
var Patterns = []string{"/topics", "/topics/", "/brokers", "/brokers/", "/consumers/", "/queues/", "/v3/", embeddedPrefix + "/v3/", openAPIPath}

// route is one endpoint. call.respond sends what serve returns.
type route struct {
	method, path string
	serve        func(*call) (any, error)
}

func routes() []route {
	const get, post, put, patch, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete
	const topic, partition, consumer = "/topics/{topic}", "/partitions/{partition}", "/consumers/{group}/instances/{instance}"
	const cluster = clustersPath + "/{cluster}"
	const group = cluster + "/consumer-groups/{group}"
	return []route{
		{get, openAPIPath, getOpenAPI},
		{get, topic + "/records", readRecords},
		{get, topic + "/stream", streamRecords},
		{get, topic + "/value", getValue},

		{post, "/queues/{group}" + topic + "/receive", receive},
		{post, "/queues/{group}/acknowledge", acknowledge},

		{get, "/brokers", listBrokersV2},
		{get, "/topics", listTopicsV2},
		{get, topic, getTopicV2},
		{post, topic, produceV2},
		{get, topic + "/partitions", listPartitionsV2},
		{get, topic + partition, getPartitionV2},
		{post, topic + partition, produceV2},
		{get, topic + partition + "/offsets", getOffsetsV2},

		{post, "/consumers/{group}", createInstance},
		{del, consumer, onInstance(deleteInstance)},
		{get, consumer + "/subscription", onInstance(getSubscription)},
		{post, consumer + "/subscription", onInstance(subscribe)},
		{del, consumer + "/subscription", onInstance(unsubscribe)},
		{get, consumer + "/assignments", onInstance(getAssignments)},
		{post, consumer + "/assignments", onInstance(assign)},
		{get, consumer + "/offsets", onInstance(getCommitted)},
		{post, consumer + "/offsets", onInstance(commitOffsets)},
		{post, consumer + "/positions", onInstance(seek)},
		{post, consumer + "/positions/beginning", onInstance(seekTo(fetch.Earliest))},
		{post, consumer + "/positions/end", onInstance(seekTo(fetch.Latest))},
		{get, consumer + "/records", changesState(onInstance(poll))},

		{get, clustersPath, listOf(clusterKind, clusters)},
		{get, cluster, oneOf(clusterKind, clusters)},
		{get, cluster + "/brokers", listOf(brokerKind, brokers)},
		{get, cluster + "/brokers/{broker}", oneOf(brokerKind, brokers)},
		{get, cluster + "/topics", listOf(topicKind, topics)},
		{post, cluster + "/topics", createTopic},
		{get, cluster + topic, oneOf(topicKind, topics)},
		{patch, cluster + topic, addPartitions},
		{del, cluster + topic, deleteTopic},
		{get, cluster + topic + "/partitions", listOf(partitionKind, partitions)},
		{get, cluster + topic + partition, oneOf(partitionKind, partitions)},
		{get, cluster + topic + partition + "/replicas", listOf(replicaKind, replicas)},
		{get, cluster + topic + partition + "/replicas/{broker}", oneOf(replicaKind, replicas)},
		{get, cluster + topic + "/configs", listOf(configKind, configs)},
		{post, cluster + topic + "/configs:alter", alterConfigs},
		{get, cluster + topic + "/configs/{config}", oneOf(configKind, configs)},
		{put, cluster + topic + "/configs/{config}", setConfig},
		{del, cluster + topic + "/configs/{config}", resetConfig},
		{post, cluster + topic + "/records", produceV3},
		{post, cluster + topic + "/records:batch", produceBatch},
		{get, cluster + "/consumer-groups", listOf(groupKind, groups)},
		{get, group, oneOf(groupKind, groups)},
		{get, group + "/consumers", listOf(consumerKind, consumers)},
		{get, group + "/consumers/{consumer}", oneOf(consumerKind, consumers)},
		{get, group + "/lags", listOf(lagKind, lags)},
		{get, group + "/lags/{topic}" + partition, oneOf(lagKind, lags)},
		{get, group + "/lag-summary", getLagSummary},
	}
}

//go:embed openapi.yaml
var openAPI []byte

func getOpenAPI(c *call) (any, error) {
	c.mediaType = "application/yaml"
	return openAPI, nil
}
