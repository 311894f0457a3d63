package objstore

import (
	"cmp"
	"context"
	"iter"

	"golang.org/x/sync/errgroup"
)

// parallelDeletes hides the latency of a request, and stays far below the rate that S3 allows.
const parallelDeletes = 8

// DeleteAll deletes keys, several at once. It stops at the first error of keys or of a
// delete, and returns it when the running deletes have ended. keys runs in the caller's goroutine.
func DeleteAll(ctx context.Context, s Store, keys iter.Seq2[string, error]) error {
	deletes, failed := errgroup.WithContext(ctx)
	deletes.SetLimit(parallelDeletes)
	for key, err := range keys {
		if err = cmp.Or(err, failed.Err()); err != nil {
			return cmp.Or(deletes.Wait(), err)
		}
		deletes.Go(func() error {
			if err := failed.Err(); err != nil {
				return err
			}
			// Not canceled by a failure: a canceled delete may take effect after the return.
			return s.Delete(ctx, key)
		})
	}
	return deletes.Wait()
}

// Copy lets the server copy the object key, which has size bytes, so that they do not pass this
// machine. Nobody verifies the bytes. If copied is false without an error, the caller must
// use Get and Put, which also name what is wrong: the stores are not on one S3 server, to may not
// read from, the server refuses, or the object is missing or has another size.
func Copy(ctx context.Context, from, to Store, key string, size int64) (copied bool, err error) {
	source, sourceKey := s3Behind(from, key)
	target, targetKey := s3Behind(to, key)
	if source == nil || target == nil || source.cfg.Endpoint != target.cfg.Endpoint {
		return false, nil
	}
	w := watch(ctx, OpPut, targetKey)
	defer w.stop()
	copied, err = target.copy(w.ctx, source.cfg.Name, sourceKey, targetKey, size)
	return copied, w.explain(err)
}

// s3Behind returns the S3 bucket that s wraps, or nil, and the whole key.
func s3Behind(s Store, key string) (*s3, string) {
	switch s := s.(type) {
	case *Bucket:
		return s3Behind(s.Store, key)
	case prefixed:
		return s3Behind(s.store, s.prefix+key)
	case deadlines:
		return s3Behind(s.store, key)
	case *s3:
		return s, key
	}
	return nil, ""
}
