package objstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"os"
	"testing"
	"testing/synctest"
)

// numbers yields the keys from 0 to n-1, and then last unless it is nil.
func numbers(n int, last error) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for i := range n {
			if !yield(fmt.Sprint(i), nil) {
				return
			}
		}
		if last != nil {
			yield("", last)
		}
	}
}

func TestDeleteAll(t *testing.T) {
	for _, c := range []struct {
		ofKeys, ofDelete error
		deletes          int
	}{{nil, nil, 100}, {os.ErrClosed, nil, 100}, {nil, os.ErrPermission, parallelDeletes}} {
		synctest.Test(t, func(t *testing.T) {
			answer, done := make(chan struct{}), make(chan error)
			s := NewFaulty(NewMem(), func(context.Context, Call) Fault {
				<-answer
				return Fault{Err: c.ofDelete}
			})
			go func() { done <- DeleteAll(t.Context(), s, numbers(100, c.ofKeys)) }()
			synctest.Wait()
			if s.Count(OpDelete) != parallelDeletes {
				t.Errorf("%d deletes at once", s.Count(OpDelete))
			}
			close(answer)
			if err := <-done; !errors.Is(err, cmp.Or(c.ofKeys, c.ofDelete)) || s.Count(OpDelete) != c.deletes {
				t.Errorf("%+v: %v after %d deletes", c, err, s.Count(OpDelete))
			}
		})
	}
}

func testCopy(t *testing.T, addr string) {
	const key = "é +%&=/1"
	ctx := t.Context()
	from, to := Prefixed(open(t, addr, "url=s3://ottla/from"), "a"), Prefixed(open(t, addr, "url=s3://ottla/to"), "b")
	must(t, put(ctx, from, key, "abc"))
	for _, c := range []struct {
		key  string
		size int64
		want string
	}{{"missing", 3, ""}, {key, 4, ""}, {key, 3, "abc"}} {
		copied, err := Copy(ctx, from, to, c.key, c.size)
		if got, _ := get(ctx, to, c.key, 0, -1); got != c.want || copied != (got != "") || err != nil {
			t.Errorf("%+v: %q, %t, %v", c, got, copied, err)
		}
	}
}

func TestCopyThatTheServerCannotMake(t *testing.T) {
	answers := func(status int, body string) Store {
		return open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				w.WriteHeader(status)
				io.WriteString(w, body)
			} else {
				w.Header().Set("Content-Length", "3")
			}
		}))
	}
	willing := answers(http.StatusOK, "<CopyObjectResult/>")
	denies, lacks := answers(http.StatusForbidden, ""), answers(http.StatusNotImplemented, "")
	failsLate := answers(http.StatusOK, "<Error><Code>InternalError</Code><Message>late</Message></Error>")
	for i, pair := range [][2]Store{{willing, willing}, {denies, willing}, {NewMem(), willing}, {willing, NewMem()}, {denies, denies}, {lacks, lacks}, {failsLate, failsLate}} {
		if copied, err := Copy(t.Context(), pair[0], pair[1], "a", 3); copied != (i == 0) || err != nil {
			t.Errorf("pair %d: %t, %v", i, copied, err)
		}
	}
}
