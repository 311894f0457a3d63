package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/xsync"
)

const (
	quorumPoll = 100 * time.Millisecond
	// quorumSilence is Kafka's default controller.quorum.fetch.timeout.ms. A node that runs
	// fetches several times within it.
	quorumSilence = 2 * time.Second
	// statusTimeout is how long a broker may take to report its findings.
	statusTimeout = 3 * time.Second
	// listAttempts is how many brokers are asked for the list of brokers.
	listAttempts = 3
	// topicsPerRequest keeps a DescribeConfigs below the limits of a broker.
	topicsPerRequest = 500
)

// CheckHealth tells whether a node, or health.AnyNode, may stop now. Of the topics that
// the caller may not describe it knows only health.Hidden.
func CheckHealth(ctx context.Context, cl *kgo.Client, node int32) (health.Report, error) {
	c, err := readHealth(ctx, cl)
	if err != nil {
		return health.Report{}, err
	}
	if node != health.AnyNode && !c.Has(node) {
		return health.Report{}, fmt.Errorf("the cluster knows no node %d", node)
	}
	c.ExcuseDemoted()
	if report := c.Check(node); len(report.Problems) == 0 {
		return report, nil
	}
	markMoves(ctx, cl, c)
	return c.Check(node), nil
}

// markMoves sets Adding, which Metadata does not name. It changes only the text of a report.
func markMoves(ctx context.Context, cl *kgo.Client, c *health.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, DetailTimeout)
	defer cancel()
	moves, err := ListMoves(ctx, cl, DetailTimeout)
	if err != nil {
		return
	}
	adding := map[Partition][]int32{}
	for _, m := range moves {
		adding[Partition{Topic: m.Topic, Number: m.Index}] = m.Added()
	}
	for _, t := range c.Topics {
		for i, p := range t.Partitions {
			t.Partitions[i].Adding = adding[Partition{Topic: t.Name, Number: p.Index}]
		}
	}
}

// readHealth first finds out which brokers answer, and asks only those for the rest. Otherwise a
// silent broker could fail the check that lets it stop.
func readHealth(ctx context.Context, cl *kgo.Client) (*health.Cluster, error) {
	meta, err := listBrokers(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("no broker answers: %w", err)
	}
	listed, status := BrokerIDs(meta), statusRequest{controllers: true, timeout: statusTimeout}
	c := &health.Cluster{Brokers: listed, Answers: status.ask(ctx, cl, listed)}
	answering := slices.DeleteFunc(slices.Clone(listed), func(id int32) bool { return c.Answers[id].Failure != "" })
	var from kmsg.Requestor = cl
	if len(answering) == 0 {
		answering = listed // the next requests say why, as when a right is missing
	} else if len(answering) < len(listed) {
		from = cl.Broker(int(answering[0]))
	}
	if c.Quorum, err = observeQuorum(ctx, from, listed); c.Quorum != nil {
		c.KafkaBrokers, err = kafkaBrokers(ctx, cl, from, answering)
	}
	if IsCode(err, kerr.ClusterAuthorizationFailed) {
		return nil, fmt.Errorf("the login needs the right Describe on the cluster: %w", err)
	} else if err != nil {
		return nil, c.Answers.Despite(fmt.Errorf("the leader of the quorum cannot be asked: %w. Check that a majority of the voters is running", err))
	}
	id, found := meta.ControllerID, meta.ControllerID >= 0
	if c.Quorum != nil {
		id, found = c.Quorum.Newest(answering)
	}
	if !found {
		return nil, errors.New("no broker has the newest metadata")
	}
	if err := readTopicHealth(ctx, cl.Broker(int(id)), id, c); err != nil {
		return nil, fmt.Errorf("broker %d: %w", id, err)
	}
	maps.Copy(c.Answers, status.ask(ctx, cl, except(c.Brokers, listed))) // those that have joined meanwhile
	c.Answers.AddControllers()
	return c, nil
}

// listBrokers asks several at once and takes the first answer, because one may be frozen or close
// each new connection. The client sends each request to another broker.
func listBrokers(ctx context.Context, cl *kgo.Client) (_ *kmsg.MetadataResponse, err error) {
	type answer struct {
		meta *kmsg.MetadataResponse
		err  error
	}
	answers := make(chan answer, listAttempts)
	for range listAttempts {
		go func() { // it is not cancelled, which would close a connection that the next requests use
			meta, err := MetadataOf(ctx, cl, []string{})
			answers <- answer{meta, err}
		}()
	}
	for range listAttempts {
		a := <-answers
		if a.err == nil {
			return a.meta, nil
		}
		err = cmp.Or(err, a.err)
	}
	return nil, err
}

