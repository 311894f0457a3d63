package restore

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/objstore"
	"ottla/internal/record"
	"ottla/internal/tier/extent"
)

func TestServerCopiesAnObjectWhoseIndexIsRight(t *testing.T) {
	r := &restorer{codecs: record.NewCodecs(), fillers: map[string][]byte{}}
	ref, err := r.newFiller(extent.Key{}, extent.Ref{End: 5}, extent.State{})
	must(t, err)
	o := object{Ref: ref}
	data := r.fillers[o.path()]
	clear(r.fillers)

	var copies, uploads atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("ETag", `"1"`)
		switch {
		case req.Header.Get("X-Amz-Copy-Source") != "":
			copies.Add(1)
			fmt.Fprint(w, "<CopyObjectResult></CopyObjectResult>")
		case req.Method == http.MethodPut:
			uploads.Add(1)
		default:
			http.ServeContent(w, req, "", time.Unix(1e9, 0), bytes.NewReader(data))
		}
	}))
	defer server.Close()
	cfg, err := config.Load(config.Sources{Flags: map[string]string{
		"ottla.bucket.url": "s3://bucket", "ottla.bucket.endpoint": server.URL, "ottla.bucket.access.key": "key", "ottla.bucket.secret.key": "secret",
	}})
	must(t, err)
	bucket, err := objstore.Open(cfg.Bucket, objstore.Options{Dial: new(net.Dialer).DialContext})
	must(t, err)
	defer bucket.Close()

	r.Source = objstore.Prefixed(bucket, "old")
	must(t, r.copy(t.Context(), o, objstore.Prefixed(bucket, "new")))
	o.Index.CRC++
	if err := r.copy(t.Context(), o, objstore.Prefixed(bucket, "new")); !extent.IsDamage(err) {
		t.Errorf("a foreign object gives %v", err)
	}
	if copies.Load() != 1 || uploads.Load() != 0 {
		t.Errorf("%d copies and %d uploads", copies.Load(), uploads.Load())
	}
}
