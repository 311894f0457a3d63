package deploy

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const chart = "../../packaging/helm/ottla"

func template(t *testing.T, flags ...string) []string {
	return append([]string{peer(t, "helm"), "template", "ottla", chart, "--kubeconfig", "/run/none", "--set", "image.repository=ottla"}, flags...)
}

func TestBadValues(t *testing.T) {
	begin(t)
	for values, reason := range map[string]string{
		"image.repository=":              "push the image",
		"replicas=3":                     "replicas",
		"controllers.count=2":            "must be one of",
		"controllers.count=5":            "add brokers",
		"apply.topics[0].replicas=1":     "replicationFactor",
		"auth.secret=s":                  "needs tls.secret",
		"auth.users={a}":                 "need auth.secret",
		"bucket.backup=true":             "bucket.url is missing",
		"external.type=NodePort":         "anybody",
		"brokers.drained={1}":            "would run",
		`config.log\.dirs=/tmp`:          "derives",
		`config.min\.insync\.replicas=4`: "brokers.count is 3",
		"external.type=LoadBalancer,external.insecure=true":   "each of the 3 brokers",
		"auth.secret=s,tls.secret=s,monitoring.operator=true": "must log in",
	} {
		refused(t, reason, template(t, "--set", values)...)
	}
}

func TestValuesOfTheManual(t *testing.T) {
	begin(t)
	var flags []string
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(read("../../docs/kubernetes.md"), -1) {
		flags = append(flags, "-f", file(t, block[1]))
	}
	contains(t, run(t, template(t, flags...)...), "auto.create.topics.enable=false", "principal: shop", `hostname":"k2.kafka.example.com`, "s3://my-bucket", "PodMonitor")
}

// startAPIServer returns the kubeconfig of a new API server.
func startAPIServer(t *testing.T) string {
	dir := folder(t, map[string]string{"tokens": "secret,admin,1,system:masters\n"})
	run(t, ottla(), "cluster", "certs", "127.0.0.1", "--dir", dir)
	const etcd = "http://127.0.0.1:2379"
	key := dir + "/127.0.0.1.pem"
	spawn(t, peer(t, "etcd"), "--data-dir", dir+"/etcd", "--unsafe-no-fsync", "--listen-client-urls", etcd, "--advertise-client-urls", etcd)
	server := spawn(t, peer(t, "kube-apiserver"), "--etcd-servers", etcd, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", "--tls-cert-file", key, "--tls-private-key-file", key, "--token-auth-file", dir+"/tokens",
		"--service-account-key-file", key, "--service-account-signing-key-file", key, "--service-account-issuer=test", "--service-cluster-ip-range=10.96.0.0/24")
	config := file(t, `{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
users: [{name: u, user: {token: secret}}], clusters: [{name: c, cluster: {server: "https://127.0.0.1:6443", certificate-authority: "`+dir+`/ca.pem"}}]}`)
	eventually(t, func() error {
		alive(t, server)
		_, err := probe("https://127.0.0.1:6443/readyz", "Bearer secret")
		return err
	})
	return config
}

// operatorKind stands in for a definition of the Prometheus Operator. It accepts any spec.
const operatorKind = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[1]ss.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {plural: %[1]ss, kind: %[2]s}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`

func TestAPIServer(t *testing.T) {
	begin(t)
	config := startAPIServer(t)
	kubectl := func(args ...string) []string {
		return append([]string{peer(t, "kubectl"), "--kubeconfig", config, "--warnings-as-errors"}, args...)
	}
	for _, kind := range []string{"PodMonitor", "PrometheusRule"} {
		run(t, kubectl("create", "-f", file(t, fmt.Sprintf(operatorKind, strings.ToLower(kind), kind)))...)
	}
	run(t, kubectl("wait", "--for=condition=established", "crd", "--all")...)
	apply := func(text string) []string {
		return kubectl("apply", "--server-side", "--validate=strict", "-f", file(t, text))
	}
	for _, variant := range []string{"single", "combined", "secured"} {
		render := template(t, "-n", variant, "-f", "testdata/"+variant+".yaml")
		text := run(t, render...)
		if text != run(t, render...) {
			t.Errorf("%s renders differently each time", variant)
		}
		run(t, apply("kind: Namespace\napiVersion: v1\nmetadata: {name: "+variant+", labels: {pod-security.kubernetes.io/enforce: restricted}}\n"+text+podsOf(text))...)
	}
	refused(t, "violates PodSecurity", apply(podsOf(run(t, template(t, "-n", "single", "--set", "pod.securityContext.runAsNonRoot=false")...)))...)
	refused(t, `StatefulSet "ottla" is invalid`, apply(run(t, template(t, "-n", "single")...))...)

	upgrade := func(values string) []string {
		return []string{peer(t, "helm"), "upgrade", "--install", "ottla", chart, "--kubeconfig", config, "--set", "image.repository=ottla," + values}
	}
	contains(t, run(t, upgrade("brokers.count=4")...), "ottla.default.svc.cluster.local:9092")
	refused(t, "ottla broker drain 3", upgrade("brokers.count=3")...)
	run(t, upgrade("brokers.drained={3}")...)
	refused(t, "from 3-combined to 1-combined", upgrade("controllers.count=1")...)
	refused(t, "from 3-combined to 3-dedicated", upgrade("controllers.dedicated=true")...)
	refused(t, "stop the nodes first", upgrade("tls.secret=tls")...)
	run(t, kubectl("scale", "statefulset", "-l", "app.kubernetes.io/instance=ottla", "--replicas=0")...)
	run(t, upgrade("tls.secret=tls")...)
	contains(t, run(t, kubectl("get", "statefulset", "ottla")...), "0/3")
}

// podsOf returns a pod of each StatefulSet. The API server checks pods more strictly than
// their templates.
func podsOf(rendered string) (pods string) {
	for _, set := range parse(rendered).all("StatefulSet") {
		pod := set.at("spec.template")
		pod["apiVersion"], pod["kind"] = "v1", "Pod"
		pod.at("metadata")["name"], pod.at("metadata")["namespace"] = fmt.Sprint("pod-", containers.Add(1)), set.text("metadata.namespace")
		pod.at("spec")["volumes"] = append(pod.list("spec.volumes"), object{"name": "data", "persistentVolumeClaim": object{"claimName": "data"}})
		pods += "---\n" + string(must(yaml.Marshal(pod)))
	}
	return pods
}
