package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/release"
)

// CheckRelease is release.CheckCluster.
func CheckRelease(ctx context.Context, cl *kgo.Client) error {
	return release.CheckCluster(ctx, cl, func(id int32) kmsg.Requestor { return cl.Broker(int(id)) })
}
