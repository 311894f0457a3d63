package objstore

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/internal/testkit/s3test"
)

// mock serves one request at a time, and returns its address.
func mock(t *testing.T, handle http.HandlerFunc) string {
	var mu sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		handle(w, r)
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestOneRequestForEachCall(t *testing.T) {
	requests := make(chan *http.Request, 100)
	s := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
		requests <- r
		io.Copy(io.Discard, r.Body)
		switch {
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		case r.FormValue("continuation-token") == "2":
			io.WriteString(w, "<ListBucketResult><Contents><Key>pre/fix/b</Key></Contents></ListBucketResult>")
		case r.FormValue("list-type") != "":
			io.WriteString(w, "<ListBucketResult><Contents><Key>pre/fix/</Key></Contents><Contents><Key>pre/fix/a</Key></Contents>"+
				"<IsTruncated>true</IsTruncated><NextContinuationToken>2</NextContinuationToken></ListBucketResult>")
		case r.Method == http.MethodGet:
			http.ServeContent(w, r, "", time.Now(), strings.NewReader("0123456789"))
		}
	}))
	_, err := get(t.Context(), s, "a", 2, 3)
	must(t, errors.Join(err, s.Delete(t.Context(), "a")))
	if got, err := list(t.Context(), s, ""); got != "a:0 b:0" {
		t.Errorf("two pages: %s, %v", got, err)
	}
	must(t, put(t.Context(), s, "a", strings.Repeat("x", 17<<20))) // above the library's size of a part
	close(requests)
	methods, connections := "", map[string]bool{}
	for r := range requests {
		methods, connections[r.RemoteAddr] = methods+r.Method+" ", true
		if r.Method == http.MethodPut && (r.Header.Get("X-Amz-Content-Sha256") != "UNSIGNED-PAYLOAD" || !strings.Contains(r.Header.Get("Authorization"), "content-md5")) {
			t.Errorf("PUT has %v", r.Header)
		}
	}
	if methods != "GET DELETE GET GET PUT " || len(connections) != 1 {
		t.Errorf("%son %d connections", methods, len(connections))
	}
}

// None of these answers may look like a missing or short object, which would be damage.
func TestBadAnswers(t *testing.T) {
	for want, handle := range map[string]http.HandlerFunc{
		"does not answer as an S3 server": http.NotFound,
		"overloaded":                      func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
		"not the range":                   func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "0123456789") },
		"no answer":                       func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"broke off": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Range", "bytes 2-4/10")
			w.Header().Set("Content-Length", "3")
			w.WriteHeader(http.StatusPartialContent)
			io.WriteString(w, "2")
		},
		"set ottla.bucket.region to eu-west-1": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
			http.Error(w, "<Error><Code>PermanentRedirect</Code></Error>", http.StatusMovedPermanently)
		},
	} {
		_, err := get(t.Context(), open(t, mock(t, handle)), "a", 2, 3)
		wantError(t, err, want)
		if errors.Is(err, ErrNotFound) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%v looks like damage", err)
		}
	}
}

// A server with TLS answers plain HTTP and resets the connection, before or after its answer is read.
func TestResetDuringAnAnswer(t *testing.T) {
	for _, err := range []error{&net.OpError{Op: "read", Err: errors.New("connection reset by peer")}, io.ErrUnexpectedEOF} {
		wantError(t, new(s3).explain(OpPut, "a", err), "ottla.bucket.endpoint")
	}
}

func TestPrivateAuthority(t *testing.T) {
	addr, trust := tlsMock(t, func(http.ResponseWriter, *http.Request) {})
	must(t, put(t.Context(), open(t, addr, "endpoint=https://"+addr, trust), "a", "x"))
	wantError(t, put(t.Context(), open(t, addr, "endpoint=https://"+addr), "a", "x"), "ottla.bucket.ca.file")
	wantError(t, put(t.Context(), open(t, addr), "a", "x"), "ottla.bucket.endpoint")
}

func hideContainerRole(t *testing.T) {
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, "") // the library reads them
	}
}

