package mirror

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/security"
	"ottla/internal/service"
	"ottla/internal/vfs"
)

// mskAddr is never looked up: it leads to the mock. The login takes its region from it.
const mskAddr = "b-1.mock.kafka.eu-west-1.amazonaws.com:9098"

// amazon has a broker and a token service on loopback. Each key of that service has expired at once.
type amazon struct {
	broker net.Listener
	tokens *httptest.Server
	issued atomic.Int32
	// logins gets the signed request of each.
	logins chan map[string]string
}

func newAmazon(t *testing.T) *amazon {
	broker, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	a := &amazon{broker: broker, logins: make(chan map[string]string, 16)}
	routes := http.NewServeMux()
	routes.HandleFunc("/", a.issue)
	routes.HandleFunc("/latest/", a.describeInstance)
	a.tokens = httptest.NewServer(routes)
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := broker.Accept(); err == nil; conn, err = broker.Accept() {
			serving.Go(func() { a.serve(conn) })
		}
	})
	t.Cleanup(func() {
		a.tokens.Close()
		_ = broker.Close()
		serving.Wait()
	})
	return a
}

// issue names each key after what the request has shown.
func (a *amazon) issue(w http.ResponseWriter, r *http.Request) {
	action, proof := r.FormValue("Action"), r.FormValue("WebIdentityToken")
	if _, signed, found := strings.Cut(r.Header.Get("Authorization"), "Credential="); found {
		proof, _, _ = strings.Cut(signed, "/")
	}
	_, _ = fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials><AccessKeyId>%s.%d</AccessKeyId>`+
		`<SecretAccessKey>s</SecretAccessKey><SessionToken>session</SessionToken><Expiration>2001-01-01T00:00:00Z</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
		action, proof, a.issued.Add(1))
}

// describeInstance is the metadata service of EC2, in version 2.
func (a *amazon) describeInstance(w http.ResponseWriter, r *http.Request) {
	const roles = "/latest/meta-data/iam/security-credentials/"
	switch {
	case r.Method == http.MethodPut && r.URL.Path == "/latest/api/token":
		_, _ = io.WriteString(w, "token")
	case r.Header.Get("X-Aws-Ec2-Metadata-Token") != "token":
		w.WriteHeader(http.StatusUnauthorized)
	case r.URL.Path == roles:
		_, _ = io.WriteString(w, "node")
	case r.URL.Path == roles+"node":
		_, _ = fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"node.%d","SecretAccessKey":"s","Token":"session","Expiration":"2001-01-01T00:00:00Z"}`, a.issued.Add(1))
	}
}

// dial reaches nothing but the mocks.
func (a *amazon) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if addr == mskAddr {
		addr = a.broker.Addr().String()
	} else if addr != a.tokens.Listener.Addr().String() {
		return nil, fmt.Errorf("%s is no mock", addr)
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

// serve ends the connection after one request for metadata, so that the next needs a new login.
func (a *amazon) serve(conn net.Conn) {
	defer conn.Close()
	for size, done := make([]byte, 4), false; !done; {
		if _, err := io.ReadFull(conn, size); err != nil {
			return
		}
		r := kbin.Reader{Src: make([]byte, binary.BigEndian.Uint32(size))}
		if _, err := io.ReadFull(conn, r.Src); err != nil {
			return
		}
		req, version, correlation := kmsg.RequestForKey(r.Int16()), r.Int16(), r.Int32()
		r.NullableString()
		req.SetVersion(version)
		resp := req.ResponseKind()
		switch resp := resp.(type) {
		case *kmsg.ApiVersionsResponse:
			for key, highest := range map[kmsg.Key]int16{kmsg.Metadata: 7, kmsg.SASLHandshake: 1, kmsg.SASLAuthenticate: 1} {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: highest})
			}
		case *kmsg.SASLAuthenticateResponse:
			var signed map[string]string
			if json.Unmarshal(r.Bytes(), &signed) != nil {
				return
			}
			a.logins <- signed
			resp.SASLAuthBytes = []byte(`{"version":"2020_10_22"}`)
		case *kmsg.MetadataResponse:
			resp.ClusterID, done = new("msk"), true
		}
		if _, err := conn.Write(kbin.AppendBytes(nil, resp.AppendTo(kbin.AppendInt32(nil, correlation)))); err != nil {
			return
		}
	}
}

func TestIAMLogin(t *testing.T) {
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, "") // the library would prefer them to the mock
	}
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte("pod"), 0o600); err != nil {
		t.Fatal(err)
	}
	const key, role = `awsRoleAccessKeyId="mine" awsRoleSecretAccessKey="s" `, `awsRoleArn="arn:aws:iam::1:role/mirror" `
	for _, c := range []struct{ allowed, options, keys, refusal string }{
		{allowed: "none", options: key, keys: "mine mine"},
		{allowed: "none", options: key + role, keys: "mine.1 mine.2"},
		{allowed: "web-identity", keys: "pod.1 pod.2"},
		{allowed: "web-identity", options: role, keys: "pod.1.2 pod.3.4"},
		{allowed: "instance-role", keys: "node.1 node.2"},
		{allowed: "instance-role", options: role, keys: "node.1.2 node.3.4"},
		{allowed: "none", refusal: "do not lend their own identity"},
		{allowed: "none", options: role, refusal: "do not lend their own identity"},
		{allowed: "web-identity", options: `awsRoleAccessKeyId="half"`, refusal: "needs both"},
		{allowed: "web-identity", options: `awsProfileName="other"`, refusal: "no option awsProfileName"},
		{allowed: "web-identity", options: `awsStsRegion="elsewhere.test/"`, refusal: "is no region"},
	} {
		a := newAmazon(t)
		cfg := config.MirrorAWS{Credentials: c.allowed, CredentialsEndpoint: a.tokens.URL, RoleEndpoint: a.tokens.URL}
		if c.allowed != "instance-role" {
			cfg.Variables = map[string]config.Secret{"AWS_WEB_IDENTITY_TOKEN_FILE": config.Secret(tokenFile), "AWS_ROLE_ARN": "arn:aws:iam::1:role/pod"}
		}
		s := &Service{closed: t.Context(), options: Options{Network: security.Env{Dial: a.dial, Now: time.Now}, AWS: cfg, FS: vfs.OS{}}}
		s.host = service.Host{Config: func() *config.Broker { return new(config.Broker) }, Elapsed: func() time.Duration { return 0 }}
		src, err := s.newSource(link.Link{Settings: link.Settings{From: []string{mskAddr}}}, encode(link.Login{Settings: map[string]string{
			"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "AWS_MSK_IAM",
			"sasl.jaas.config": "software.amazon.msk.auth.iam.IAMLoginModule required " + c.options + ";",
		}}))
		if (err != nil || c.refusal != "") && (c.refusal == "" || !strings.Contains(fmt.Sprint(err), c.refusal) || a.issued.Load() > 0) {
			t.Errorf("%+v: %v", c, err)
		}
		for _, want := range strings.Fields(c.keys) {
			if cluster, _, err := src.metadata(t.Context(), nil); cluster != "msk" {
				t.Fatalf("%+v: %v", c, err)
			}
			signed := <-a.logins
			if scope := signed["x-amz-credential"]; !strings.HasPrefix(scope, want+"/") || !strings.HasSuffix(scope, "/eu-west-1/kafka-cluster/aws4_request") ||
				(signed["x-amz-security-token"] == "session") != (want != "mine") {
				t.Errorf("%+v: %v, want the key %s", c, signed, want)
			}
		}
		src.close()
	}
}
