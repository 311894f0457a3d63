package objstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"ottla/internal/config"
	"ottla/internal/testkit/s3test"
	"ottla/internal/vfs"
)

// tryOpen opens a store that can dial only addr. A change is a key after "ottla.bucket.", or
// a variable of the environment, with its value. The last change of a key counts.
func tryOpen(t *testing.T, addr string, changes ...string) (*Bucket, error) {
	sources := config.Sources{Flags: (&s3test.Server{Addr: addr}).Settings("pre/fix")}
	for _, change := range changes {
		if strings.HasPrefix(change, "AWS_") || strings.HasPrefix(change, "AZURE_") {
			sources.Env = append(sources.Env, change)
		} else {
			key, value, _ := strings.Cut(change, "=")
			sources.Flags["ottla.bucket."+key] = value
		}
	}
	cfg, err := config.Load(sources)
	if err != nil {
		return nil, err
	}
	return Open(cfg.Bucket, Options{FS: vfs.OS{}, Dial: func(_ context.Context, network, to string) (net.Conn, error) {
		if to != addr {
			t.Errorf("dials %s", to)
			return nil, net.ErrClosed
		}
		return net.Dial(network, addr)
	}})
}

func open(t *testing.T, addr string, changes ...string) *Bucket {
	t.Helper()
	b, err := tryOpen(t, addr, changes...)
	must(t, err)
	t.Cleanup(b.Close)
	return b
}

// from returns the changes that select a source of credentials.
func from(source string, changes ...string) []string {
	return append(changes, "credentials="+source, "access.key=", "secret.key=")
}

func TestGarage(t *testing.T) { testServer(t, s3test.Garage(t)) }

func TestMinIO(t *testing.T) {
	server := s3test.MinIO(t)
	t.Run("rights", func(t *testing.T) { testRights(t, server) })
	t.Run("encryption", func(t *testing.T) { testEncryption(t, server) })
	testServer(t, server)
}

func testServer(t *testing.T, server *s3test.Server) {
	s := open(t, server.Addr)
	t.Run("conformance", func(t *testing.T) { conformance(t, s) })
	t.Run("writers", func(t *testing.T) {
		// MinIO may deny a put while a delete removes the empty folder on its disk.
		must(t, put(t.Context(), s, "x/y/z/stays", "x"))
		writeAndDelete(t, s)
	})
	t.Run("copy", func(t *testing.T) { testCopy(t, server.Addr) })
	t.Run("mistakes", func(t *testing.T) {
		for change, want := range map[string]string{
			"access.key=" + s3test.SecretKey: "correct ottla.bucket.access.key",
			"secret.key=wrong":               "correct ottla.bucket.secret.key",
			"region=other-1":                 "set ottla.bucket.region to " + s3test.Region,
			"url=s3://other":                 "has no bucket other",
		} {
			for _, err := range everyCall(t.Context(), open(t, server.Addr, change)) {
				wantError(t, err, want)
				if strings.Contains(fmt.Sprint(err), s3test.SecretKey) {
					t.Errorf("the secret is in %v", err)
				}
			}
		}
	})
	t.Run("clock", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { // where it is the year 2000
			wantError(t, put(t.Context(), open(t, server.Addr), "a", "x"), "clocks")
		})
	})
	t.Run("body changes on its way", func(t *testing.T) {
		var reads byte
		wantError(t, s.Put(t.Context(), "a", readerAt(func(p []byte, _ int64) (int, error) {
			reads++
			return copy(p, []byte{reads}), nil
		}), 1), "Digest")
	})
	t.Run("outage", func(t *testing.T) {
		must(t, put(t.Context(), s, "a/1", "x"))
		server.Kill()
		wantError(t, put(t.Context(), s, "a/1", "x"), "that the server runs")
		server.Restart()
		must(t, errors.Join(everyCall(t.Context(), s)...))
	})
}

func testEncryption(t *testing.T, server *s3test.Server) {
	ctx, plain := t.Context(), open(t, server.Addr, "url=s3://ottla/plain")
	must(t, put(ctx, plain, "copied", "abc"))
	for want, changes := range map[string][]string{
		"":                                     nil,
		"AES256":                               {"encryption=sse-s3"},
		"aws:kms arn:aws:kms:" + s3test.KMSKey: {"encryption=sse-kms", "encryption.kms.key.id=" + s3test.KMSKey},
	} {
		s := open(t, server.Addr, append(changes, "url=s3://ottla/encrypted")...)
		_, err := Copy(ctx, plain, s, "copied", 3)
		must(t, errors.Join(err, put(ctx, s, "put", "abc")))
		for _, key := range []string{"copied", "put"} {
			info, err := server.Client.StatObject(ctx, s3test.Bucket, "encrypted/"+key, minio.StatObjectOptions{})
			must(t, err)
			got := info.Metadata.Get(encrypt.SseGenericHeader) + " " + info.Metadata.Get(encrypt.SseKmsKeyID)
			if content, err := get(ctx, s, key, 1, 2); strings.TrimSpace(got) != want || content != "bc" {
				t.Errorf("%s with %v: encrypted by %q, %q, %v", key, changes, got, content, err)
			}
		}
	}
	wantError(t, put(ctx, open(t, server.Addr, "encryption=sse-kms", "encryption.kms.key.id=other"), "a", "x"), "the KMS key other does not exist")
}

// testRights shows that the four rights suffice, and that a check names each missing one.
func testRights(t *testing.T, server *s3test.Server) {
	const objects = " on arn:aws:s3:::ottla/rights/*"
	rights := map[Op]string{
		OpPut: "s3:PutObject" + objects, OpGet: "s3:GetObject" + objects, OpDelete: "s3:DeleteObject" + objects,
		OpList: "s3:ListBucket on arn:aws:s3:::ottla",
	}
	for _, missing := range append(slices.Sorted(maps.Keys(rights)), "none") {
		var statements []string
		for op, right := range rights {
			if action, resource, _ := strings.Cut(right, " on "); op != missing {
				statements = append(statements, fmt.Sprintf(`{"Effect":"Allow","Action":%q,"Resource":%q}`, action, resource))
			}
		}
		session, err := credentials.NewSTSAssumeRole("http://"+server.Addr, credentials.STSAssumeRoleOptions{
			AccessKey: s3test.AccessKey, SecretKey: s3test.SecretKey, Location: s3test.Region,
			Policy: `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`,
		})
		must(t, err)
		key, err := session.GetWithContext(server.Client.CredContext())
		must(t, err)
		s := open(t, server.Addr, from("environment", "url=s3://ottla/rights",
			"AWS_ACCESS_KEY_ID="+key.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+key.SecretAccessKey, "AWS_SESSION_TOKEN="+key.SessionToken)...)
		steps, _ := s.Check(t.Context(), "check-"+string(missing))
		if len(steps) != len(rights) {
			t.Errorf("without %s: %v", missing, steps)
		}
		for _, step := range steps {
			if step.Op == missing {
				wantError(t, step.Err, "allow "+rights[missing])
			} else if step.Err != nil {
				t.Errorf("without %s: %v", missing, step.Err)
			}
		}
	}
}
