package broker

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
	"ottla/internal/txn"
)

// The coordinator does not lead the partition, so it has to ask.
func TestFullQuotaRefusesToAddAPartition(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		x := c.transactor()
		x.old = true
		c.connect(1).setQuota("user", "ottla.quota.storage.bytes", 1000)
		x.add("a")
		x.ok(x.produce("a", strings.Repeat("x", 1000)))
		x.ok(x.end(true))
		<-time.After(2 * time.Second) // the sizes are measured again
		req := &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: x.Epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "a", Partitions: []int32{0}}},
		}
		for range 2 {
			wantCode(t, "a full quota", ask[*kmsg.AddPartitionsToTxnResponse](x.leader(txn.Topic), 3, req).Topics[0].Partitions[0].ErrorCode, protocol.PolicyViolation)
		}
		x.ok(x.end(false))
		c.connect(1).setQuota("user", "ottla.quota.storage.bytes", 1e6)
		<-time.After(2 * time.Second)
		x.add("a")
		x.ok(x.end(true))
		x.want(x.end(false), protocol.InvalidTxnState)
	})
}

// createTeams allows an operation on the prefixes of the shop and the bank.
func (g *guarded) createTeams(t acl.ResourceType, op acl.Operation) {
	for _, team := range []string{"shop.", "bank."} {
		right := forAlice(t, op)
		right.ResourceName, right.ResourcePatternType = team, kmsg.ACLResourcePatternTypePrefixed
		g.admin.createACLs(right)
	}
}

func TestTeamCannotTakeAllShareSessions(t *testing.T) {
	t.Parallel()
	for fits, set := range map[int][]string{
		200:  {"group.share.max.share.sessions=200"},
		2048: {"group.share.max.share.sessions=5000", "ottla.memory.max=67108864"}, // share_memory is full first
	} {
		withAuthorizer(t, func(t *testing.T, g *guarded) {
			g.createTeams(acl.Group, acl.Read)
			open := func(group string, member int) protocol.Code {
				req := &kmsg.ShareFetchRequest{GroupID: &group, MemberID: new(fmt.Sprint("member", member)), MaxRecords: 1, BatchSize: 1}
				defer synctest.Wait()
				return protocol.Code(ask[*kmsg.ShareFetchResponse](g.admin, 1, req).ErrorCode)
			}
			n := 0
			for n < 5000 && open("shop.g", n) == protocol.None {
				n++
			}
			if shop, bank := open("shop.g", n), open("bank.g", 0); n != fits || shop != protocol.ShareSessionLimitReached || bank != protocol.None {
				t.Errorf("after %d sessions the shop gets %v and the bank %v", n, shop, bank)
			}
		}, set...)
	}
}

func TestTeamCannotTakeAllTransactionalIDs(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		g.createTeams(acl.TransactionalID, acl.Write)
		take := func(team string, n int) protocol.Code {
			req := &kmsg.InitProducerIDRequest{
				TransactionalID: new(fmt.Sprint(team, n, strings.Repeat("x", 30_000))), TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1,
			}
			defer synctest.Wait()
			return protocol.Code(ask[*kmsg.InitProducerIDResponse](g.admin, 5, req).ErrorCode)
		}
		n := 0
		for n < 1000 && take("shop.", n) == protocol.None {
			n++
		}
		if shop, bank := take("shop.", n), take("bank.", 0); n < 50 || shop != protocol.CoordinatorLoadInProgress || bank != protocol.None {
			t.Errorf("after %d ids the shop gets %v and the bank %v", n, shop, bank)
		}
	}, "ottla.memory.max=67108864")
}
