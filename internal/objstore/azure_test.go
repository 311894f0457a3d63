package objstore

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"

	"ottla/internal/testkit/s3test"
)

// inAzure returns the changes for a container with the key of its account, and then more.
func inAzure(more ...string) []string {
	return append([]string{"url=azure://" + s3test.Account + "/" + s3test.Bucket + "/pre/fix", "access.key="}, more...)
}

func TestAzurite(t *testing.T) {
	server, client := s3test.Azurite(t)
	openWith := func(changes ...string) *Bucket { return open(t, server.Addr, inAzure(changes...)...) }
	signed := func(p sas.ContainerPermissions, lifetime time.Duration) *Bucket {
		address, err := client.GetSASURL(p, time.Now().Add(lifetime), nil)
		must(t, err)
		return openWith("secret.key=", "sas.token="+address[strings.Index(address, "?"):])
	}
	all := sas.ContainerPermissions{Read: true, Write: true, List: true, Delete: true}
	t.Run("shared key", func(t *testing.T) { conformance(t, openWith()) })
	t.Run("SAS", func(t *testing.T) { conformance(t, signed(all, time.Hour)) })
	t.Run("writers", func(t *testing.T) { writeAndDelete(t, openWith()) })
	t.Run("mistakes", func(t *testing.T) {
		for want, s := range map[string]Store{
			"is a key of the account": openWith("secret.key=d3Jvbmc="),
			"has no container other":  openWith("url=azure://" + s3test.Account + "/other"),
			"has not expired":         signed(all, -time.Hour),
		} {
			for _, err := range everyCall(t.Context(), s) {
				wantError(t, err, want)
			}
		}
	})
	t.Run("rights", func(t *testing.T) {
		steps, _ := signed(sas.ContainerPermissions{Tag: true}, time.Hour).Check(t.Context(), "check")
		for i, permission := range []string{"write", "read", "list", "delete"} {
			wantError(t, steps[i].Err, "the permission "+permission)
		}
	})
	t.Run("body changes on its way", func(t *testing.T) {
		var reads byte
		wantError(t, openWith().Put(t.Context(), "a", readerAt(func(p []byte, _ int64) (int, error) {
			reads++
			return copy(p, []byte{reads}), nil
		}), 1), "the server says: 400")
	})
}

// No such answer may look like a missing, short or unlisted object, or show the token.
func TestBadAnswersOfAzure(t *testing.T) {
	for _, c := range []struct {
		get, list string
		handle    http.HandlerFunc
	}{
		{"does not answer as Azure", "does not answer as Azure", http.NotFound},
		{"does not answer as Azure", "does not answer as Azure", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.String(), http.StatusFound) }},
		{"overloaded", "overloaded", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }},
		{"not the range", "not a listing", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "<html>0123</html>") }},
		{"ottla.bucket.endpoint", "ottla.bucket.endpoint", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
		{"no answer", "no answer", func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			io.WriteString(conn, "not HTTP\r\n")
			conn.Close()
		}},
		{"broke off", "broke off", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Range", "bytes 2-4/10")
			w.Header().Set("Content-Length", "3")
			io.WriteString(w, "2")
		}},
	} {
		s := open(t, mock(t, c.handle), inAzure("secret.key=", "sas.token=sig=hunter2")...)
		_, errGet := get(t.Context(), s, "a", 2, 3)
		_, errList := list(t.Context(), s, "")
		_, errFolders := s.Folders(t.Context(), "")
		wantError(t, errGet, c.get)
		wantError(t, errList, c.list)
		wantError(t, errFolders, c.list)
		err := errors.Join(errGet, errList, errFolders)
		if errors.Is(err, ErrNotFound) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("%v looks like damage, or has the token", err)
		}
	}
}

func TestPagesOfAzure(t *testing.T) {
	s := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
		name, next := "a", "b"
		if r.FormValue("marker") == "b" {
			name, next = "b", ""
		}
		fmt.Fprintf(w, `<EnumerationResults><Blobs><BlobPrefix><Name>pre/fix/%[1]s/</Name></BlobPrefix>
			<Blob><Name>pre/fix/%[1]s/1</Name><Properties><Content-Length>7</Content-Length></Properties></Blob>
			</Blobs><NextMarker>%s</NextMarker></EnumerationResults>`, name, next)
	}), inAzure()...)
	objects, errList := list(t.Context(), s, "")
	if folders, err := s.Folders(t.Context(), ""); objects != "a/1:7 b/1:7" || fmt.Sprint(folders) != "[a b]" {
		t.Errorf("%s, %v; %s, %v", objects, errList, folders, err)
	}
}

// TestIdentities has a service that fails, then gives a token that has expired, then one that lasts.
func TestIdentities(t *testing.T) {
	tokenFile := filepath.Join(t.TempDir(), "token")
	for _, source := range []string{"instance-role", "web-identity"} {
		var issued atomic.Int64
		addr, trust := tlsMock(t, func(w http.ResponseWriter, r *http.Request) {
			if !strings.HasSuffix(r.URL.Path, "/token") {
				io.WriteString(w, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
				return
			}
			switch n := issued.Add(1); {
			case n == 1, r.FormValue("client_id") != "writer":
				http.Error(w, `{"error_description":"unknown identity"}`, http.StatusBadRequest)
			case r.URL.Path == "/metadata/identity/oauth2/token" && r.Header.Get("Metadata") == "true":
				fmt.Fprintf(w, `{"expires_in":"3600","expires_on":"%d","access_token":"%d"}`, time.Now().Unix()+(n-2)*3600-1, n)
			case r.URL.Path == "/tenant/oauth2/v2.0/token" && r.FormValue("client_assertion") == fmt.Sprint(n-1):
				fmt.Fprintf(w, `{"expires_in":%d,"access_token":"%d"}`, (n-2)*3600-1, n)
			}
		})
		s := open(t, addr, inAzure(from(source, trust, "endpoint=https://"+addr, "credentials.endpoint=https://"+addr,
			"AZURE_CLIENT_ID=writer", "AZURE_TENANT_ID=tenant", "AZURE_FEDERATED_TOKEN_FILE="+tokenFile)...)...)
		for i, want := range []string{"", "2", "3", "3"} {
			must(t, os.WriteFile(tokenFile, fmt.Appendln(nil, i), fileMode))
			if got, err := get(t.Context(), s, "a", 0, -1); got != want || errors.Is(err, errNoCredentials) != (i == 0) {
				t.Errorf("%s, call %d: token %q, %v", source, i, got, err)
			}
		}
	}
}

// This test makes no request.
func TestAccountURL(t *testing.T) {
	for changes, want := range map[string]string{
		"endpoint=":                                      "https://ottlatest.blob.core.windows.net",
		"endpoint=https://ottlatest.example/":            "https://ottlatest.example",
		"endpoint=https://blobs.example":                 "https://blobs.example/ottlatest",
		"endpoint=https://blobs.example addressing=host": "https://blobs.example",
	} {
		if got := open(t, "", inAzure(strings.Fields(changes)...)...).azure.cfg.Endpoint; got != want {
			t.Errorf("%s: %s", changes, got)
		}
	}
}
