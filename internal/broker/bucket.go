package broker

import (
	"context"

	"ottla/internal/objstore"
)

// openBucket sets n.bucket. It makes no request, so a start never waits for the store.
func (n *Node) openBucket(context.Context) error {
	if n.static.Bucket.URL != "" && n.env.Bucket != nil {
		n.bucket = objstore.WithDeadlines(n.env.Bucket)
	}
	return nil
}
