package deploy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/testkit/s3test"
	"ottla/interop/target"
)

const bootstrap = "ottla.kafka.svc.cluster.local"

// admin runs a command of Ottla in the first pod.
func (r *release) admin(command string) string {
	r.Helper()
	return r.pods[0].shell("ottla " + command + " -F /etc/ottla/config/admin.properties")
}

// produce writes to the topic orders with acks=all. The result stops that, and returns the
// acknowledged values.
func (r *release) produce(options ...kgo.Opt) func() []string {
	r.admin("topic create orders -p 3")
	log := &target.Output{}
	cl := must(kgo.NewClient(append(options, kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.WithLogger(kgo.BasicLogger(log, kgo.LogLevelDebug, nil)))...))
	r.Cleanup(cl.Close)
	var values []string
	ctx, stop := context.WithCancel(r.Context())
	done := make(chan error, 1)
	go func() {
		var err error
		for tick := time.Tick(20 * time.Millisecond); err == nil && ctx.Err() == nil; <-tick {
			values = append(values, fmt.Sprint(len(values)))
			err = cl.ProduceSync(r.Context(), kgo.StringRecord(values[len(values)-1])).FirstErr()
		}
		done <- err
	}()
	return func() []string {
		stop()
		defer time.AfterFunc(limit, cl.Close).Stop()
		if check(r.T, <-done); strings.Contains(log.Tail(1<<30), "NOT_ENOUGH_REPLICAS") {
			r.Error("a partition had too few replicas in sync")
		}
		return values
	}
}

func (r *release) wantValues(want []string) {
	r.Helper()
	got := strings.Fields(r.admin("consume orders -e 2>/dev/null"))
	slices.Sort(got)
	if slices.Sort(want); len(want) == 0 || !slices.Equal(got, want) {
		r.Errorf("%d records were acknowledged, and %d others are there", len(want), len(got))
	}
}

func (r *release) roll(whileStopped func(*pod)) {
	for _, p := range slices.Backward(r.pods) {
		run(r.T, p.preStop()...)
		check(r.T, p.Stop())
		whileStopped(p)
		r.start(p)
	}
}

func TestSinglePod(t *testing.T) {
	needImage(t)
	r := install(t, nil, "-f", "testdata/single.yaml")
	r.pods[0].shell("echo kept | ottla produce orders")
	r.roll(func(*pod) {})
	r.wantValues([]string{"kept"})
	contains(t, r.pods[0].shell("kafka-broker-api-versions.sh -b localhost:9094; wget -qO- --header 'Host: ottla-http.kafka' 127.0.0.1:9644/subjects"), hostIP+":30092", "[]")
}

func TestThreePods(t *testing.T) {
	needImage(t)
	r := install(t, nil, "-f", "testdata/combined.yaml")
	stop := r.produce(kgo.SeedBrokers(bootstrap), kgo.Dialer(r.dial))
	// With new disks, a roll that goes on too early loses records.
	r.roll(func(p *pod) { run(t, "rm", "-r", p.data+"/log") })
	values := stop()

	r.admin("cluster health --wait")
	for _, p := range r.pods {
		p.remove()
	}
	r.start(r.pods[:2]...)
	hook := r.pods[0].preStop()
	hook[len(hook)-1] += " --timeout 3s"
	eventually(t, func() error {
		out, err := try(hook...)
		if err == nil {
			t.Fatal("the hook lets a second pod stop")
		} else if strings.Contains(out, "not safe to stop") {
			return nil
		}
		return err
	})
	r.start(r.pods[2])
	r.admin("cluster health --wait")
	r.wantValues(values)
}

func TestSecuredPods(t *testing.T) {
	needImage(t)
	certs := t.TempDir()
	run(t, ottla(), "cluster", "certs", "node,"+bootstrap+",*."+bootstrap+",*.ottla-controller.kafka.svc.cluster.local,*.example.com", "--dir", certs)
	r := install(t, map[string]map[string]string{
		"tls":        {"ca.crt": read(certs + "/ca.pem"), "tls-combined.pem": read(certs + "/node.pem")},
		"users":      {"admin": `a"b, ${c}`, "shop": "other"},
		"prometheus": {"username": "prometheus", "password": "third"},
		"bucket":     {"AWS_ACCESS_KEY_ID": s3test.AccessKey, "AWS_SECRET_ACCESS_KEY": s3test.SecretKey},
	}, "-f", "testdata/secured.yaml", "--set", "bucket.endpoint="+startBucket(t))
	for i, p := range r.pods[:3] {
		r.hosts[fmt.Sprintf("k%d.example.com", i)] = p.ip
		awaitLog(t, p.Broker, "  bootstrap  ")
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(r.secrets["tls"]["ca.crt"]))
	login := func(user, address string) []kgo.Opt {
		options := []kgo.Opt{kgo.SeedBrokers(address), kgo.SASL(scram.Auth{User: user, Pass: r.secrets["users"][user]}.AsSha512Mechanism()),
			kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := r.dial(ctx, network, address)
				return tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: strings.Split(address, ":")[0]}), err
			})}
		cl := must(kgo.NewClient(options...))
		defer cl.Close()
		eventually(t, func() error { return cl.Ping(t.Context()) })
		return options
	}
	stop := r.produce(login("admin", "k0.example.com:9094")...)
	shop := must(kgo.NewClient(login("shop", bootstrap)...))
	defer shop.Close()
	contains(t, fmt.Sprint(shop.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()), "AUTHORIZATION_FAILED")
	r.pods[0].shell("ottla bucket check --defaults /etc/ottla/config/broker.properties -c /etc/ottla/config/ottla-0.properties --set controller.quorum.bootstrap.servers=localhost:9093")
	r.admin("consume orders -g billing -c 1")
	r.checkQueries()
	r.secrets["users"]["shop"] = "changed"
	r.roll(func(*pod) {})
	r.wantValues(stop())
	login("shop", bootstrap)
	contains(t, r.admin("topic describe applied"), "retention.ms")
}

// startBucket returns the endpoint at which pods reach a new MinIO.
func startBucket(t *testing.T) string {
	minio, l := s3test.MinIO(t), must(net.Listen("tcp", ":0"))
	t.Cleanup(func() { l.Close() })
	go http.Serve(l, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", minio.Addr }})
	return fmt.Sprintf("http://%s:%d", hostIP, l.Addr().(*net.TCPAddr).Port)
}
