package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/migration"
	"ottla/interop/target"
)

// The size of the large cluster. Each topic has one partition, and each group reads three topics.
var (
	largeTopics = target.Less(5000, 500)
	largeGroups = largeTopics
	largeACLs   = 4 * largeTopics
)

const (
	topicsOfGroup = 3
	racks         = 3
	// recordsOfRound go to each topic in a round of writes.
	recordsOfRound = 2
)

func largeTopic(i int) string { return fmt.Sprintf("prod.service-%04d.events", i%largeTopics) }
func largeGroup(i int) string { return fmt.Sprintf("prod.worker-%04d", i) }

func numbered(n int, name func(int) string) (names []string) {
	for i := range n {
		names = append(names, name(i))
	}
	return names
}

// TestLargeCluster loses a rack and then the site. The standby must have all records, offsets and rights.
// It repeats the commands, as an operator would, because on a busy machine they take longer than a broker waits.
func TestLargeCluster(t *testing.T) {
	a, b := startSite(t, 9), startSite(t, 3)
	a.step("topics", a.createLargeTopics)
	a.step("ACLs", a.createLargeACLs)
	a.step("records and offsets", func() { a.writeRound(0); a.commitAll(1) })
	b.step("the first copy", func() {
		b.await("ottla mirror create standby --consistent --acls --from " + a.bootstrap() + " --from-config " + a.ClientProperties(migration.SuperUser))
		b.await("ottla mirror status standby | grep 'Nothing needs you'")
		b.checkOffsets(1)
	})
	a.step("lag in seconds", func() { a.Eventually("the lag of all groups", a.checkLagSeries) })

	a.step("the loss of a rack", func() {
		a.lose(a.Node(1), a.Node(4), a.Node(7))
		a.writeRound(1)
		a.commitAll(recordsOfRound + 1)
		a.await(`ottla cluster health | grep 'all brokers of the rack "rack-1" are down'`)
		a.Eventually("the lag of all groups", a.checkLagSeries)
	})
	b.step("a cut without the rack", b.awaitCut)

	a.lose(a.Nodes...)
	b.step("the failover", func() { b.await("ottla mirror failover standby --consistent --execute") })
	b.step("the checks", func() {
		b.checkOffsets(recordsOfRound + 1)
		b.writeRound(2)
		b.checkLargeRecords(3 * recordsOfRound)
		b.checkLargeACLs()
	})
}

// site has secured brokers in three racks. They advertise a proxy, which adds 2 ms to each round trip.
type site struct {
	*cluster
	fronts map[*migration.Node]net.Listener
}

func startSite(t *testing.T, brokers int) site {
	c := newCluster(t, target.Ottla, migration.Options{Combined: racks, Brokers: brokers - racks, Empty: true, Secure: true, HTTP: true, Set: []string{
		"min.insync.replicas=2", "offsets.topic.num.partitions=50",
		"broker.session.timeout.ms=30000", "controller.quorum.election.timeout.ms=10000", // twelve nodes share the machine
	}})
	distance, fronts := newProxy(t, time.Millisecond), map[*migration.Node]net.Listener{}
	for _, n := range c.Brokers {
		fronts[n] = distance.listen(t, n.Addr)
		n.Set(fmt.Sprint("broker.rack=rack-", n.ID%racks), fmt.Sprint("advertised.listeners=SASL_SSL://", fronts[n].Addr()))
	}
	c.Start(target.Ottla, c.Nodes...)
	c.AwaitISRs()
	c.login = "-F " + c.ClientProperties(migration.SuperUser)
	return site{c, fronts}
}

// lose kills brokers. Their addresses then refuse connections, as they would without the proxy.
func (s site) lose(nodes ...*migration.Node) {
	for _, n := range nodes {
		s.fronts[n].Close()
	}
	s.Kill(nodes...)
}

// step logs how long a part of the test takes.
func (c *cluster) step(name string, run func()) {
	began := time.Now()
	run()
	c.t.Logf("%s: %.0f s", name, time.Since(began).Seconds())
}

func (c *cluster) createLargeTopics() {
	for some := range slices.Chunk(numbered(largeTopics, largeTopic), 500) {
		created, err := c.admin.CreateTopics(c.t.Context(), 1, 3, nil, some...)
		c.check(cmp.Or(err, created.Error()))
	}
	c.AwaitISRs()
}

