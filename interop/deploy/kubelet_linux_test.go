package deploy

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// release runs the pods of the rendered chart with podman, as a kubelet would.
type release struct {
	*testing.T
	objects objects
	secrets map[string]map[string]string
	pods    []*pod
	hosts   map[string]string // the address of each name
}

type pod struct {
	*container
	name, ip, data string
	spec           object
}

const hostIP = "10.88.0.1"

func install(t *testing.T, secrets map[string]map[string]string, flags ...string) *release {
	r := &release{T: t, objects: parse(run(t, template(t, append(flags, "-n", "kafka")...)...)), secrets: secrets, hosts: map[string]string{}}
	for _, set := range r.objects.all("StatefulSet") {
		service := r.objects.all("Service").where("metadata.name", set.text("spec.serviceName"))
		if set.text("spec.podManagementPolicy") != "Parallel" || service.text("spec.publishNotReadyAddresses") != "true" {
			t.Fatal("the nodes would wait for each other forever")
		}
		domain := set.text("spec.serviceName") + ".kafka.svc.cluster.local"
		for i := range set.value("spec.replicas").(int) {
			p := &pod{name: fmt.Sprint(set.text("metadata.name"), "-", i), ip: newAddress(), data: t.TempDir(), spec: set.at("spec.template.spec")}
			check(t, os.Chown(p.data, 0, p.spec.value("securityContext.fsGroup").(int)))
			check(t, os.Chmod(p.data, 0o770))
			r.pods, r.hosts[p.name+"."+domain] = append(r.pods, p), p.ip
			if i == 0 {
				r.hosts[domain] = p.ip
			}
		}
	}
	r.start(r.pods...)
	return r
}

func (p *pod) main() object { return p.spec.list("containers")[0] }

// start returns when the pods are ready.
func (r *release) start(pods ...*pod) {
	for _, p := range pods {
		r.launch(p)
	}
	for _, p := range pods {
		for _, kind := range []string{"startupProbe", "readinessProbe", "livenessProbe"} {
			get := p.main().at(kind + ".httpGet")
			port := p.main().list("ports").where("name", get.text("port")).text("containerPort")
			eventually(r.T, func() error {
				alive(r.T, p.Broker)
				_, err := probe(get.text("scheme")+"://"+p.ip+":"+port+get.text("path"), "")
				return err
			})
		}
	}
}

func (r *release) launch(p *pod) {
	argv := append(p.main().texts("command"), p.main().texts("args")...)
	options := []string{"--entrypoint", argv[0], "--hostname", p.name, "--ip", p.ip, "--read-only", "--cap-drop=all", "--security-opt=no-new-privileges",
		// Other pods remember the hardware address of an IP address.
		fmt.Sprintf("--mac-address=02:00:00:00:00:%02x", net.ParseIP(p.ip)[15]),
		"--user", p.spec.text("securityContext.runAsUser") + ":" + p.spec.text("securityContext.runAsGroup")}
	for name, ip := range r.hosts {
		options = append(options, "--add-host", name+":"+ip)
	}
	fields := map[string]string{"metadata.name": p.name, "status.hostIP": hostIP}
	for _, e := range p.main().list("env") {
		value := e.text("value") + fields[e.text("valueFrom.fieldRef.fieldPath")] + r.secret(e.at("valueFrom.secretKeyRef"))
		options = append(options, "-e", e.text("name")+"="+value)
		for i := range argv {
			argv[i] = strings.ReplaceAll(argv[i], "$("+e.text("name")+")", value)
		}
	}
	for _, mount := range p.main().list("volumeMounts") {
		options = append(options, "-v", r.volume(p, mount.text("name"))+":"+mount.text("mountPath"))
	}
	p.container = startContainer(r.T, options, argv[1:]...)
}

func (r *release) secret(ref object) string { return r.secrets[ref.text("name")][ref.text("key")] }

func (r *release) volume(p *pod, name string) string {
	if name == "data" {
		return p.data
	}
	v, files := p.spec.list("volumes").where("name", name), map[string]string{}
	if name := v.text("configMap.name"); name != "" {
		for key, content := range r.objects.all("ConfigMap").where("metadata.name", name).at("data") {
			files[key] = content.(string)
		}
	}
	for _, item := range v.list("secret.items") {
		files[item.text("path")] = r.secrets[v.text("secret.secretName")][item.text("key")]
	}
	return folder(r.T, files)
}

func (p *pod) preStop() []string {
	return append([]string{"podman", "exec", p.container.name}, p.main().texts("lifecycle.preStop.exec.command")...)
}

// dial reaches pods by their names.
func (r *release) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	if r.hosts[host] == "" {
		return nil, fmt.Errorf("no pod has the name %s", host)
	}
	return (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, r.hosts[host]+":"+port)
}

// probe returns the body of a page, and verifies no certificate.
func probe(url, authorization string) (string, error) {
	req := must(http.NewRequest(http.MethodGet, url, nil))
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	cl := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	resp, err := cl.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", url, resp.Status, body)
	}
	return string(body), err
}