// TestRoles has a service that fails, then gives a key that is due for renewal, then one that lasts.
func TestRoles(t *testing.T) {
	hideContainerRole(t)
	tokenFile := filepath.Join(t.TempDir(), "token")
	for source, env := range map[string][]string{"instance-role": nil, "web-identity": {"AWS_WEB_IDENTITY_TOKEN_FILE=" + tokenFile, "AWS_ROLE_ARN=writer"}} {
		issued := 0
		issue := func(w http.ResponseWriter, format string) {
			issued++
			if issued == 1 {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			fmt.Fprintf(w, format, issued, time.Now().Add(time.Duration(issued-2)*time.Hour).Format(time.RFC3339))
		}
		addr := mock(t, func(w http.ResponseWriter, r *http.Request) {
			const roles = "/latest/meta-data/iam/security-credentials/"
			switch {
			case r.URL.Path == "/latest/api/token", r.URL.Path == roles:
				io.WriteString(w, "writer")
			case r.URL.Path == roles+"writer":
				issue(w, `{"Code":"Success","AccessKeyId":"id","SecretAccessKey":"secret","Token":"%d","Expiration":%q}`)
			case r.FormValue("RoleArn") == "writer" && r.FormValue("WebIdentityToken") == fmt.Sprint(issued):
				issue(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
					<AccessKeyId>id</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>%d</SessionToken><Expiration>%s</Expiration>
					</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
			default:
				io.WriteString(w, r.Header.Get("X-Amz-Security-Token"))
			}
		})
		s := open(t, addr, from(source, append(env, "credentials.endpoint=http://"+addr)...)...)
		for i, want := range []string{"", "2", "3", "3"} {
			must(t, os.WriteFile(tokenFile, fmt.Appendln(nil, i), fileMode))
			if got, err := get(t.Context(), s, "a", 0, -1); got != want || errors.Is(err, errNoCredentials) != (i == 0) {
				t.Errorf("%s, call %d: session %q, %v", source, i, got, err)
			}
		}
	}
}

// TestAssumeRole has a source whose keys are due for renewal at once, and a role that is first
// refused, then due for renewal, then lasts. The role's session is that of the source which signed for it.
func TestAssumeRole(t *testing.T) {
	tokenFile, sessions := filepath.Join(t.TempDir(), "token"), 0
	must(t, os.WriteFile(tokenFile, []byte("token"), fileMode))
	addr := mock(t, func(w http.ResponseWriter, r *http.Request) {
		session := r.Header.Get("X-Amz-Security-Token")
		switch action := r.FormValue("Action"); {
		case action == "":
			io.WriteString(w, session)
		case action == "AssumeRoleWithWebIdentity":
			sessions++
			issueSession(w, action, fmt.Sprint(sessions), 0)
		case session == "1", r.FormValue("RoleArn") != "writer", r.FormValue("ExternalId") != "x", r.FormValue("RoleSessionName") == "",
			!strings.Contains(r.Header.Get("Authorization"), "/"+s3test.Region+"/sts/"):
			http.Error(w, "<Error><Code>AccessDenied</Code><Message>not trusted</Message></Error>", http.StatusForbidden)
		default:
			issueSession(w, action, "writer-"+session, time.Duration(sessions-2)*time.Hour)
		}
	})
	s := open(t, addr, from("web-identity", "AWS_WEB_IDENTITY_TOKEN_FILE="+tokenFile, "credentials.endpoint=http://"+addr,
		"role.arn=writer", "role.external.id=x", "role.endpoint=http://"+addr)...)
	_, err := get(t.Context(), s, "a", 0, -1)
	wantError(t, err, "ottla.bucket.role.endpoint (not trusted)")
	for _, want := range []string{"writer-2", "writer-3", "writer-3"} {
		if got, err := get(t.Context(), s, "a", 0, -1); got != want {
			t.Errorf("session %q, %v, want %s", got, err, want)
		}
	}
}

func issueSession(w io.Writer, action, token string, lifetime time.Duration) {
	fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials>
		<AccessKeyId>id</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>%s</SessionToken><Expiration>%s</Expiration>
		</Credentials></%[1]sResult></%[1]sResponse>`, action, token, time.Now().Add(lifetime).Format(time.RFC3339))
}

func TestConfigurationMistakes(t *testing.T) {
	addr := mock(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("a request for %s", r.URL) })
	for want, changes := range map[string][]string{
		"an S3 bucket needs credentials":          from("static", "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=hunter2"),
		"needs the variables AWS_ACCESS_KEY_ID":   from("environment"),
		"needs the variables AWS_WEB_IDENTITY":    from("web-identity"),
		"needs ottla.bucket.credentials.endpoint": from("web-identity", "AWS_WEB_IDENTITY_TOKEN_FILE=f", "AWS_ROLE_ARN=r"),
		"or choose web-identity":                  from("instance-role", "AWS_WEB_IDENTITY_TOKEN_FILE=f", "credentials.endpoint=http://"+addr),
		"or choose static":                        {"credentials=environment"},
		"the place of the bucket is unknown":      {"endpoint=", "region="},
		"no certificate in PEM":                   {"ca.file=s3.go"},
		"without user, bucket or path":            {"endpoint=http://id:hunter2@" + addr},
		"must be https://HOST":                    {"endpoint=" + addr},
		"the key in ottla.bucket.access.key":      {"url=s3://id:hunter2@logs"},
		"or file:///FOLDER":                       {"url=http://" + addr + "/logs"},
		"an absolute folder":                      {"url=file://logs"},
		"empty or begins with a dot":              {"url=s3://logs/a//b"},
		"must be http://[USER:PASSWORD@]HOST":     {"proxy.url=id:hunter2@" + addr},
		"percent-encode the password":             {"proxy.url=http://id:1#hunter2@" + addr},
		"needs ottla.bucket.encryption=sse-kms":   {"encryption.kms.key.id=k"},
		"need ottla.bucket.role.arn":              {"role.external.id=x"},
		"needs ottla.bucket.role.endpoint":        {"role.arn=r"},
		"remove it for an s3://":                  {"sas.token=sig=hunter2"},
		"must be azure://ACCOUNT/CONTAINER":       inAzure("url=azure://account/logs?sig=hunter2"),
		"only the names":                          inAzure("url=azure://account.example/logs"),
		"remove them for an azure://":             inAzure("encryption=sse-s3"),
		"one kind of credentials":                 inAzure("sas.token=sig=hunter2"),
		"no connection string":                    inAzure("secret.key=AccountKey=hunter2;"),
		"what follows the ?":                      inAzure("secret.key=", "sas.token=http://"+addr+"/logs?sv=1&sig=hunter2"),
		"set OTTLA_BUCKET_SECRET_KEY":             inAzure(from("environment")...),
		"needs https":                             inAzure(from("instance-role", "credentials.endpoint=http://"+addr)...),
		"needs the variables AZURE_":              inAzure(from("web-identity", "endpoint=https://"+addr)...),
		"shorter than 3":                          {"url=s3://a"},
	} {
		_, err := tryOpen(t, addr, changes...)
		wantError(t, err, want)
		if strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("the secret is in %v", err)
		}
	}
}
