package objstore

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"ottla/internal/config"
)

// s3 is a Store in an S3 bucket. A call is one request; a listing is one for each page.
type s3 struct {
	cfg        config.Bucket // with Region and Endpoint
	client     *minio.Core
	encryption encrypt.ServerSide // nil: that of the bucket
}

func newS3(cfg config.Bucket, n *network, o Options) (*s3, error) {
	if err := s3utils.CheckValidBucketName(cfg.Name); err != nil {
		return nil, fmt.Errorf("ottla.bucket.url: %w", err)
	}
	if cfg.SASToken != "" {
		return nil, errors.New("ottla.bucket.sas.token is for Azure: remove it for an s3:// bucket")
	}
	if err := locate(&cfg); err != nil {
		return nil, err
	}
	sse, err := encryption(cfg)
	if err != nil {
		return nil, err
	}
	s := &s3{cfg: cfg, encryption: sse}
	creds, err := newCredentials(cfg, n, o.FS)
	if err == nil && cfg.RoleARN != "" {
		creds, err = assumeRole(cfg, n, creds)
	}
	if err != nil {
		return nil, err
	}
	scheme, host, _ := strings.Cut(cfg.Endpoint, "://")
	lookup := map[string]minio.BucketLookupType{"path": minio.BucketLookupPath, "host": minio.BucketLookupDNS}
	s.client, err = minio.NewCore(host, &minio.Options{
		Creds: creds, Secure: scheme == "https", Transport: n.transport, Region: cfg.Region,
		BucketLookup: lookup[cfg.Addressing], MaxRetries: 1 + o.Retries,
	})
	if err != nil {
		return nil, fmt.Errorf("ottla.bucket.endpoint: %w", err)
	}
	s.client.SetS3EnableDualstack(strings.Contains(host, ".dualstack."))
	return s, nil
}

func encryption(cfg config.Bucket) (encrypt.ServerSide, error) {
	switch cfg.Encryption {
	case "sse-s3":
		return encrypt.NewSSE(), nil
	case "sse-kms":
		return encrypt.NewSSEKMS(cfg.KMSKeyID, nil)
	}
	return nil, nil
}

// locate fills in region and endpoint. Without a region the client would ask the server for
// it, which needs another right.
func locate(cfg *config.Bucket) error {
	if cfg.Credentials != "static" {
		cfg.Region = cmp.Or(cfg.Region, string(cfg.Variables["AWS_REGION"]), string(cfg.Variables["AWS_DEFAULT_REGION"]))
	}
	if cfg.Endpoint == "" && cfg.Region == "" {
		return errors.New("the place of the bucket is unknown: set ottla.bucket.region for Amazon S3, or ottla.bucket.endpoint for another server")
	}
	cfg.Region = cmp.Or(cfg.Region, "us-east-1")
	cfg.Endpoint = cmp.Or(strings.TrimSuffix(cfg.Endpoint, "/"), amazon("s3", cfg.Region))
	return nil
}

// amazon returns the URL of a service of AWS.
func amazon(service, region string) string {
	url := "https://" + service + "." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		url += ".cn"
	}
	return url
}

// Put reads the body twice, because Content-MD5 precedes it. The signature covers that
// header, so the body needs no SHA-256. The ETag is of no use: under KMS it is no MD5.
func (s *s3) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	u, sum := &upload{body: body, size: size}, md5.New()
	err := u.copyTo(sum)
	if err == nil {
		_, err = s.client.PutObject(ctx, s.cfg.Name, key, io.NewSectionReader(u, 0, size), size,
			base64.StdEncoding.EncodeToString(sum.Sum(nil)), "", minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.encryption})
	}
	if err := u.end(); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	return s.explain(OpPut, key, err)
}

// copy asks for the size first, because a copy would store a truncated object without a word.
func (s *s3) copy(ctx context.Context, bucket, from, to string, size int64) (bool, error) {
	info, err := s.client.StatObject(ctx, bucket, from, minio.StatObjectOptions{})
	if err == nil && info.Size != size {
		return false, nil
	}
	if err == nil {
		_, err = s.client.Client.CopyObject(ctx, minio.CopyDestOptions{Bucket: s.cfg.Name, Object: to, Encryption: s.encryption},
			minio.CopySrcOptions{Bucket: bucket, Object: from})
	}
	if _, refused := errors.AsType[minio.ErrorResponse](err); refused {
		return false, nil
	}
	return err == nil, s.explain(OpPut, to, err)
}

func (s *s3) Get(ctx context.Context, key string, pos, length int64) (io.ReadCloser, error) {
	var options minio.GetObjectOptions
	from := strconv.FormatInt(pos, 10) + "-"
	if length >= 0 && length < math.MaxInt64-pos {
		// HTTP has no empty range.
		options.Set("Range", "bytes="+from+strconv.FormatInt(pos+max(length, 1)-1, 10))
	} else if length = math.MaxInt64; pos > 0 {
		options.Set("Range", "bytes="+from)
	}
	body, info, header, err := s.client.GetObject(ctx, s.cfg.Name, key, options)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, nil
	}
	if err != nil {
		return nil, s.explain(OpGet, key, err)
	}
	if pos > 0 && info.Size != 0 && !strings.HasPrefix(header.Get("Content-Range"), "bytes "+from) {
		_ = body.Close()
		return nil, s.explain(OpGet, key, errors.New("the answer is not the range that was asked for: let every proxy pass the header Range"))
	}
	return &download{s.explain, key, io.LimitReader(body, length), body}, nil
}

// download is the body of a Get.
type download struct {
	explain func(Op, string, error) error
	key     string
	body    io.Reader
	io.Closer
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	if !errors.Is(err, io.EOF) {
		err = d.explain(OpGet, d.key, err)
	}
	return n, err
}

func (s *s3) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return s.list(ctx, prefix, true)
}

func (s *s3) list(ctx context.Context, prefix string, recursive bool) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		options := minio.ListObjectsOptions{Prefix: prefix, Recursive: recursive, FetchOwner: new(false)}
		for o := range s.client.ListObjectsIter(ctx, s.cfg.Name, options) {
			if recursive && strings.HasSuffix(o.Key, "/") {
				continue // consoles and copy tools make such objects for folders
			}
			if !yield(Object{o.Key, o.Size}, s.explain(OpList, prefix, o.Err)) || o.Err != nil {
				return
			}
		}
		// The client ends a canceled listing as if it were complete.
		if err := ctx.Err(); err != nil {
			yield(Object{}, s.explain(OpList, prefix, err))
		}
	}
}

func (s *s3) Folders(ctx context.Context, prefix string) ([]string, error) {
	var folders []Object
	for o, err := range s.list(ctx, prefix, false) {
		if err != nil {
			return nil, err
		}
		if strings.HasPrefix(o.Key, prefix) && strings.HasSuffix(o.Key, "/") {
			folders = append(folders, o)
		}
	}
	return foldersOf(folders, prefix), nil
}

func (s *s3) Delete(ctx context.Context, key string) error {
	err := s.explain(OpDelete, key, s.client.RemoveObject(ctx, s.cfg.Name, key, minio.RemoveObjectOptions{}))
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}
