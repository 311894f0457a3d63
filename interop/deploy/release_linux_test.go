package deploy

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/interop/target"
)

const (
	machine    = "10.200.0.1"
	repository = "registry.example.com/ottla"
	// small lets the pods of several tests fit on two processors.
	small  = " --set={brokers,controllers}.resources.requests.{cpu=80m,memory=64Mi} "
	orders = ` --set-json 'apply.topics=[{"name":"orders","partitions":6}]' `
)

var kubernetes struct {
	sync.Once
	err error
}

func needKubernetes(t *testing.T) {
	begin(t)
	if _, err := os.Stat("/sys/fs/cgroup/memory"); err != nil {
		target.Missing(t, "a machine with version 1 of control groups")
	}
	programs, containerd := filepath.Dir(peer(t, "kubelet")), target.Installed(t, "containerd", "usr")
	kubernetes.Do(func() {
		os.Setenv("PATH", strings.Join([]string{"/run/bin", programs, containerd + "/bin", os.Getenv("PATH")}, ":"))
		os.Setenv("KUBECONFIG", "/run/kubernetes/kubeconfig.yaml")
		_, kubernetes.err = try("sh", "-ec", `mkdir /run/bin; ln -s "$0" /run/bin/ottla; kubernetes/start.sh "$1"`, ottla(), containerd+"/lib/cni")
		if kubernetes.err == nil {
			kubernetes.err = push(ottla()+".oci.tar", version, parse(read(chart + "/Chart.yaml"))[0].text("appVersion"))
		}
	})
	check(t, kubernetes.err)
}

// push gives the machine the image of a release, as if it had pulled it from repository.
func push(archive, version, tag string) error {
	_, err := try("sh", "-ec", `ctr -n k8s.io images import "$0"; ctr -n k8s.io images tag $(ctr -n k8s.io images list -q | grep "/ottla:$1") "$2"`, archive, version, repository+":"+tag)
	return err
}

// blocks returns the code in a language that stands below a heading of the manual.
func blocks(heading, language string) (code []string) {
	_, text, found := strings.Cut(read("../../docs/kubernetes.md"), "# "+heading+"\n")
	if !found {
		panic("the manual has no heading " + heading)
	}
	text, _, _ = strings.Cut(text, "\n##")
	for _, block := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(text, -1) {
		code = append(code, block[1])
	}
	return code
}

// release is the chart in a namespace of its own, which replaces kafka in all commands.
type release struct {
	*testing.T
	namespace   string
	dir         string // of the commands
	producerLog target.Output
}

func newRelease(t *testing.T, namespace string) *release {
	needKubernetes(t)
	r := &release{T: t, namespace: namespace, dir: t.TempDir()}
	r.useChartOf("../..")
	r.sh("kubectl create namespace " + namespace + "; kubectl label namespace " + namespace + " pod-security.kubernetes.io/enforce=restricted")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(try(r.command("kubectl get pods -n kafka; kubectl events -n kafka | tail; kubectl logs -n kafka --prefix --ignore-errors -l app.kubernetes.io/name | cut -c-400")...))
		}
		try(r.command("kubectl delete statefulset -n kafka --all --cascade=orphan; kubectl delete pods -n kafka --all --grace-period=1")...)
	})
	return r
}

func (r *release) useChartOf(checkout string) {
	run(r.T, "ln", "-sfn", must(filepath.Abs(checkout+"/packaging")), r.dir+"/packaging")
}

// command has the shell functions of the manual.
func (r *release) command(script string) []string {
	own := strings.NewReplacer("-n kafka", "-n "+r.namespace, "kafka.svc", r.namespace+".svc")
	return []string{"env", "-C", r.dir, "bash", "-ec", own.Replace(blocks("Kubernetes", "sh")[1] + script)}
}

func (r *release) sh(script string) string {
	r.Helper()
	defer func(began time.Time) { r.Logf("%3.0f s  %.100q", time.Since(began).Seconds(), script) }(time.Now())
	return run(r.T, r.command(script)...)
}

func (r *release) refuses(reason, script string) {
	r.Helper()
	refused(r.T, reason, r.command(script)...)
}

// await repeats a script until it succeeds.
func (r *release) await(script string) {
	r.Helper()
	eventually(r.T, func() error { _, err := try(r.command(script)...); return err })
}

// follow writes the values below a heading of the manual, if it has any, to values.yaml, and runs its commands.
func (r *release) follow(heading string) string {
	r.Helper()
	if values := blocks(heading, "yaml"); len(values) > 0 {
		check(r.T, os.WriteFile(r.dir+"/values.yaml", []byte(strings.Join(values, "")), 0o600))
	}
	return r.sh(strings.Join(blocks(heading, "sh"), ""))
}

func (r *release) install(flags string) {
	r.Helper()
	r.sh("helm install ottla packaging/helm/ottla -n kafka --wait --set image.repository=" + repository + small + orders + flags)
	r.await("admin topic describe orders")
	r.healthy()
}

func (r *release) healthy() {
	r.Helper()
	r.sh("kubectl rollout status -n kafka statefulset/ottla; admin cluster health --wait --wait-timeout 3m")
}

func (r *release) get(what string) object {
	r.Helper()
	return parse(run(r.T, r.command("kubectl get -n kafka -o json "+what)...))[0]
}

// pods returns those of the nodes.
func (r *release) pods() objects { return r.get("pods -l ottla/controllers").list("items") }

func (r *release) secret(ref object) string {
	return string(must(base64.StdEncoding.DecodeString(r.get("secret " + ref.text("name")).at("data")[ref.text("key")].(string))))
}

func containerOf(pod object) string {
	return strings.TrimPrefix(pod.list("status.containerStatuses")[0].text("containerID"), "containerd://")
}

// withoutRestart fails if the change replaces a node's process, or is about to.
func (r *release) withoutRestart(change func()) {
	r.Helper()
	state := func() (text string) {
		for _, pod := range r.pods() {
			text += fmt.Sprintln(containerOf(pod), pod.text("metadata.deletionTimestamp"))
		}
		return text + r.get("statefulset ottla").text("spec.template")
	}
	before := state()
	change()
	if state() != before {
		r.Error("the pods have changed")
	}
}

// signal sends a signal to the process of a pod, and waits until another one is ready.
func (r *release) signal(name, signal string) {
	r.Helper()
	pod := r.get("pod " + name)
	restarts := pod.list("status.containerStatuses")[0]["restartCount"].(int)
	wait := "; kubectl wait -n kafka --timeout 5m pod/" + name + " --for "
	r.sh(fmt.Sprint("ctr -n k8s.io tasks kill -s ", signal, " ", containerOf(pod), wait, "'jsonpath={..restartCount}'=", restarts+1, wait, "condition=Ready"))
}
