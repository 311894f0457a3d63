package broker

import (
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/security"
	"ottla/internal/testkit/kerberostest"
)

const krb5Conf = "[realms]\nTEST = {\nkdc = kdc\n}"

// withKerberos gives the listener at port 9094 and the controllers GSSAPI. Node N is admin/nN.
func withKerberos(t *testing.T, test func(s *secured, kdc *kerberostest.KDC), set ...string) {
	withSecurity(t, func(_ *testing.T, s *secured) {
		kdc := kerberostest.New("alice", "admin/n1", "admin/n2", "admin/n3")
		for id := int32(1); id <= 3; id++ {
			s.own[id] = nodesBySASL("GSSAPI", fmt.Sprintf(`Krb5LoginModule required useKeyTab=true keyTab="/keytab" principal="admin/n%d@TEST";`, id))
			s.write(id, "/keytab", string(kdc.Keytab("admin/"+hostOf(id))))
			s.write(id, "/krb5.conf", krb5Conf)
		}
		l := kerberostest.Must(s.net.Host("kdc").Listen("tcp", ":88"))
		defer l.Close()
		go kdc.Serve(l)
		test(s, kdc)
	}, append(set, "inter.broker.listener.name=SSL", "sasl.kerberos.service.name=admin", "ottla.kerberos.config.file=/krb5.conf")...)
}

func byKerberos(kdc *kerberostest.KDC) []string {
	return []string{
		"security.protocol=SASL_SSL", "sasl.kerberos.service.name=admin", "sasl.kerberos.principal=alice@TEST",
		"sasl.kerberos.keytab=" + string(kdc.Keytab("alice")), "ottla.kerberos.config.file=" + krb5Conf,
	}
}

func TestKerberosBetweenNodes(t *testing.T) {
	t.Parallel()
	withKerberos(t, func(s *secured, kdc *kerberostest.KDC) {
		s.start(1, 2, 3)
		s.login(2, "admin").mustCreate("topic", 1)
		s.settle()
		s.login(s.image().TopicByName("topic").Partition(0).Leader, "admin").mustProduce("topic", 0, "v")
		s.expect("a client", s.who("n3:9094", byKerberos(kdc)...), "alice")

		kdc.Rekey("admin/n1", 18)
		s.write(1, "/krb5.conf", krb5Conf+"\n") // the reload drops the node's tickets
		s.await("node 1 says why it gets no ticket", func() bool {
			if conn, err := s.nodes[1].security.Dial(s.Context(), "SSL", "n3:9094"); err == nil {
				conn.Close()
			}
			return strings.Contains(s.world(1).log.String(), "the KDC has another key of admin/n1@TEST")
		})
	}, "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093", "default.replication.factor=3", "min.insync.replicas=3")
}

func TestKerberosLogins(t *testing.T) {
	t.Parallel()
	withKerberos(t, func(s *secured, kdc *kerberostest.KDC) {
		s.start(1)
		kdc.GroupBytes.Store(48 << 10)
		s.expect("a ticket with many groups", s.who("n1:9094", byKerberos(kdc)...), "alice")
		kdc.GroupBytes.Store(64 << 10)
		s.expect("a ticket beyond the limit", s.who("n1:9094", byKerberos(kdc)...), "")
		kdc.GroupBytes.Store(0)

		kdc.Rekey("admin/n1", 18)
		s.expect("a new key", s.who("n1:9094", byKerberos(kdc)...), "")
		s.awaitLog(1, "install the current keytab")
		keytab := string(kdc.Keytab("admin/n1"))
		s.write(1, "/keytab", keytab)
		s.expect("a new keytab counts at once", s.who("n1:9094", byKerberos(kdc)...), "alice")

		begin := func(version int16) *client {
			c := s.open("n1:9094")
			_, err := c.try(&kmsg.SASLHandshakeRequest{Version: version, Mechanism: security.GSSAPI})
			s.world(1).must(err)
			return c
		}
		session, token, err := s.settings(byKerberos(kdc)...).SASL.Authenticate(s.Context(), "n1:9094")
		s.world(1).must(err)
		bare := begin(0)
		writeFrame(bare.conn, token)
		_, answer, err := session.Challenge(kerberostest.Must(bare.frame()))
		s.world(1).must(err)
		writeFrame(bare.conn, answer)
		s.expect("a login by bare frames", bare.who(), "alice")

		s.write(1, "/krb5.conf", krb5Conf+"\n")
		s.awaitLog(1, "security settings reloaded")
		if resp, err := begin(1).try(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: token}); err == nil {
			s.Errorf("a replay after a reload is answered: %+v", resp)
		}
		s.awaitLog(1, "is a replay")

		s.write(1, "/keytab", strings.TrimSuffix(keytab, "\x02"))
		s.awaitLog(1, "it is damaged or no keytab")
		s.expect("half a keytab", s.who("n1:9094", byKerberos(kdc)...), "alice")
	})
}

func TestKeytabThatAdmitsNobodyIsNamed(t *testing.T) {
	t.Parallel()
	withKerberos(t, func(s *secured, kdc *kerberostest.KDC) {
		wantCheck := func(want string, set ...string) {
			s.Helper()
			if err := s.world(1).checkStart(slices.Concat(s.set, s.own[1], set)...); !strings.Contains(fmt.Sprint(err), want) {
				s.Errorf("the check found %v, want %q", err, want)
			}
		}
		wantCheck("<nil>")
		wantCheck("but this listener is admin/n1@TEST", "advertised.listeners=SSL://n2:9094")
		wantCheck("the KDC does not know admin/other@TEST", "advertised.listeners=SSL://other:9094")

		s.start(1)
		named := func() bool { return strings.Contains(fmt.Sprint(s.nodes[1].warnings()), "install the current keytab") }
		kdc.Rekey("admin/n1", 18)
		wantCheck("install the current keytab")
		elapse(keytabPause + time.Second)
		if !named() {
			s.Error("health does not name the keytab")
		}
		s.write(1, "/keytab", string(kdc.Keytab("admin/n1")))
		elapse(badKeytabPause + time.Second)
		if named() {
			s.Error("health names a current keytab")
		}
	})
}

func TestKeytabThatTheKDCCannotConfirmIsNamed(t *testing.T) {
	t.Parallel()
	withKerberos(t, func(s *secured, kdc *kerberostest.KDC) {
		s.write(1, "/krb5.conf", "[realms]\nTEST = {\nkdc = kdc:89\n}")
		s.start(1)
		named := func() bool { return strings.Contains(fmt.Sprint(s.nodes[1].warnings()), "keytab_unconfirmed") }
		kdc.Rekey("admin/n1", 18)
		s.who("n1:9094", byKerberos(kdc)...)
		elapse(badKeytabPause + time.Second)
		if !named() {
			s.Error("health does not name the keytab")
		}
		s.write(1, "/keytab", string(kdc.Keytab("admin/n1")))
		elapse(badKeytabPause + time.Second)
		if named() {
			s.Error("health names a current keytab")
		}
	})
}

func writeFrame(conn net.Conn, message []byte) {
	conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
}
