package objstore

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// tlsMock returns the address of a server with TLS, and the change that trusts it.
func tlsMock(t *testing.T, handle http.HandlerFunc) (addr, trust string) {
	server := httptest.NewUnstartedServer(handle)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), fileMode))
	return server.Listener.Addr().String(), "ca.file=" + file
}

// mockProxy wants the password "hunter2#". It makes tunnels only to server.
func mockProxy(t *testing.T, server string) string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("id:hunter2#")):
			w.WriteHeader(http.StatusProxyAuthRequired)
		case r.Method != http.MethodConnect || r.Host != server:
			w.WriteHeader(http.StatusForbidden)
		default:
			to, err := net.Dial("tcp", server)
			if err != nil {
				t.Error(err)
				return
			}
			from, _, _ := http.NewResponseController(w).Hijack()
			io.WriteString(from, "HTTP/1.1 200 OK\r\n\r\n")
			go io.Copy(from, to)
			io.Copy(to, from)
			to.Close()
			from.Close()
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String()
}

// The stores of this test can dial only the proxy.
func TestProxy(t *testing.T) {
	server, trust := tlsMock(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			issueSession(w, "AssumeRole", "writer", time.Hour)
		}
	})
	proxy := mockProxy(t, server)
	right, wrong := "proxy.url=http://id:hunter2%23@"+proxy, "proxy.url=http://id:hunter2@"+proxy
	must(t, put(t.Context(), open(t, proxy, right, trust, "endpoint=https://"+server, "role.arn=writer", "role.endpoint=https://"+server), "a", "x"))

	for _, c := range [][3]string{
		{wrong, "https://" + server, "correct user and password in ottla.bucket.proxy.url"},
		{wrong, "http://" + server, "correct user and password in ottla.bucket.proxy.url"},
		{right, "https://" + proxy, "check that it allows and can reach this server"},
		{strings.Replace(right, "http", "https", 1), "https://" + server, "cannot be reached: check ottla.bucket.proxy.url"},
	} {
		err := put(t.Context(), open(t, proxy, c[0], "endpoint="+c[1]), "a", "x")
		wantError(t, err, c[2])
		if strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("the password is in %v", err)
		}
	}
}

// One mock is proxy and metadata service. Only a request to a proxy has a whole URL.
func TestMetadataServiceIsReachedDirectly(t *testing.T) {
	hideContainerRole(t)
	addr := mock(t, func(w http.ResponseWriter, r *http.Request) {
		if metadata := strings.HasPrefix(r.URL.Path, "/latest/"); metadata == r.URL.IsAbs() {
			t.Errorf("a request for %s", r.URL)
		} else if strings.HasSuffix(r.URL.Path, "/writer") {
			io.WriteString(w, `{"Code":"Success","AccessKeyId":"id","SecretAccessKey":"secret"}`)
		} else {
			io.WriteString(w, "writer")
		}
	})
	must(t, put(t.Context(), open(t, addr, from("instance-role", "credentials.endpoint=http://"+addr, "proxy.url=http://"+addr)...), "a", "x"))
}
