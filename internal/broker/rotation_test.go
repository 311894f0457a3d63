package broker

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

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

func TestRollToANewSCRAMPassword(t *testing.T) {
	t.Parallel()
	const mechanism = "SCRAM-SHA-256"
	with := func(password string) []string {
		return nodesBySASL(mechanism, "ScramLoginModule required username=admin password="+password+";")
	}
	inRotation(t, func(r *rotation) {
		salted, _ := pbkdf2.Key(sha256.New, "hush-new", []byte("salt"), 4096, sha256.Size)
		resp := ask[*kmsg.AlterUserSCRAMCredentialsResponse](r.connect(1), 0, &kmsg.AlterUserSCRAMCredentialsRequest{
			Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "admin", Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: salted}},
		})
		wantCode(t, "the new password", resp.Results[0].ErrorCode, protocol.None)
		r.produce()
		r.wantLogin(false, mechanism, "admin", "hush-old")
		r.wantLogin(true, mechanism, "admin", "hush-new")
		r.set = append(r.set, with("hush-new")...)
		r.restart(3, true) // beside two nodes with the old password
		r.roll()
		r.wantLogin(false, mechanism, "admin", "hush-old")
	}, append(with("hush-old"), "ottla.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=hush-old]")...)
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
