package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"

	"ottla/internal/testkit/s3test"
	"ottla/interop/target"
)

// tierOnS3 measures Ottla and the bare loop on one MinIO, with a delay before each request.
func tierOnS3(d, delay time.Duration) func(*ownCase) ([]map[kind]float64, error) {
	return func(c *ownCase) ([]map[kind]float64, error) {
		server, proxy := s3test.MinIO(c.scope), new(delayingProxy)
		addr, settings, opts := server.Addr, server.Settings("tier"), target.Options{Kind: target.Ottla}
		if delay > 0 {
			addr = proxy.start(c.scope, addr, delay)
		}
		settings["ottla.bucket.endpoint"] = "http://" + addr
		for key, value := range settings {
			opts.Set = append(opts.Set, key+"="+value)
		}
		bare, err := bareLoop(c.ctx, addr, tierBytes(d))
		if err != nil {
			return nil, err
		}
		x, err := startTiering(c, opts)
		if err != nil {
			return nil, err
		}
		figures, err := x.move("load", tierBytes(d))
		if gib := float64(tierBytes(d)) / (1 << 30); delay > 0 {
			figures = append(figures, float64(proxy.puts.Load())/gib, float64(proxy.gets.Load())/gib)
		} else if err == nil {
			var slower float64
			slower, err = x.slowdown(d)
			figures = append(figures, slower)
		}
		return column(column(nil, floor, bare...), ottla, figures...), err
	}
}

// delayingProxy counts the requests for extents and pages.
type delayingProxy struct{ puts, gets atomic.Int64 }

func (p *delayingProxy) start(s *scope, to string, delay time.Duration) (addr string) {
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: to})
	forward.Transport = &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if count := map[string]*atomic.Int64{http.MethodPut: &p.puts, http.MethodGet: &p.gets}[r.Method]; count != nil && strings.Contains(r.URL.Path, "/data/") {
			count.Add(1)
		}
		<-time.After(delay)
		forward.ServeHTTP(w, r)
	}))
	s.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// The shape of the bare loop.
const (
	bareRequests = 4
	barePut      = 64 << 20
	bareGet      = 8 << 20
)

// bareLoop returns the MB/s of writing objects from memory and of reading them, with the
// checksums that Ottla computes.
func bareLoop(ctx context.Context, addr string, size int) ([]float64, error) {
	client, err := minio.NewCore(addr, &minio.Options{Creds: credentials.NewStaticV4(s3test.AccessKey, s3test.SecretKey, ""), Region: s3test.Region})
	if err != nil {
		return nil, err
	}
	size = max(1, size/barePut) * barePut
	data, table := bytes.Repeat([]byte("bare"), barePut/4), crc32.MakeTable(crc32.Castagnoli)
	each := func(step int, do func(key string, pos int64) error) (float64, error) {
		return megabytesPerSecond(size, func() error {
			var streams errgroup.Group
			streams.SetLimit(bareRequests)
			for at := 0; at < size; at += step {
				streams.Go(func() error { return do("bare/"+strconv.Itoa(at/barePut), int64(at%barePut)) })
			}
			return streams.Wait()
		})
	}
	up, upErr := each(barePut, func(key string, _ int64) error {
		_, sum := crc32.Checksum(data, table), md5.Sum(data)
		_, err := client.PutObject(ctx, s3test.Bucket, key, bytes.NewReader(data), barePut, base64.StdEncoding.EncodeToString(sum[:]), "", minio.PutObjectOptions{DisableContentSha256: true})
		return err
	})
	down, downErr := each(bareGet, func(key string, pos int64) error {
		var options minio.GetObjectOptions
		_ = options.SetRange(pos, pos+bareGet-1) // it is a valid range
		body, _, _, err := client.GetObject(ctx, s3test.Bucket, key, options)
		if err != nil {
			return err
		}
		_, err = io.CopyBuffer(crc32.New(table), body, make([]byte, 256<<10))
		return cmp.Or(err, body.Close())
	})
	return []float64{up, down}, cmp.Or(upErr, downErr)
}
