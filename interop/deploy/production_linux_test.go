package deploy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/testkit/s3test"
	"ottla/interop/clients"
	"ottla/interop/target"
)

// The names are in kubernetes/Corefile.
const (
	site    = "https://kafka.example.com"
	inside  = "ottla.kafka.svc.cluster.local"
	outside = "all.kafka.example.com:9094"
)

// TestProduction has all that the manual offers at once, and uses it with programs that others wrote.
func TestProduction(t *testing.T) {
	r := newRelease(t, "kafka")
	r.sh(read("testdata/production.sh"))
	r.startProvider()
	var flags string
	for _, heading := range []string{"TLS and users", "Clients with certificates", "Single sign-on", "Clients outside", "A bucket", "Monitoring"} {
		r.follow(heading)
		flags += " -f " + file(t, read(r.dir+"/values.yaml"))
	}
	r.sh("kubectl create secret generic ottla-bucket -n kafka --from-literal=AWS_ACCESS_KEY_ID=" + s3test.AccessKey + " --from-literal=AWS_SECRET_ACCESS_KEY=" + s3test.SecretKey)
	spawn(t, r.command(loadBalancers)...)
	r.install(flags + " -f " + file(t, read("testdata/production.yaml")) + " --set bucket.endpoint=" + startBucket(t))
	password := r.secret(object{"name": "ottla-users", "key": "admin"})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(r.dir + "/certs/ca.pem")))
	stop := r.produce(kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism()))

	r.startNginx()
	r.useJava(password)
	r.useSerializers(password)
	r.useCertificates()
	r.useIngress(password)
	run(t, "bash", "-e", "testdata/own_network.sh",
		"env", "NODE_PATH="+target.Installed(t, "browser", "node_modules"), "node", "testdata/browse.js", target.Program(t, "chromium"), site)
	r.checkQueries()
	r.withoutRestart(r.changeSecrets)
	r.wantValues(stop())
}

// loadBalancers gives the services their addresses, as a cloud would. kube-proxy then serves those.
const loadBalancers = `n=10
for name in ottla-{0,1,2}-external ottla-bootstrap; do
	kubectl wait -n kafka service/$name --for=create --timeout 5m
	kubectl patch -n kafka service/$name --subresource status -p '{"status":{"loadBalancer":{"ingress":[{"ip":"10.202.0.'$((n++))'"}]}}}'
done`

func (r *release) startProvider() {
	target.StartKeycloak(r.T, strings.NewReplacer("$NODES", site, "$ALONE", "https://unused.example.com", `Lifespan": 20`, `Lifespan": 600`), "10.201.0.1:8080",
		"--hostname=https://id.example.com", "--https-port=443", "--https-certificate-file="+r.dir+"/public/site.crt", "--https-certificate-key-file="+r.dir+"/public/site.key")
}

