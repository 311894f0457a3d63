package cli

import "testing"

func TestApplyLeavesMirroredQuotas(t *testing.T) {
	t.Parallel()
	from, to := startSite(t, nil), startSite(t, nil)
	from.want(applyInput+"quotas: [{user: ann, limits: {producer_byte_rate: 1 MiB}}]", succeeds)
	to.want("mirror create m --quotas --from "+from.node.Addr(), succeeds)
	to.await("quota list", "ann")
	to.want("export", "quotas: true", "quotas are left out", "!user: ann")
	to.want(pruneInput+"quotas: []", "quotas are not pruned", succeeds)
	to.want("quota list", "ann")
	to.want(applyInput+"mirrors: [{name: m, from: ["+from.node.Addr()+"]}]", "quotas: true -> false", succeeds)
	to.await("export", "user: ann")
}
