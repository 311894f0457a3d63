package broker

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/testkit/securitytest"
	"ottla/internal/vfs"
)

// rotation is three secured nodes with an authorizer, and a client on the PLAINTEXT port.
type rotation struct {
	*secured
	// The next start of a node has a certificate of issuer, and this trust store.
	issuer  securitytest.Authority
	trusted string
	written []string
}

func inRotation(t *testing.T, test func(r *rotation), set ...string) {
	withSecurity(t, func(_ *testing.T, s *secured) {
		r := &rotation{secured: s, issuer: s.ca, trusted: s.ca.TrustStore()}
		s.start(1, 2, 3)
		s.place("t", 1, 2, 3)
		test(r)
		r.restart(s.active(), true)
		s.awaitValues("t", fmt.Sprint(r.written))
	}, append(set, "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093", "inter.broker.listener.name=SSL",
		"min.insync.replicas=2", "super.users=User:admin;User:next;User:ANONYMOUS")...)
}

// restart writes while a node is down, and when it is back.
func (r *rotation) restart(id int32, emptyDisk bool) {
	r.stop(id)
	r.produce()
	if emptyDisk {
		r.setDisk(id, vfs.NewMem())
	}
	r.write(id, "/key.pem", r.issuer.KeyStore("admin", 99, hostOf(id)))
	r.write(id, "/ca.pem", r.trusted)
	r.start(id)
	r.awaitWhole()
	r.produce()
}

func (r *rotation) produce() {
	r.settle()
	value := fmt.Sprint(len(r.written))
	r.leaderOf("t").mustProduce("t", 0, value)
	r.written = append(r.written, value)
}

func (r *rotation) roll(set ...string) {
	r.set = slices.Concat(r.set, set)
	for _, id := range r.running() {
		r.restart(id, false)
	}
}

// wantLogin tries a password on both listeners of all nodes.
func (r *rotation) wantLogin(want bool, mechanism, user, password string) {
	r.Helper()
	for _, id := range r.running() {
		for port, kind := range map[string]string{":9093": "SASL_PLAINTEXT", ":9094": "SASL_SSL"} {
			got := r.who(hostOf(id)+port, append(byPassword(mechanism, user, password), "security.protocol="+kind)...)
			if (got != "") != want {
				r.Errorf("%s with %s at node %d%s is %q", user, password, id, port, got)
			}
		}
	}
}

const nodesMechanism = "SCRAM-SHA-256"

// withPassword returns the settings of nodes whose SCRAM password was hush-old at first.
func withPassword(password string) []string {
	set := nodesBySASL(nodesMechanism, "ScramLoginModule required username=admin password="+password+";")
	return append(set, "ottla.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=hush-old]")
}

// changePassword sets the nodes' password in the metadata, and for their next starts.
func (r *rotation) changePassword(password string) {
	salt := []byte("salt")
	salted, _ := pbkdf2.Key(sha256.New, password, salt, 4096, sha256.Size)
	resp := ask[*kmsg.AlterUserSCRAMCredentialsResponse](r.connect(1), 0, &kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: "admin", Mechanism: 1, Iterations: 4096, Salt: salt, SaltedPassword: salted},
		},
	})
	wantCode(r, "the new password", resp.Results[0].ErrorCode, protocol.None)
	r.set = slices.Concat(r.set, withPassword(password))
	r.produce()
}

// wantNoLoginFrom tries the key that follows from the credential in a copy of the metadata.
func (r *rotation) wantNoLoginFrom(copies ...*metadata.Image) {
	r.Helper()
	for _, img := range copies {
		c := img.SCRAMCredential("admin", 1)
		key := hmac.New(sha256.New, c.ServerKey)
		key.Write([]byte("Node Key"))
		r.wantLogin(false, nodesMechanism, fmt.Sprintf("ottla-node-key:%d:%x", c.Iterations, c.Salt), fmt.Sprintf("%x", key.Sum(nil)))
	}
}

func TestRollToANewSCRAMPassword(t *testing.T) {
	t.Parallel()
	inRotation(t, func(r *rotation) {
		before := r.image()
		r.wantNoLoginFrom(before)
		r.changePassword("hush-new")
		r.wantLogin(false, nodesMechanism, "admin", "hush-old")
		r.wantLogin(true, nodesMechanism, "admin", "hush-new")
		r.restart(3, true) // beside two nodes with the old password
		r.wantNoLoginFrom(before, r.image())
		r.roll()
		r.wantLogin(false, nodesMechanism, "admin", "hush-old")
	}, withPassword("hush-old")...)
}

// No controller connects to a node that is only a broker, so they know it only by its
// registration. It also misses two passwords.
func TestBrokerWithAnOldSCRAMPassword(t *testing.T) {
	t.Parallel()
	inRotation(t, func(r *rotation) {
		r.own[4] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092,SSL://:9094"}
		r.start(4)
		r.changePassword("hush-mislaid")
		r.changePassword("hush-new")
		for _, id := range allThree {
			r.restart(id, false)
		}
		r.place("later", 1, 4) // min.insync.replicas is 2
		r.connect(1).mustProduce("later", 0, "v")
	}, withPassword("hush-old")...)
}

// A voter that was down has outdated registrations, and there is no leader without its vote.
func TestVoterReturnsToNodesWithAnOldSCRAMPassword(t *testing.T) {
	t.Parallel()
	inRotation(t, func(r *rotation) {
		r.stop(3)
		r.kill(1, 2)
		r.start(1, 2)
		r.await("two replicas in sync", func() bool { return len(r.image().TopicByName("t").Partition(0).ISR) == 2 })
		r.changePassword("hush-new")
		leader := r.active()
		r.kill(leader)
		r.start(3)
		r.start(leader)
		r.awaitWhole()
	}, withPassword("hush-old")...)
}

func TestRollToANewPlainUser(t *testing.T) {
	t.Parallel()
	const old, next = " user_admin=hush-admin", " user_next=hush-next"
	as := func(user, known string) []string {
		return nodesBySASL("PLAIN", "PlainLoginModule required username="+user+" password=hush-"+user+known+";")
	}
	inRotation(t, func(r *rotation) {
		r.roll(as("admin", old+next)...)
		r.roll(as("next", old+next)...)
		r.roll(as("next", next)...)
		r.wantLogin(false, "PLAIN", "admin", "hush-admin")
		r.wantLogin(true, "PLAIN", "next", "hush-next")
	}, as("admin", old)...)
}

func TestRollToANewAuthority(t *testing.T) {
	t.Parallel()
	inRotation(t, func(r *rotation) {
		next := securitytest.NewAuthority()
		r.trusted += next.TrustStore()
		r.roll()
		r.issuer = next
		r.roll()
		r.trusted = next.TrustStore()
		r.roll()
		for ca, want := range map[securitytest.Authority]string{r.ca: "", next: "admin"} {
			r.expect("a client", r.who("n1:9094", "ssl.truststore.certificates="+r.trusted, "ssl.keystore.key="+ca.KeyStore("admin", 1)), want)
		}
	})
}