// startBucket returns the endpoint at which pods reach a new MinIO.
func startBucket(t *testing.T) string {
	minio, l := s3test.MinIO(t), must(net.Listen("tcp", machine+":0"))
	t.Cleanup(func() { l.Close() })
	go http.Serve(l, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", minio.Addr }})
	return "http://" + l.Addr().String()
}

func (r *release) startNginx() {
	own := strings.NewReplacer("node1.example.com", "ottla-0."+inside, "node2.example.com", "ottla-1."+inside, "node3.example.com", "ottla-2."+inside,
		"nodes.example.com", inside, "listen 443", "listen 10.201.0.2:443", "/etc/ottla-proxy/nodes-ca.pem", r.dir+"/certs/ca.pem",
		"/etc/ottla-proxy/site.pem.key", r.dir+"/public/site.key", "/etc/ottla-proxy/site.pem", r.dir+"/public/site.crt")
	r.await("mkdir -p /var/{lib,log}/nginx; getent hosts ottla-{0,1,2}." + inside)
	spawn(r.T, target.Installed(r.T, "proxies/usr/sbin/nginx"), "-g", "daemon off; master_process off;", "-c", file(r.T, own.Replace(read("../../examples/proxies/nginx.conf"))))
	r.await("curl -fsS --cacert public/ca.pem " + site + "/livez")
}

// useJava comes from outside, where the certificate cannot log in to a node.
func (r *release) useJava(password string) {
	settings := file(r.T, `security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
ssl.truststore.type=PEM
ssl.truststore.location=public/ca.pem
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="`+password+`";`)
	java := "java -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp '" + target.Jars(r.T) + "' org.apache.kafka.tools."
	flags := " --topic java --bootstrap-server " + outside + " --command-config " + settings
	r.sh("admin topic create java; echo from-java | " + java + "ConsoleProducer" + flags)
	contains(r.T, r.sh(java+"consumer.ConsoleConsumer --group billing --from-beginning --max-messages 1"+flags), "from-java")
}

// useSerializers reaches the registry through nginx.
func (r *release) useSerializers(password string) {
	login := " -b " + inside + ":9092 -X security.protocol=SASL_SSL -X ssl.ca.location=certs/ca.pem -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=admin -X sasl.password=" + password
	r.withoutRestart(func() { r.sh("upgrade -f " + file(r.T, read("testdata/schemas.yaml"))) })
	r.sh(`for topic in avro json protobuf; do echo '{"description":"ottla","url":"u"}' | ottla produce $topic --schema latest --message Help.Link` + login + "; done")
	env := []string{"env", "PYTHONDONTWRITEBYTECODE=1", "LOGIN_MECHANISM=SCRAM-SHA-512", "LOGIN_USER=admin", "LOGIN_SECRET=" + password, "LOGIN_CA=" + r.dir + "/certs/ca.pem", "REGISTRY_CA=" + r.dir + "/public/ca.pem"}
	contains(r.T, run(r.T, append(append(env, clients.Python(r.T, "schemas.py").Argv...), inside+":9092", site)...),
		"avro ottla\navro python\njson ottla\njson python\nprotobuf ottla\nprotobuf python\n")
}

func (r *release) useCertificates() {
	const kcat = "kcat -b " + inside + ":9095 -X security.protocol=SSL -X ssl.ca.location=certs/ca.pem -X ssl.certificate.location=clients/%s.crt -X ssl.key.location=clients/%[1]s.key "
	contains(r.T, r.sh(fmt.Sprintf(kcat, "billing")+"-C -t java -c 1"), "from-java")
	r.refuses("authorization failed", fmt.Sprintf(kcat, "billing")+"-C -t orders -c 1")
	r.refuses("Failed to acquire metadata", fmt.Sprintf(kcat, "ottla-node")+"-L")
}

func (r *release) useIngress(password string) {
	run(r.T, "kubectl", "apply", "-n", r.namespace, "-f", "../../examples/proxies/ingress.yaml",
		"-f", file(r.T, "apiVersion: networking.k8s.io/v1\nkind: IngressClass\nmetadata: {name: traefik}\nspec: {controller: traefik.io/ingress-controller}"))
	spawn(r.T, "traefik", "--global.checknewversion=false", "--entrypoints.websecure.address=10.201.0.3:443", "--providers.kubernetesingress", "--providers.kubernetescrd")
	r.await("curl -fsS --cacert public/ca.pem --resolve kafka.example.com:443:10.201.0.3 -u admin:" + password + " " + site + "/subjects | grep avro-value")
}

// changeSecrets adds a user, changes a password, and renews the certificate of the nodes.
func (r *release) changeSecrets() {
	const kcat = "kcat -L -b " + inside + " -X security.protocol=SASL_SSL -X ssl.ca.location=certs/ca.pem -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=%s -X sasl.password='%s'"
	r.sh(`kubectl patch secret -n kafka ottla-users -p '{"stringData":{"report":"a\"b, ${c}"}}'; upgrade --set 'auth.users={shop,report}'`)
	r.await(fmt.Sprintf(kcat, "report", `a"b, ${c}`))
	r.sh(`kubectl patch secret -n kafka ottla-users -p '{"stringData":{"shop":"changed"}}'`)
	check(r.T, os.Remove(r.dir+"/certs/node.pem"))
	issue := strings.Split(blocks("TLS and users", "sh")[0], "\n")[:3]
	r.sh(strings.Join(issue, "\n") + " --dry-run=client -o yaml | kubectl replace -f -")
	r.await(fmt.Sprintf(kcat, "shop", "changed"))
	r.await("for n in 0 1 2; do openssl s_client -connect ottla-$n." + inside + ":9092 </dev/null | openssl x509 | cmp - <(openssl x509 -in certs/node.pem); done")
	r.healthy()
}
