package cli

import (
	"testing"

	"ottla/ottlatest"
)

func TestRemediesOfBalancing(t *testing.T) {
	t.Parallel()
	cluster := ottlatest.Start(t, ottlatest.Nodes(3), ottlatest.With(map[string]string{"ottla.balance.disk.max.percent": "99"}))
	o := newOperator(t, cluster.Addrs()[:2]...)
	o.await("topic create t --replica-assignment 1:2,1:2,1:2", "exit 0|exists")
	o.await("topic create fixed --replica-assignment 1:2 -c ottla.balance.enable=false", "exit 0|exists")
	o.await("cluster balance --bytes", `COPY (t \d \S+ \S+ 0 )+BROKER .* 3 - 0 2 `)
	o.await("cluster balance --bytes --execute", "exit 0")
	o.await("cluster balance --bytes", "Nothing to move")

	cluster.Kill(3)
	const remedy = "broker drain 3 --execute"
	o.await("cluster health", "too few replicas in sync.* run 'ottla "+remedy+"'")
	o.await(remedy, "exit 0")
	o.await("cluster health --node 3", "^Node 3 may stop")
	o.await("broker remove 3", "removed broker 3")
}

func TestPlansFillNoDisk(t *testing.T) {
	t.Parallel()
	cluster := ottlatest.Start(t, ottlatest.Nodes(3), ottlatest.With(map[string]string{"ottla.balance.disk.max.percent": "99"}))
	o := newOperator(t, cluster.Addrs()...)
	o.await("topic create t --replica-assignment 1,1,1,1", "exit 0|exists")
	o.await("broker drain 1", ` 3 - 0 2 .* exit 0`)

	o.want("config broker 3 --set ottla.balance.disk.max.percent=1", "exit 0")
	o.await("broker drain 1", ` 2 - 0 4 .* 3 - 0 0 .* exit 0`)
	o.want("cluster balance", ` 2 - 0 2 .* 3 - 0 0 .* exit 0`)
	o.want("broker add 2 3", ` 3 - 0 0 .*Broker 3 gets less.* exit 0`)
	const beyond = `disk_filled.* beyond ottla.balance.disk.max.percent.* exit 0`
	o.want("broker add 3", beyond)
	o.want("broker drain 1 2", beyond)
	o.want("topic alter t --replication-factor 3", beyond)
}
