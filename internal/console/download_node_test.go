package console_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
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
				got, aborted := downloadWhile(r, query, 1, rewrite)
				if file := got.Body.String(); aborted || got.Code != http.StatusOK || strings.Count(file, `"k4"`) != want || strings.Contains(file, "pending") {
					r.Errorf("status %d: %s", got.Code, file)
				}
			})
		})
	}
}

func TestDownloadFailsIfOtherRecordsTakeItsOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		query string
		at    int64
	}{"during the search of a later page": {"after=start", 0}, "after the search": {"offset=0", 9}} {
		t.Run(name, func(t *testing.T) {
			clienttest.OnNodes(t, 3, func(r *clienttest.Rig) {
				r.PlaceOn("t", []int32{3, 2})
				r.Write(r.Kafka, "t", 0, clienttest.Fillers("k", 4)...)
				r.Net.Isolate("n2")
				clienttest.Elapse(time.Minute)
				r.Write(r.Kafka, "t", 0, clienttest.Fillers("k-lost", 6)...)
				lose := sync.OnceFunc(func() {
					r.Hosts[3].Kill()
					r.Net.HealAll()
					clienttest.Elapse(30 * time.Second)
					r.Check(r.Admin.ElectLeaders(r.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}}))
					r.Write(r.Kafka, "t", 0, clienttest.Fillers("k-other", 10)...)
				})
				r.Options = append(r.Options, kgo.FetchMaxBytes(1))
				got, aborted := downloadWhile(r, c.query, c.at, lose)
				if !aborted && !strings.Contains(got.Body.String(), "has lost the offsets 4 to 9") {
					r.Errorf("status %d: %.200s", got.Code, got.Body)
				}
			}, "min.insync.replicas=1")
		})
	}
}

// downloadWhile calls do when the download reaches an offset.
func downloadWhile(r *clienttest.Rig, query string, offset int64, do func()) (got *httptest.ResponseRecorder, aborted bool) {
	handler := console.New(console.Options{
		Connect: func(console.User) client.Cluster { return r.Cluster },
		Internal: func(record *kgo.Record) (_, _ any) { // the search decodes each record
			if record.Offset == offset {
				do()
			}
			return nil, nil
		},
	})
	defer func() {
		if cause := recover(); cause != nil {
			if err, _ := cause.(error); !errors.Is(err, http.ErrAbortHandler) {
				panic(cause)
			}
			aborted = true
		}
	}()
	got = httptest.NewRecorder()
	handler.ServeHTTP(got, httptest.NewRequest(http.MethodGet, console.Path+"download?name=t&key=k&"+query, nil))
	return got, false
}
