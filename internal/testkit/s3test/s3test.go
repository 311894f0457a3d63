// Package s3test runs real S3 servers, and Azurite, on loopback. scripts/peers.sh installs them.
//
// Start reading at MinIO.
package s3test

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// What every server has. The key is in Garage's format.
const (
	Bucket    = "ottla"
	Region    = "test-1"
	AccessKey = "GK0123456789abcdef01234567"
	SecretKey = "5ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2"
)

// KMSKey is the id of the one key that MinIO can encrypt with.
const KMSKey = "ottla-key"

// T is the part of testing.TB that a server needs.
type T interface {
	Helper()
	Cleanup(func())
	TempDir() string
	Fatalf(format string, args ...any)
	Skipf(format string, args ...any)
}

// Server is a process with one bucket. It ends with its test.
type Server struct {
	// Addr is its host:port, for plain HTTP.
	Addr string
	// Client has all rights on Bucket.
	Client *minio.Core

	t            T
	program, dir string
	args, env    []string
	process      *exec.Cmd
}

// MinIO starts a MinIO server, or skips the test if it is not installed.
func MinIO(t T) *Server {
	t.Helper()
	s := newServer(t, "minio")
	s.args = []string{"server", "--quiet", "--address", s.Addr, filepath.Join(s.dir, "data")}
	s.env = []string{
		"MINIO_ROOT_USER=" + AccessKey, "MINIO_ROOT_PASSWORD=" + SecretKey, "MINIO_SITE_REGION=" + Region,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
		"MINIO_KMS_SECRET_KEY=" + KMSKey + ":" + base64.StdEncoding.EncodeToString([]byte(SecretKey[:32])),
	}
	s.launch()
	s.await(func(ctx context.Context) error { return s.Client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{}) })
	// Its token service starts later than its buckets.
	session, err := credentials.NewSTSAssumeRole("http://"+s.Addr, credentials.STSAssumeRoleOptions{AccessKey: AccessKey, SecretKey: SecretKey, Location: Region})
	s.must(err)
	s.await(func(ctx context.Context) error {
		_, err := session.GetWithContext(&credentials.CredContext{Client: s.Client.CredContext().Client, Context: ctx})
		return err
	})
	return s
}

// Garage is like MinIO, but only for the long and full forms of the tests.
func Garage(t T) *Server {
	t.Helper()
	onlyLong(t, "Garage")
	s := newServer(t, "garage")
	file := filepath.Join(s.dir, "garage.toml")
	s.args, s.env = []string{"server"}, []string{"GARAGE_CONFIG_FILE=" + file}
	s.must(os.WriteFile(file, fmt.Appendf(nil, garageConfig, s.freeAddr(), SecretKey, s.Addr, Region), 0o600))
	s.launch()
	s.await(func(context.Context) error { return s.command("status").Run() })
	id, _, _ := strings.Cut(s.run("node", "id", "-q"), "@")
	s.run("layout", "assign", "-z", "test", "-c", "10G", id)
	s.run("layout", "apply", "--version", "1")
	s.run("key", "import", "--yes", AccessKey, SecretKey)
	s.run("bucket", "create", Bucket)
	s.run("bucket", "allow", "--read", "--write", "--key", AccessKey, Bucket)
	s.await(s.serving)
	return s
}

func onlyLong(t T, name string) {
	t.Helper()
	if form := os.Getenv("OTTLA_TEST"); form != "long" && form != "full" {
		t.Skipf("%s runs with OTTLA_TEST=long", name)
	}
}

const garageConfig = `metadata_dir = "meta"
data_dir = "data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = %[1]q
rpc_public_addr = %[1]q
rpc_secret = %q
[s3_api]
api_bind_addr = %q
s3_region = %q
`

// Settings returns the keys of a node that stores its objects below prefix.
func (s *Server) Settings(prefix string) map[string]string {
	return map[string]string{
		"ottla.bucket.url":        "s3://" + Bucket + "/" + prefix,
		"ottla.bucket.endpoint":   "http://" + s.Addr,
		"ottla.bucket.region":     Region,
		"ottla.bucket.access.key": AccessKey,
		"ottla.bucket.secret.key": SecretKey,
	}
}

// Kill ends the process. Its objects stay.
func (s *Server) Kill() {
	if s.process != nil {
		_ = s.process.Process.Kill()
		_ = s.process.Wait()
		s.process = nil
	}
}

// Restart starts a new process at the same address.
func (s *Server) Restart() {
	s.t.Helper()
	s.Kill()
	s.launch()
	s.await(s.serving)
}

func newServer(t T, name string) *Server {
	t.Helper()
	s := &Server{t: t, program: installed(t, name, "env/bin/"+name), dir: t.TempDir()}
	s.Addr = s.freeAddr()
	transport, err := minio.DefaultTransport(false)
	s.must(err)
	s.Client, err = minio.NewCore(s.Addr, &minio.Options{
		Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: Region, Transport: transport, MaxRetries: 1,
	})
	s.must(err)
	t.Cleanup(s.Kill)
	t.Cleanup(transport.CloseIdleConnections)
	return s
}

// installed finds a program in OTTLA_PEERS_DIR, or in .peers of the repository.
func installed(t T, name, program string) string {
	t.Helper()
	peers := os.Getenv("OTTLA_PEERS_DIR")
	for dir, _ := os.Getwd(); peers == "" && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "scripts", "peers.sh")); err == nil {
			peers = filepath.Join(dir, ".peers")
		}
	}
	path := filepath.Join(peers, name, program)
	if _, err := os.Stat(path); err != nil {
		end := t.Skipf
		if os.Getenv("OTTLA_PEERS") == "required" {
			end = t.Fatalf
		}
		end("peer missing: %s (scripts/peers.sh installs it)", name)
	}
	return path
}

func (s *Server) freeAddr() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	s.must(l.Close())
	return l.Addr().String()
}

func (s *Server) command(args ...string) *exec.Cmd {
	cmd := exec.Command(s.program, args...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = s.dir, append([]string{"HOME=" + s.dir}, s.env...), endWithParent()
	return cmd
}

func (s *Server) run(args ...string) string {
	s.t.Helper()
	var errs strings.Builder
	cmd := s.command(args...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("%v: %v\n%s", cmd, err, &errs)
	}
	return string(out)
}

func (s *Server) launch() {
	log, err := os.Create(filepath.Join(s.dir, "log"))
	s.must(err)
	cmd := s.command(s.args...)
	cmd.Stdout, cmd.Stderr = log, log
	s.must(cmd.Start())
	s.process = cmd
	s.must(log.Close())
}

func (s *Server) serving(ctx context.Context) error {
	_, err := s.Client.BucketExists(ctx, Bucket)
	return err
}

func (s *Server) await(try func(context.Context) error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	for err := try(ctx); err != nil; err = try(ctx) {
		time.Sleep(20 * time.Millisecond)
		if ctx.Err() != nil {
			log, _ := os.ReadFile(filepath.Join(s.dir, "log"))
			s.t.Fatalf("%s does not serve: %v\n%s", s.program, err, log)
		}
	}
}

func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", s.program, err)
	}
}