// createLargeACLs gives many users ten rights each. migration.User may write only to the first topic.
func (c *cluster) createLargeACLs() {
	creations := make([]kmsg.CreateACLsRequestCreation, largeACLs)
	for i := range creations {
		creations[i] = kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: largeTopic(i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: fmt.Sprint("User:app-", i/10), Host: "*", Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
	}
	creations[0].Principal = "User:" + migration.User
	client := c.Client()
	for some := range slices.Chunk(creations, 1000) {
		resp, err := (&kmsg.CreateACLsRequest{Creations: some}).RequestWith(c.t.Context(), client)
		c.check(err)
		for _, result := range resp.Results {
			c.check(kerr.ErrorForCode(result.ErrorCode))
		}
	}
}

func (c *cluster) checkLargeACLs() {
	c.expect("ottla acl list | grep -c User:", strconv.Itoa(largeACLs))
	client := must(kgo.NewClient(c.Connect(migration.User)...))
	defer client.Close()
	for i, want := range []error{nil, kerr.TopicAuthorizationFailed} {
		if err := client.ProduceSync(c.t.Context(), &kgo.Record{Topic: largeTopic(i)}).FirstErr(); !errors.Is(err, want) {
			c.t.Errorf("a write to %s ends with %v, want %v", largeTopic(i), err, want)
		}
	}
}

// writeRound numbers the records of each topic from 0, through all rounds.
func (c *cluster) writeRound(round int) {
	var records []*kgo.Record
	for i := range largeTopics {
		for n := range recordsOfRound {
			records = append(records, &kgo.Record{Topic: largeTopic(i), Value: []byte(strconv.Itoa(round*recordsOfRound + n))})
		}
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	client := c.Client(kgo.MetadataMinAge(time.Second))
	defer client.Close()
	c.check(client.ProduceSync(ctx, records...).FirstErr())
}

func (c *cluster) checkLargeRecords(each int) {
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	client := c.Client(kgo.ConsumeTopics(numbered(largeTopics, largeTopic)...), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	next := map[string]int{}
	for read := 0; read < largeTopics*each; {
		fetches := client.PollFetches(ctx)
		c.check(fetches.Err())
		for r := range fetches.RecordsAll() {
			if string(r.Value) != strconv.Itoa(next[r.Topic]) {
				c.t.Fatalf("%s has the record %s in place of %d", r.Topic, r.Value, next[r.Topic])
			}
			next[r.Topic]++
			read++
		}
	}
}

func offsetsOfGroup(group int, offset int64) (offsets kadm.Offsets) {
	for i := range topicsOfGroup {
		offsets.AddOffset(largeTopic(group+i), 0, offset, -1)
	}
	return offsets
}

// commitAll repeats the commits that fail, because kadm gives up when it has asked a dead broker.
func (c *cluster) commitAll(offset int64) {
	const atOnce = 50
	errs := slices.Repeat([]error{errors.New("not tried")}, largeGroups)
	c.Eventually("all commits", func() error {
		var committing sync.WaitGroup
		for first := range atOnce {
			committing.Go(func() {
				for i := first; i < largeGroups; i += atOnce {
					if errs[i] != nil {
						errs[i] = c.admin.CommitAllOffsets(c.t.Context(), largeGroup(i), offsetsOfGroup(i, offset))
					}
				}
			})
		}
		committing.Wait()
		return cmp.Or(errs...)
	})
}

func (c *cluster) checkOffsets(offset int64) {
	fetched := c.admin.FetchManyOffsets(c.t.Context(), numbered(largeGroups, largeGroup)...)
	for i := range largeGroups {
		got := fetched[largeGroup(i)]
		offsetsOfGroup(i, offset).Each(func(want kadm.Offset) {
			if o, found := got.Fetched.Lookup(want.Topic, 0); !found || o.At != offset {
				c.t.Fatalf("%s has %+v in %s, want the offset %d (%v)", got.Group, o, want.Topic, offset, got.Err)
			}
		})
	}
}

// checkLagSeries demands that one scrape of the running nodes has the lag in seconds of each group once.
func (c *cluster) checkLagSeries() error {
	groups := 0
	for _, n := range c.Nodes {
		if n.Running() {
			resp, err := http.Get(n.HTTP + "/metrics")
			c.check(err)
			text, err := io.ReadAll(resp.Body)
			c.check(errors.Join(err, resp.Body.Close()))
			groups += strings.Count(string(text), "\nkafka_consumergroup_group_max_lag_seconds{")
		}
	}
	if groups != largeGroups {
		return fmt.Errorf("%d of %d groups have it", groups, largeGroups)
	}
	return nil
}
