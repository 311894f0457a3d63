package tables

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	miniogo "github.com/minio/minio-go/v7"

	"ottla/internal/testkit/s3test"
	"ottla/interop/target"
)

const role = "arn:aws:iam::123456789012:role/test" // MinIO takes any

// isolated reports whether the test has a network of its own. If not, it runs the test again with one.
// Unity Catalog listens on all addresses, and a reader without an endpoint would turn to Amazon.
func isolated(t *testing.T, peer string) bool {
	const marker = "OTTLA_TABLES_ISOLATED"
	if !target.Long() {
		t.Skip("runs with OTTLA_TEST=long")
	}
	if os.Getenv(marker) != "" {
		return true
	}
	for _, name := range []string{peer, "minio", "tables"} {
		target.Installed(t, name, ".stamp")
	}
	if err := exec.Command("unshare", "--net", target.Program(t, "ip"), "link").Run(); err != nil {
		target.Missing(t, fmt.Sprintf("root, to make a network namespace (%v)", err))
	}
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "--net", "sh", "-ec", `ip link set lo up; exec "$@"`, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), marker+"=1", "OTTLA_BINARY="+binary, "OTTLA_PEERS=required")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

func answers(url string) bool {
	resp, err := http.Get(url)
	if err == nil {
		resp.Body.Close()
	}
	return err == nil
}

func (s site) request(method, url, token, body string) []byte {
	s.Helper()
	req, err := http.NewRequestWithContext(s.Context(), method, url, strings.NewReader(body))
	s.must(err)
	req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
	resp, err := http.DefaultClient.Do(req)
	s.must(err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode/100 != 2 {
		s.Fatalf("%s: %s %s, %v", url, resp.Status, answer, err)
	}
	return answer
}

func (s site) rsaKey() *rsa.PrivateKey {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	s.must(err)
	return key
}

// issuer is an OAuth server whose tokens end long before it says.
type issuer struct {
	url    string
	key    *rsa.PrivateKey
	issued atomic.Int32
}

func (s site) startIssuer() *issuer {
	i := &issuer{key: s.rsaKey()}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		i.issued.Add(1)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"bearer","expires_in":3600}`, i.token(20*time.Second))
	}))
	s.Cleanup(server.Close)
	i.url = server.URL
	return i
}

func (i *issuer) token(lifetime time.Duration) string {
	encode, now := base64.RawURLEncoding.EncodeToString, time.Now()
	text := encode([]byte(`{"alg":"RS256"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":"writer","iat":%d,"exp":%d}`, now.Unix(), now.Add(lifetime).Unix()))
	sum := sha256.Sum256([]byte(text))
	signature, _ := rsa.SignPKCS1v15(nil, i.key, crypto.SHA256, sum[:])
	return text + "." + encode(signature)
}

// startNessie returns its URL. It vends credentials, except in the warehouse "signing".
func (s site) startNessie(tokens *issuer) string {
	minio, port := s3test.MinIO(s), s.freePort()
	s.must(minio.Client.MakeBucket(s.Context(), "signing", miniogo.MakeBucketOptions{}))
	public, err := x509.MarshalPKIXPublicKey(&tokens.key.PublicKey)
	s.must(err)
	values := map[string]string{
		"PORT": port, "MANAGEMENT": s.freePort(), "PUBLIC_KEY": base64.StdEncoding.EncodeToString(public), "MINIO": "http://" + minio.Addr,
		"BUCKET": s3test.Bucket, "REGION": s3test.Region, "ACCESS_KEY": s3test.AccessKey, "SECRET_KEY": s3test.SecretKey, "ROLE": role,
	}
	s.save("nessie.properties", os.Expand(s.read("nessie/nessie.properties"), func(name string) string { return values[name] }))
	p := s.spawn(target.Installed(s, "nessie-java", "env", "bin", "java"), "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-Dquarkus.config.locations=nessie.properties", "-jar", target.Installed(s, "nessie", "nessie-quarkus-0.99.0-runner.jar"))
	url := "http://127.0.0.1:" + port
	s.await(p, func() bool { return answers(url) })
	return url
}

// startUnity returns the URL of its Iceberg catalog, which has the warehouse "lake", and a token.
func (s site) startUnity() (url, token string) {
	minio, port := "http://"+s3test.MinIO(s).Addr, "8080" // it takes the next port too
	private, err := x509.MarshalPKCS8PrivateKey(s.rsaKey())
	s.must(err)
	s.must(os.MkdirAll(filepath.Join(s.dir, "etc", "conf"), 0o700))
	s.save("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	s.save("etc/conf/server.properties", "server.authorization=enable\nserver.token-signing-private-key-file=key.pem\n")
	s.save("etc/conf/hibernate.properties", "hibernate.connection.driver_class=org.h2.Driver\nhibernate.connection.url=jdbc:h2:mem:unity;DB_CLOSE_DELAY=-1\n")
	token = s.run("", s.java("unity", "-XX:TieredStopAtLevel=1", "io.unitycatalog.server.security.AdminTokenCommand")...)
	s.Setenv("UC_SERVER_CREDENTIAL_ENCRYPTION_KEY", base64.StdEncoding.EncodeToString([]byte(s3test.SecretKey[:32])))
	// After its timeout Unity answers 500, but goes on. The writer would ask again, and Unity would then have the table twice.
	const noTimeout = "-Dcom.linecorp.armeria.defaultRequestTimeoutMillis=0"
	p := s.spawn(s.java("unity", "-Xmx512m", "-XX:TieredStopAtLevel=1", noTimeout, "io.unitycatalog.server.UnityCatalogServer", "--port", port)...)
	api, root := "http://127.0.0.1:"+port+"/api/2.1/unity-catalog/", "s3://"+s3test.Bucket+"/unity"
	s.await(p, func() bool { return answers(api + "catalogs") })
	post := func(path, body string, args ...any) {
		s.request(http.MethodPost, api+path, token, fmt.Sprintf(body, args...))
	}
	post("credentials", `{"name":"minio","purpose":"STORAGE","s3_compatible_access_key":
		{"access_key_id":%q,"secret_access_key":%q,"sts_endpoint":%q,"role_arn":%q}}`, s3test.AccessKey, s3test.SecretKey, minio, role)
	post("external-locations", `{"name":"lake","url":%q,"credential_name":"minio","endpoint":%q,"path_style_access":true}`, root, minio)
	post("catalogs", `{"name":"lake","storage_root":%q}`, root)
	return api + "iceberg", token
}