// observeQuorum asks the leader until it has heard from all nodes, or should have. A
// cluster that runs on ZooKeeper has no quorum.
func observeQuorum(ctx context.Context, from kmsg.Requestor, brokers []int32) (q *health.Quorum, err error) {
	versions, err := apiVersions(ctx, from)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.DescribeQuorum.Int16() }) {
		return nil, nil
	}
	q = &health.Quorum{}
	for range quorumSilence / quorumPoll {
		answer, err := describeQuorum(ctx, from, kmsg.NewPtrDescribeQuorumRequest())
		if err != nil {
			return nil, err
		}
		q.Observe(answer.raw)
		if q.Complete(brokers) {
			break
		}
		if !xsync.Sleep(ctx, quorumPoll) {
			return nil, ctx.Err()
		}
	}
	return q, nil
}

func apiVersions(ctx context.Context, from kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "ottla", "1"
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	return resp, ErrorForCode(resp.ErrorCode, nil)
}

func readTopicHealth(ctx context.Context, broker kmsg.Requestor, id int32, c *health.Cluster) error {
	const voters, servers, audit = "controller.quorum.voters", "controller.quorum.bootstrap.servers", "ottla.audit.topic"
	name := strconv.Itoa(int(id))
	configs, err := configValues(ctx, broker, kmsg.ConfigResourceTypeBroker, []string{name}, voters, servers, audit)
	if err != nil {
		return err
	}
	own := configs[name]
	c.Controllers = len(strings.Fields(strings.ReplaceAll(cmp.Or(own[voters], own[servers]), ",", " ")))
	meta, err := MetadataOf(ctx, broker, nil)
	if err != nil {
		return err
	}
	c.Brokers = BrokerIDs(meta)
	var names []string
	for _, t := range meta.Topics {
		if names = append(names, Deref(t.Topic)); t.ErrorCode != 0 {
			return fmt.Errorf("topic %s: %w", Deref(t.Topic), ErrorForCode(t.ErrorCode, nil))
		}
	}
	least, err := minISRs(ctx, broker, names)
	for i, t := range meta.Topics {
		topic := health.Topic{Name: names[i], MinISR: least[names[i]], Internal: config.IsInternal(names[i]) || names[i] == own[audit]}
		for _, p := range t.Partitions {
			state := health.Partition{Index: p.Partition, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, Offline: append(except(p.Replicas, c.Brokers), p.OfflineReplicas...)}
			if len(p.ISR) < topic.MinISR { // only then is there an ELR, and Metadata does not name it
				state.ELR = except(p.Replicas, p.ISR)
			}
			topic.Partitions = append(topic.Partitions, state)
		}
		c.Topics = append(c.Topics, topic)
	}
	return err
}

// MetadataOf returns topics in order, without kadm's cache. nil asks for all.
func MetadataOf(ctx context.Context, from kmsg.Requestor, topics []string) (*kmsg.MetadataResponse, error) {
	req := &kmsg.MetadataRequest{}
	if topics != nil {
		req.Topics = []kmsg.MetadataRequestTopic{}
	}
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	sorted := *resp // the client keeps the response
	sorted.Topics = slices.SortedFunc(slices.Values(resp.Topics), func(a, b kmsg.MetadataResponseTopic) int { return cmp.Compare(Deref(a.Topic), Deref(b.Topic)) })
	return &sorted, nil
}

// BrokerIDs lists the brokers of a response.
func BrokerIDs(meta *kmsg.MetadataResponse) (ids []int32) {
	for _, b := range meta.Brokers {
		ids = append(ids, b.NodeID)
	}
	return ids
}

func except(ids, drop []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(drop, id) })
}

func minISRs(ctx context.Context, from kmsg.Requestor, topics []string) (map[string]int, error) {
	const key = "min.insync.replicas"
	configs, err := configValues(ctx, from, kmsg.ConfigResourceTypeTopic, topics, key)
	if err != nil {
		return nil, err
	}
	least := map[string]int{}
	for _, topic := range topics {
		if least[topic], err = strconv.Atoi(strings.TrimSpace(configs[topic][key])); err != nil {
			return nil, fmt.Errorf("%s of %s: %w", key, topic, err)
		}
	}
	return least, nil
}

// configValues returns some configs by resource and key.
func configValues(ctx context.Context, from kmsg.Requestor, kind kmsg.ConfigResourceType, names []string, keys ...string) (map[string]map[string]string, error) {
	values := map[string]map[string]string{}
	return values, eachConfig(ctx, from, kind, names, keys, func(resource string, c describedConfig) {
		if values[resource] == nil {
			values[resource] = map[string]string{}
		}
		values[resource][c.Name] = Deref(c.Value)
	})
}

type describedConfig = kmsg.DescribeConfigsResponseResourceConfig

// eachConfig visits some configs of resources, or all if keys is nil.
func eachConfig(ctx context.Context, from kmsg.Requestor, kind kmsg.ConfigResourceType, names, keys []string, visit func(resource string, c describedConfig)) error {
	for some := range slices.Chunk(names, topicsPerRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: keys})
		}
		resp, err := req.RequestWith(ctx, from)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if err := ErrorForCode(r.ErrorCode, r.ErrorMessage); err != nil {
				return fmt.Errorf("the configs of %s: %w", r.ResourceName, err)
			}
			for _, c := range r.Configs {
				visit(r.ResourceName, c)
			}
		}
	}
	return nil
}
