package broker

import (
	"context"

	"ottla/internal/backup"
	"ottla/internal/metadata"
	"ottla/internal/mirror"
	"ottla/internal/security"
	"ottla/internal/service"
)

func (n *Node) openMirrors() service.Service {
	mirror.ServeAsController(n.router, n.controller)
	n.mirrors = mirror.Open(n.host, mirror.Options{
		Network: security.Env{Dial: n.env.Dial, DNS: n.env.DNS, Now: n.env.Now},
		AWS:     n.static.MirrorAWS(), FS: n.env.FS,
		Logins:    mirror.Logins{TakesTokens: n.security.TakesTokens(), GroupsClaim: n.static.Security.GroupsClaim, People: n.security.SSO.People()},
		Published: n.publisher.await, CommitOffsets: n.groups.MirrorOffsets,
		OpenShareGroup: n.groups.MirrorShareGroup, SetShareStates: n.shares.Coordinator.Mirror, ListGroups: n.listGroups,
		Rewind: n.rewinds.Planned, HoldCommits: n.transactions.HoldCommits, AllOffsets: n.groups.AllOffsets,
		NewestImage: func(ctx context.Context) (*metadata.Image, error) {
			return backup.NewestImage(ctx, n.router, n.publisher.await)
		},
	})
	return n.mirrors
}
