package target

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// StartKeycloak serves the realm "company" by HTTP at addr. The flags must have --hostname.
func StartKeycloak(t *testing.T, addresses *strings.Replacer, addr string, flags ...string) {
	home := filepath.Dir(Installed(t, "keycloak", ".stamp"))
	host, port, _ := strings.Cut(addr, ":")
	// Not by kc.sh, whose JVM would outlive it.
	argv := []string{"env", "KC_BOOTSTRAP_ADMIN_USERNAME=admin", "KC_BOOTSTRAP_ADMIN_PASSWORD=secret",
		Program(t, "java"), "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dkc.home.dir=" + home,
		"-Djava.util.logging.manager=org.jboss.logmanager.LogManager",
		"-Djava.util.concurrent.ForkJoinPool.common.threadFactory=io.quarkus.bootstrap.forkjoin.QuarkusForkJoinWorkerThreadFactory",
		"-jar", filepath.Join(home, "lib", "quarkus-run.jar"),
		"start", "--optimized", "--cache=local", "--http-enabled=true", "--http-host=" + host, "--http-port=" + port}
	Serve(t, "http://"+addr+"/realms/master", append(argv, flags...)...)
	createRealm(t, "http://"+addr, addresses)
}

// createRealm puts the addresses of the consoles into realm.json.
func createRealm(t *testing.T, keycloak string, addresses *strings.Replacer) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	login, err := http.PostForm(keycloak+"/realms/master/protocol/openid-connect/token", url.Values{
		"grant_type": {"password"}, "client_id": {"admin-cli"}, "username": {"admin"}, "password": {"secret"},
	})
	check(err)
	defer func() { _ = login.Body.Close() }()
	var tokens map[string]any
	check(json.NewDecoder(login.Body).Decode(&tokens))
	realm, err := os.ReadFile("../console/keycloak/realm.json")
	check(err)
	req, err := http.NewRequest(http.MethodPost, keycloak+"/admin/realms", strings.NewReader(addresses.Replace(string(realm))))
	check(err)
	req.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {fmt.Sprint("Bearer ", tokens["access_token"])}}
	resp, err := http.DefaultClient.Do(req)
	check(err)
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusCreated {
		t.Fatalf("creating the realm: %s", resp.Status)
	}
}

// Serve starts a program, and waits until it answers a URL.
func Serve(t *testing.T, ready string, argv ...string) {
	process, err := Spawn(argv...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		process.Kill()
		if t.Failed() {
			t.Log(process.Log())
		}
	})
	web := http.Client{Timeout: time.Minute}
	for tick, end := time.Tick(200*time.Millisecond), time.Now().Add(5*time.Minute); time.Now().Before(end); {
		select {
		case <-process.Done():
			t.Fatalf("the server of %s has ended", ready)
		case <-tick:
		}
		if resp, err := web.Get(ready); err == nil {
			if _ = resp.Body.Close(); resp.StatusCode == http.StatusOK {
				return
			}
		}
	}
	t.Fatalf("%s does not answer", ready)
}
