package console_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/console"
	"ottla/internal/testkit/clienttest"
)

func TestCompactionDuringADownloadDropsNoKey(t *testing.T) {
	for query, want := range map[string]int{
		"offset=0": 1, "offset=0&table=jsonl": 1, "after=start": 1, "after=start&offset=0:end": 1, "after=start&offset=0:6": 0,
	} {
		t.Run(query, func(t *testing.T) {
			clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
				r.Create("t", 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
				producer := r.NewClient(kgo.TransactionalID("x"))
				commit := func(records ...string) {
					r.Check(nil, producer.BeginTransaction())
					r.Write(producer, "t", 0, records...)
					r.Check(nil, producer.EndTransaction(r.Context(), kgo.TryCommit))
					clienttest.Elapse(5 * time.Second)
				}
				commit("k0=1", "k1=1", "k2=1", "k3=1", "k4=1")
				rewrite := sync.OnceFunc(func() {
					commit("k4=2")
					commit("roll=1")
				})
				r.Options = append(r.Options, kgo.FetchMaxBytes(1))
				handler := console.New(console.Options{
					Connect: func(console.User) client.Cluster { return r.Cluster },
					Internal: func(record *kgo.Record) (_, _ any) { // the search decodes each record
						if record.Offset == 1 {
							rewrite()
						}
						return nil, nil
					},
				})
				got := httptest.NewRecorder()
				handler.ServeHTTP(got, httptest.NewRequest(http.MethodGet, console.Path+"download?name=t&key=k&"+query, nil))
				if file := got.Body.String(); got.Code != http.StatusOK || strings.Count(file, `"k4"`) != want || strings.Contains(file, "pending") {
					r.Errorf("status %d: %s", got.Code, file)
				}
			})
		})
	}
}
