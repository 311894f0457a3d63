package broker

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/protocol"
)

func byDelegation(c *client) []string {
	token := ask[*kmsg.CreateDelegationTokenResponse](c, 3, &kmsg.CreateDelegationTokenRequest{})
	password := byPassword("SCRAM-SHA-256", token.TokenID, base64.StdEncoding.EncodeToString(token.HMAC))
	return append(password, "sasl.jaas.config=ScramLoginModule required tokenauth=true;")
}

// Broker 4 forwards each request to the controller.
func TestGroupsOfATokenDecide(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.own[4] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092,SSL://:9094,SASL_SSL://:9095"}
		s.start(1, 4)
		s.login(1, "admin").createACLs(
			right("Group:staff", acl.Allow, acl.Create, acl.Topic, "staff"),
			right(acl.Everyone, acl.Allow, acl.Create, acl.Topic, "open"), right("Group:interns", acl.Deny, acl.All, acl.Topic, "open"),
		)
		topics := 0
		creates := func(login []string) (prefixes string) {
			s.settle()
			c := s.open("n4:9095", login...)
			for _, prefix := range []string{"staff", "open"} {
				topics++
				if c.create(fmt.Sprint(prefix, topics), 1) == protocol.None {
					prefixes += prefix + " "
				}
			}
			return prefixes
		}
		token := func(claim string, value any) []string {
			return byBearer(s.idp.Token("ann", map[string]any{claim: value}))
		}
		intern := token("groups", []string{"staff", "interns"})
		s.expect("no groups", creates(token("groups", nil)), "open ")
		s.expect("one group as a text", creates(token("groups", "staff")), "staff open ")
		s.expect("a denied group", creates(intern), "staff ")
		s.expect("groups that are left out", creates(token("_claim_names", map[string]any{"groups": "src1"})), "")
		s.expect("hasgroups", creates(token("hasgroups", true)), "")
		s.expect("a claim without names", s.who("n4:9095", token("groups", []int{1})...), "")
		s.expect("an intern's delegation token", creates(byDelegation(s.open("n4:9095", intern...))), "")
		s.expect("a SCRAM user's delegation token", creates(byDelegation(s.login(4, "alice"))), "open ")
		namesake := s.open("n4:9095", byBearer(s.idp.Token("alice", map[string]any{"groups": "interns"}))...)
		refused := ask[*kmsg.CreateDelegationTokenResponse](namesake, 3, &kmsg.CreateDelegationTokenRequest{})
		wantCode(t, "that of an intern with her name", refused.ErrorCode, protocol.DelegationTokenRequestNotAllowed)
		s.expect("a long claim", creates(token("groups", []string{"staff", strings.Repeat("g", 16_000)})), "staff open ")

		s.stop(4)
		s.own[4] = append(s.own[4], config.GroupsClaim+"=")
		s.start(4)
		s.expect("a broker without the claim", creates(intern), "")
		s.awaitFinding(1, "Broker 4 lacks the "+config.GroupsClaim)
		more := &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{right("Group:guests", acl.Deny, acl.All, acl.Topic, "open")}}
		wantCode(t, "an ACL that it would ignore", ask[*kmsg.CreateACLsResponse](s.login(1, "admin"), 3, more).Results[0].ErrorCode, protocol.InvalidRequest)
	}, config.GroupsClaim+"=groups", "inter.broker.listener.name=SSL")
}

func TestHealthNamesTheACLOfAPersonThatWouldMiss(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		sso := []string{config.SSOIssuer + "=https://id.test", config.SSOClientID + "=console"}
		s.own[1] = append(s.own[1], sso...)
		s.own[4] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092,SSL://:9094,SASL_SSL://:9095"}
		s.start(1, 4)
		s.login(1, "admin").createACLs(right("User:sso/ann", acl.Deny, acl.All, acl.Topic, "pay"))
		s.awaitFinding(4, "it has no "+config.SSOIssuer)
		s.stop(4)
		s.own[4] = append(append(s.own[4], sso...), config.SSONameClaim+"=sub")
		s.start(4)
		s.awaitFinding(1, "broker 4 has another "+config.SSONameClaim)
	}, "inter.broker.listener.name=SSL")
}

func TestGroupsAreOffWithoutAClaim(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		s.login(1, "admin").createACLs(right("Group:staff", acl.Allow, acl.All, acl.Topic, "t"))
		member := s.open("n1:9095", byBearer(s.idp.Token("ann", map[string]any{"groups": "staff"}))...)
		wantCode(t, "a member", int16(member.create("t", 1)), protocol.TopicAuthorizationFailed)
		s.awaitFinding(1, "1 of the ACLs can match nobody")
	})
}

func TestDeletingAUserEndsItsTokens(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(_ *testing.T, s *secured) {
		s.start(1)
		admin := s.login(1, "admin")
		ofAlice, ofAdmin := byDelegation(s.login(1, "alice")), byDelegation(admin)
		s.expect("before", s.who("n1:9095", ofAlice...), "alice")
		ask[kmsg.Response](admin, 0, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}}})
		s.settle()
		s.expect("afterwards", s.who("n1:9095", ofAlice...), "")
		s.expect("another user's", s.who("n1:9095", ofAdmin...), "admin")
	})
}
