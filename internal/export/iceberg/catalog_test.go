package iceberg_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/oauth2/clientcredentials"

	"ottla/internal/export/iceberg"
	"ottla/internal/objstore"
	"ottla/internal/testkit/tabletest"
)

func TestRefusedTokenIsRenewedOnce(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden, iceberg.StatusTokenExpired} {
		issued, valid := 0, 1
		server, login := tabletest.NewCatalog("s3://lake/t"), iceberg.Login{OAuth: &clientcredentials.Config{TokenURL: "http://catalog/tokens"}}
		c, err := iceberg.Connect(t.Context(), login.Client(tabletest.Direct(func(w http.ResponseWriter, req *http.Request) {
			switch {
			case req.URL.Path == "/tokens":
				issued++
				fmt.Fprintf(w, "access_token=%d&expires_in=3600", issued)
			case req.Header.Get("Authorization") != fmt.Sprint("Bearer ", valid):
				io.Copy(io.Discard, req.Body)
				w.WriteHeader(status)
			default:
				server.ServeHTTP(w, req)
			}
		})), "http://catalog", "")
		must(t, err)
		valid = 2
		must(t, c.Create(t.Context(), iceberg.Name{"a", "t"}, byDay))
		valid = 0
		if _, err := c.Load(t.Context(), iceberg.Name{"a", "t"}, iceberg.RefSnapshots); !iceberg.HasStatus(err, status) || issued != 3 {
			t.Errorf("%v after %d tokens", err, issued)
		}
	}
}

func TestCreateGivesParentsAndLocation(t *testing.T) {
	for _, noParent := range []int{http.StatusNotFound, http.StatusConflict} {
		exists, location := map[string]bool{"": true}, ""
		c := connect(t, func(w http.ResponseWriter, req *http.Request) {
			var body struct {
				Namespace []string
				Location  string
			}
			json.NewDecoder(req.Body).Decode(&body)
			switch namespace, tables := strings.CutSuffix(strings.TrimPrefix(req.URL.Path, "/v1/namespaces/"), "/tables"); {
			case req.URL.Path == "/v1/config":
				io.WriteString(w, `{"overrides":{"namespace-separator":"%2E","number":1}}`)
			case body.Namespace != nil && !exists[strings.Join(body.Namespace[:len(body.Namespace)-1], ".")]:
				w.WriteHeader(noParent)
			case body.Namespace != nil:
				exists[strings.Join(body.Namespace, ".")] = true
			case !exists[namespace]:
				w.WriteHeader(http.StatusNotFound)
			case !tables:
				io.WriteString(w, `{"properties":{"location":"s3://lake/c.db/"}}`)
			case body.Location == "":
				w.WriteHeader(http.StatusBadRequest)
			default:
				location = body.Location
			}
		})
		if err := c.Create(t.Context(), iceberg.Name{"a", "b", "c", "t"}, byDay); err != nil || location != "s3://lake/c.db/t" {
			t.Errorf("%q, %v", location, err)
		}
	}
}

// vending returns a function that stores a file, and tells with which credentials.
func vending(t *testing.T, now *time.Time, answer func() string) func(context.Context, string) string {
	c := connect(t, func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("X-Iceberg-Access-Delegation") != "" {
			io.WriteString(w, answer())
		} else {
			io.WriteString(w, `{"defaults":{"client.region":"r"}}`)
		}
	})
	var used iceberg.Credentials
	storage := &iceberg.Storage{
		Vendor: &iceberg.Vendor{Catalog: c, Table: iceberg.Name{"a", "t"}, Now: func() time.Time { return *now }},
		Open: func(_ string, vended iceberg.Credentials) (objstore.Store, error) {
			used = vended
			return objstore.NewMem(), nil
		},
	}
	return func(ctx context.Context, location string) string {
		if err := storage.Put(ctx, location, strings.NewReader("x"), 1); errors.Is(err, iceberg.ErrUnsupported) {
			return err.Error()
		}
		return "<" + used.AccessKey + used.SessionToken + used.Region + used.SASToken + ">"
	}
}

func TestVendedCredentialsAreChosen(t *testing.T) {
	const scoped = `{"config":{"s3.access-key-id":"a","s3.session-token":"t"},"storage-credentials":[
		{"prefix":"s3://lake/t/data","config":{"s3.access-key-id":"c"}},{"prefix":"s3://lake/t","config":{"s3.access-key-id":"b"}}]}`
	for _, c := range []struct{ answer, location, want string }{
		{scoped, "s3://other/f", "<atr>"},
		{scoped, "s3://lake/t/metadata/f", "<br>"},
		{scoped, "s3://lake/t/data/f", "<cr>"},
		{"no request", "/lake/t/data/f", "<>"},
		{`{"config":{"adls.sas-token.a.dfs.core.windows.net":"sig"}}`, "abfss://c@a.dfs.core.windows.net/f", "<sig>"},
		{`{"config":{"s3.remote-signing-enabled":"true"}}`, "s3://lake/f", "only remote signing"},
		{`{"remote-signing-config":{}}`, "s3://lake/f", "only remote signing"},
		{`{}`, "s3://lake/f", "gives no credentials"},
	} {
		if got := vending(t, new(time.Now()), func() string { return c.answer })(t.Context(), c.location); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.location, got, c.want)
		}
	}
}

func TestVendedCredentialsAreRenewed(t *testing.T) {
	now, issued, got := time.Now(), 0, ""
	put := vending(t, &now, func() string {
		issued++
		return fmt.Sprintf(`{"config":{"s3.access-key-id":"%d","s3.session-token-expires-at-ms":"%d"}}`, issued, now.Add(time.Minute).UnixMilli())
	})
	failing, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ctx := range []context.Context{t.Context(), t.Context(), failing, t.Context()} {
		got += put(ctx, "s3://lake/f")
		now = now.Add(20 * time.Second)
	}
	if got != "<1r><1r><2r><3r>" {
		t.Error(got)
	}
}
