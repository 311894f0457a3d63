package migration

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/kerberos"
	"ottla/interop/target"
)

// kerberosTrip is a cluster whose nodes log in to each other by Kerberos. The test's own
// clients use a listener without a login.
type kerberosTrip struct {
	*Cluster
	kdc        *kerberos.KDC
	keytab     string
	properties string // of a command that logs in at broker 1
	producer   *kgo.Client
	written    []string
}

// TestTripKerberos replaces Kafka through the expiry of tickets, a new keytab and an outage of the KDC.
func TestTripKerberos(t *testing.T) {
	t.Run("kerberos", func(t *testing.T) {
		tr := startKerberosTrip(t)
		first, second, controller := tr.Node(1), tr.Node(2), tr.Node(101)
		tr.step("only Kafka", "next: Stop broker 1")
		tr.replace(first)
		tr.step("a broker of each kind", "next: Stop broker 2")

		tr.kdc.Rekey(kerberos.Service, tr.keytab)
		tr.Eventually("the end of the old tickets", tr.kdc.Tickets(kerberos.Service, tr.keytab))
		tr.kdc.Admin(kerberos.Realm, "ktremove", "-k", tr.keytab, kerberos.Service, "old")
		// Both brokers must now get and accept new tickets, and broker 1 has not restarted.
		tr.Stop(second)
		tr.Start(Kafka, second)
		tr.step("a new keytab", "next: Stop broker 2")
		tr.replace(controller)
		// Without a KDC Kafka opens no connection. A start ends only when its heartbeats have one.
		tr.Stop(second)
		tr.Start(Kafka, second)
		tr.step("Ottla's controller", "next: Stop broker 2")

		expired := tr.kdc.Tickets(kerberos.Service, tr.keytab)
		tr.kdc.Stop()
		tr.Eventually("the end of all tickets", func() error { tr.produce("no KDC"); return expired() })
		tr.produce("no KDC and no ticket")
		tr.Stop(first)
		first.Spawn(Ottla)
		kerberos.AwaitLog(t, first.Broker, "no KDC of "+kerberos.Realm+" answers")
		tr.kdc.Start()
		tr.check(first.AwaitStart())
		tr.step("the KDC is back", "next: Stop broker 2")

		tr.replace(second)
		tr.step("only Ottla", "all nodes run Ottla")
		tr.readAll()
	})
}

func startKerberosTrip(t *testing.T) *kerberosTrip {
	kdc := kerberos.StartKDC(t)
	tr := &kerberosTrip{kdc: kdc, keytab: kdc.Add(kerberos.Service, kerberos.Realm), properties: filepath.Join(t.TempDir(), "client.properties")}
	jaas := "sasl.jaas.config=" + kerberos.JAAS(kerberos.Service, tr.keytab)
	t.Setenv("JAVA_TOOL_OPTIONS", "-Djava.security.krb5.conf="+kdc.Config)
	tr.Cluster = New(t, Options{Controllers: 1, Brokers: 2, Set: []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,NODES:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"listener.name.nodes.gssapi." + jaas, "listener.name.controller.gssapi." + jaas, "ottla.kerberos.config.file=" + kdc.Config,
		"sasl.kerberos.service.name=kafka", "sasl.kerberos.min.time.before.relogin=1000", "sasl.kerberos.ticket.renew.window.factor=0.5",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:kafka;User:ANONYMOUS", "min.insync.replicas=2",
	}})
	for _, n := range slices.Backward(tr.Brokers) {
		addr := tr.freeAddr()
		n.Set("listeners=PLAINTEXT://"+n.Addr+",NODES://"+addr, "inter.broker.listener.name=NODES")
		tr.write(tr.properties, "bootstrap.servers="+addr+"\nsecurity.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\n"+jaas+"\n")
	}
	tr.Start(Kafka, tr.Controllers...)
	tr.Start(Kafka, tr.Brokers...)
	tr.AwaitISRs()
	_, err := tr.Admin().CreateTopic(t.Context(), 2, 2, nil, "t")
	tr.check(err)
	tr.producer = tr.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(limit))
	return tr
}

func (tr *kerberosTrip) replace(n *Node) {
	tr.Stop(n)
	tr.Start(Ottla, n)
}

// step needs each connection between the nodes: each broker leads a partition and follows the other.
func (tr *kerberosTrip) step(name, advice string) {
	binary, err := target.Binary()
	tr.check(err)
	tr.AwaitISRs()
	tr.Eventually("preferred leaders", (&trip{Cluster: tr.Cluster, admin: tr.Admin()}).electPreferred)
	tr.produce(name)
	tr.Eventually(name, func() error {
		out, err := tr.kdc.Try(binary, "migrate", "check", "-F", tr.properties)
		if err == nil && !strings.Contains(out, advice) {
			err = fmt.Errorf("migrate check does not say %q:\n%s", advice, out)
		}
		return err
	})
	tr.t.Log(name)
}

func (tr *kerberosTrip) produce(value string) {
	for partition := range int32(2) {
		tr.check(tr.producer.ProduceSync(tr.t.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: []byte(value)}).FirstErr())
	}
	tr.written = append(tr.written, value)
}

func (tr *kerberosTrip) readAll() {
	ctx, cancel := context.WithTimeout(tr.t.Context(), limit)
	defer cancel()
	var read [2][]string
	for consumer := tr.Client(kgo.ConsumeTopics("t")); len(read[0])+len(read[1]) < 2*len(tr.written) && ctx.Err() == nil; {
		for r := range consumer.PollFetches(ctx).RecordsAll() {
			read[r.Partition] = append(read[r.Partition], string(r.Value))
		}
	}
	if !slices.Equal(read[0], tr.written) || !slices.Equal(read[1], tr.written) {
		tr.t.Errorf("read %q, written %q", read, tr.written)
	}
}
