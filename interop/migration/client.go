package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla/internal/testkit/securitytest"
)

const (
	// limit is how long a step may take on a busy machine.
	limit        = 3 * time.Minute
	pollInterval = 100 * time.Millisecond
)

// Addrs returns the bootstrap addresses.
func (c *Cluster) Addrs() (addrs []string) {
	for _, n := range c.Brokers {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

// Connect returns the options with which franz-go reaches the brokers as a user.
func (c *Cluster) Connect(user string) []kgo.Opt {
	opts := []kgo.Opt{kgo.SeedBrokers(c.Addrs()...)}
	if l := c.Login(user); l != nil {
		opts = append(opts, kgo.DialTLSConfig(l.TLS), kgo.SASL(l.SASL))
	}
	return opts
}

// Client returns a new client of SuperUser. The end of the test closes it.
func (c *Cluster) Client(opts ...kgo.Opt) *kgo.Client {
	return c.newClient(append(c.Connect(SuperUser), opts...)...)
}

// Admin returns a new admin client of SuperUser.
func (c *Cluster) Admin() *kadm.Client { return kadm.NewClient(c.Client()) }

func (c *Cluster) newClient(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.MetadataMinAge(pollInterval), kgo.DisableClientMetrics()}, opts...)...)
	c.check(err)
	c.t.Cleanup(client.Close)
	return client
}

// Request sends one request to the broker listener, or to that of a dedicated controller.
func (n *Node) Request(req kmsg.Request) (kmsg.Response, error) {
	c := n.cluster
	if n.client == nil {
		opts := []kgo.Opt{kgo.SeedBrokers(cmp.Or(n.Addr, n.Controller))}
		if l := c.Login(SuperUser); l != nil {
			if n.Addr == "" {
				l.SASL = plain.Auth{User: SuperUser, Pass: securitytest.Password(SuperUser)}.AsMechanism()
			}
			opts = append(opts, kgo.DialTLSConfig(l.TLS), kgo.SASL(l.SASL))
		}
		n.client = c.newClient(opts...)
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	if n.Addr == "" { // a client that stays asks for Metadata, which Kafka's controller logs as an error
		defer n.disconnect()
	}
	return n.client.SeedBrokers()[0].Request(ctx, req)
}

func (n *Node) disconnect() {
	if n.client != nil {
		n.client.Close()
		n.client = nil
	}
}

// Eventually calls try until it returns nil.
func (c *Cluster) Eventually(what string, try func() error) {
	c.t.Helper()
	for end := time.Now().Add(limit); ; <-time.After(pollInterval) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			c.t.Fatalf("waited in vain for %s: %v", what, err)
		}
	}
}

// responsive returns the nodes that run and are not paused.
func responsive(nodes []*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !n.Running() || n.paused })
}

// AwaitISRs waits until each running broker lists all of them, and a leader and a full
// ISR for every partition.
func (c *Cluster) AwaitISRs() {
	c.t.Helper()
	brokers := responsive(c.Brokers)
	c.Eventually("full ISRs", func() error {
		for _, n := range brokers {
			if !n.Running() {
				c.t.Fatalf("%v has ended", n)
			}
			if err := n.checkISRs(len(brokers)); err != nil {
				return fmt.Errorf("%v: %w", n, err)
			}
		}
		return nil
	})
}

func (n *Node) checkISRs(brokers int) error {
	resp, err := n.Request(kmsg.NewPtrMetadataRequest())
	if err != nil {
		return err
	}
	metadata := resp.(*kmsg.MetadataResponse)
	if len(metadata.Brokers) != brokers {
		return fmt.Errorf("%d brokers are listed, %d run", len(metadata.Brokers), brokers)
	}
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s-%d has the leader %d and the ISR %v of %v", *topic.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
			}
		}
	}
	return nil
}

// ActiveController waits until a running controller leads the quorum, and returns it.
func (c *Cluster) ActiveController() (active *Node) {
	c.t.Helper()
	topic := kmsg.DescribeQuorumRequestTopic{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}
	c.Eventually("an active controller", func() error {
		errs := errors.New("none says that it leads")
		for _, active = range responsive(c.Controllers) {
			resp, err := active.Request(&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{topic}})
			if errs = errors.Join(errs, err); err != nil {
				continue
			}
			for _, t := range resp.(*kmsg.DescribeQuorumResponse).Topics {
				if p := t.Partitions[0]; p.ErrorCode == 0 && p.LeaderID == active.ID {
					return nil
				}
			}
		}
		return errs
	})
	return active
}
