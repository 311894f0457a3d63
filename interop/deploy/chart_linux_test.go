package deploy

import (
	"fmt"
	"os"
	"regexp"
	"slices"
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
		"image.repository=":          "push the image",
		"replicas=3":                 "replicas",
		"controllers.count=2":        "must be one of",
		"controllers.count=5":        "add brokers",
		"apply.topics[0].replicas=1": "replicationFactor",
		"auth.secret=s":              "needs tls.secret",
		"auth.users={a}":             "need auth.secret",
		"sso.issuer=i":               "sso needs issuer",
		"sso.issuer=i,sso.clientId=c,sso.url=u,sso.secret=s":  "all rights",
		"auth.clientCertificates.caSecret=s":                  "needs auth.secret",
		"external.bootstrap.enabled=true":                     "need external.type",
		"external.externalTrafficPolicy=Local":                "set external.type",
		"external.externalTrafficPolicy=local":                "must be one of",
		"bucket.backup=true":                                  "bucket.url is missing",
		"external.type=NodePort":                              "anybody",
		"brokers.drained={1}":                                 "would run",
		`config.log\.dirs=/tmp`:                               "derives",
		`config.min\.insync\.replicas=4`:                      "brokers.count is 3",
		"fullnameOverride=Kafka":                              "becomes a host name",
		`brokers.rackFromZone=true,config.broker\.rack=a`:     "its own rack",
		"tls.caSecret=s":                                      "need tls.secret",
		`pod.labels.app\.kubernetes\.io/name=a`:               "selectors",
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
	contains(t, run(t, template(t, flags...)...), "auto.create.topics.enable=false", "principal: shop", `hostname":"k2.kafka.example.com`, "s3://my-bucket", "PodMonitor",
		"ottla.sso.other.client.ids=ottla-cli", "SCRAM-SHA-512,OAUTHBEARER", "key: cookie-keys")
}

// Two clusters in the chart of an application share nothing with it or with each other.
func TestSubchart(t *testing.T) {
	begin(t)
	parent := folder(t, map[string]string{"Chart.yaml": `{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [
{name: ottla, version: "*", alias: a}, {name: ottla, version: "*", alias: b, condition: b.enabled}]}`})
	check(t, os.CopyFS(parent+"/charts/ottla", os.DirFS(chart)))
	all := strings.ReplaceAll(read("testdata/secured.yaml"), "\n", "\n  ") + "image: {repository: ottla}\n  "
	values := file(t, "global: {team: a}\na:\n  "+all+"fullnameOverride: kafka\nb:\n  "+all+"nameOverride: events\n  enabled: true")
	rendered := run(t, peer(t, "helm"), "template", "app", parent, "-f", values)
	for _, part := range strings.Split(rendered, "# Source: shop/charts/")[1:] {
		own := map[byte]string{'a': "kafka", 'b': "app-events"}[part[0]]
		_, text, _ := strings.Cut(part, "\n")
		o := parse(text)[0]
		if !strings.HasPrefix(o.text("metadata.name"), own) || regexp.MustCompile(`[ "/=@]app(["\s]|-\d|\.default)`).MatchString(text) {
			t.Errorf("an object of %s has the name of the release:\n%.2000s", own, part)
		}
	}
	contains(t, rendered, "POD_NAME.kafka.default", "POD_NAME.app-events.default")
}

// A release of an earlier version keeps its pods and volumes only with these.
func TestNamesAndSelectorsStay(t *testing.T) {
	begin(t)
	set := parse(run(t, template(t, "--set", "pod.labels.team=shop")...)).all("StatefulSet").where("metadata.name", "ottla")
	const labels = "map[app.kubernetes.io/component:broker app.kubernetes.io/instance:ottla app.kubernetes.io/name:ottla ottla/controllers:3-combined"
	contains(t, set.text("spec.selector.matchLabels"), labels+"]")
	contains(t, set.text("spec.template.metadata.labels"), labels+" team:shop]")
}

func TestRackFromZone(t *testing.T) {
	begin(t)
	set := parse(run(t, template(t, "--set", "brokers.rackFromZone=true")...)).all("StatefulSet")[0]
	contains(t, set.text("spec.template.spec.containers"), "--set=broker.rack=$$ZONE", "topology.kubernetes.io/zone")
	check := set.list("spec.template.spec.initContainers")[0]["command"].([]any)[2].(string)
	run(t, "env", "ZONE=a", "sh", "-c", check)
	refused(t, "Label the machine m1", "env", "ZONE=", "MACHINE=m1", "sh", "-c", check)
}

func TestExternalTrafficPolicy(t *testing.T) {
	begin(t)
	const outside = "external.type=NodePort,external.insecure=true,external.bootstrap.enabled=true"
	for values, want := range map[string]int{outside: 0, outside + ",external.externalTrafficPolicy=Local": 4} {
		if got := strings.Count(run(t, template(t, "--set", values)...), "\n  externalTrafficPolicy: "); got != want {
			t.Errorf("%d services have a policy with %s, want %d", got, values, want)
		}
	}
}

func TestTLSSecretOfKubernetes(t *testing.T) {
	begin(t)
	for values, ca := range map[string]string{"tls.caSecret=": "pair", "tls.caSecret=root": "root"} {
		all := parse(run(t, template(t, "--set", "tls.secret=pair,tls.secretType=kubernetes.io/tls,monitoring.operator=true,"+values)...))
		mounted := map[string]string{}
		for _, v := range all.all("StatefulSet")[0].list("spec.template.spec.volumes") {
			for _, item := range v.list("secret.items") {
				mounted["/etc/ottla/"+v.text("name")+"/"+item.text("path")] = v.text("secret.secretName") + "/" + item.text("key")
			}
		}
		start := all.all("StatefulSet")[0].list("spec.template.spec.containers")[0].text("command")
		for _, name := range []string{"broker.properties", "admin.properties"} {
			stores := regexp.MustCompile(`(?s)` + name + ` <<.*?keystore.location=(\S+).*?truststore.location=(\S+)`).FindStringSubmatch(start)
			got := []string{mounted[stores[1]], mounted[strings.TrimSuffix(stores[1], "key")+"crt"], mounted[stores[2]]}
			if want := []string{"pair/tls.key", "pair/tls.crt", ca + "/ca.crt"}; !slices.Equal(got, want) || len(mounted) != len(want) {
				t.Errorf("%s with %s reads %v of %v", name, values, got, mounted)
			}
		}
		contains(t, all.all("PodMonitor")[0].text("spec.podMetricsEndpoints"), "key:ca.crt name:"+ca)
	}
}

func TestAPIServerAcceptsTheVariants(t *testing.T) {
	r := newRelease(t, "variants")
	apply := func(text string) string {
		return "kubectl -n kafka apply --warnings-as-errors --server-side --dry-run=server --validate=strict -f " + file(t, text)
	}
	for _, values := range []string{"testdata/single.yaml", "testdata/combined.yaml", "testdata/secured.yaml", file(t, strings.Join(blocks("Zones", "yaml"), ""))} {
		render := template(t, "-n", r.namespace, "--api-versions", "batch/v1/Job", "-f", values)
		text := run(t, render...)
		if text != run(t, render...) {
			t.Errorf("%s renders differently each time", values)
		}
		r.sh(apply(text + podsOf(text)))
	}
	r.refuses("violates PodSecurity", apply(podsOf(run(t, template(t, "-n", r.namespace, "--set", "pod.securityContext.runAsNonRoot=false")...))))
}

func TestPlacement(t *testing.T) {
	begin(t)
	const own = "pod.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=rack"
	pod := parse(run(t, template(t, "-f", file(t, blocks("Zones", "yaml")[1]), "--set", "pod.antiAffinity=required,"+own)...)).all("StatefulSet")[0].at("spec.template.spec")
	contains(t, pod.text("affinity"), "key:pool", "topologyKey:rack", "topologyKey:kubernetes.io/hostname")
	contains(t, pod.text("topologySpreadConstraints"), "DoNotSchedule", "app.kubernetes.io/component:broker")
}

// podsOf returns a pod of each StatefulSet. The API server checks pods more strictly than
// their templates.
func podsOf(rendered string) (pods string) {
	for _, set := range parse(rendered).all("StatefulSet") {
		pod := set.at("spec.template")
		pod["apiVersion"], pod["kind"] = "v1", "Pod"
		pod.at("metadata")["name"], pod.at("metadata")["namespace"] = fmt.Sprint("pod-", containers.Add(1)), set.text("metadata.namespace")
		pod.at("spec")["volumes"] = append(pod.list("spec.volumes"), object{"name": "data", "persistentVolumeClaim": object{"claimName": "data"}})
		delete(pod.at("spec"), "serviceAccountName") // a dry run creates none
		pods += "---\n" + string(must(yaml.Marshal(pod)))
	}
	return pods
}
