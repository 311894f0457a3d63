package cli

import (
	"sync"
	"testing"
)

func TestConcurrentDelayStartsDeliverOnce(t *testing.T) {
	source, standby := sitesWithDelays(t, "jobs", "")
	deliverAndFailOver(source, standby)
	var starts sync.WaitGroup
	for range 4 {
		starts.Go(func() { t.Log(standby.ask("delay start later --execute")) })
	}
	starts.Wait()
	standby.await(committedJobs, "last")
	standby.await(committedJobs, "^first second third last exit")
}

func TestDelayStartNeedsNoTransactionalID(t *testing.T) {
	source, standby := sitesWithDelays(t, "jobs", "")
	deliverAndFailOver(source, standby)
	standby.want("acl deny ANONYMOUS --operation all --transactional-id ottla-delay-start-later", succeeds)
	standby.await("acl list", "(?i)deny")
	standby.want("delay start later --execute", "delivered again: 3", succeeds)
	standby.await(committedJobs, "^first second third last exit")
}

func TestDelayStartTakesNoCopyOfARecordForTheLastDelivery(t *testing.T) {
	t.Parallel()
	source, standby := startSite(t, smallCoordinators), startSite(t, smallCoordinators)
	source.want("topic create jobs", succeeds)
	source.want("topic create later -c ottla.delay.target=jobs", succeeds)
	source.want("produce later -k far -H ottla-delay-ms=3600000 < distant", succeeds) // it keeps the log
	for _, value := range []string{"first", "second"} {
		source.want("produce later -k a < "+value, succeeds)
		source.await(committedJobs, value)
	}
	standby.want("mirror create m --from "+source.node.Addr(), succeeds)
	source.want("produce jobs -k a -H ottla-delay-source=later:0:1 < first", succeeds) // as a redrive does
	source.want("topic config later --set ottla.delay.paused=true", succeeds)
	standby.await("mirror promote m --execute", succeeds)
	standby.want("delay start later --execute", succeeds)
	standby.await(committedJobs, "^first second first exit")
}

func TestDeliveriesThatARestoreHasDroppedAreNotLostByTheMirror(t *testing.T) {
	source, restore := siteWithBackup(t)
	source.createPausedDelays("")
	source.want("produce later -H ottla-delay-ms=3600000 < distant", succeeds) // it keeps the log
	source.want("produce later < dropped", succeeds)
	source.want("produce jobs < kept", succeeds)
	source.awaitPoint(restore, "mark")
	source.want(restore+"jobs --at now --as earlier", succeeds)
	source.want("delay start later --execute", succeeds)
	source.await(committedJobs, "dropped")
	source.want("topic config later --set ottla.delay.paused=true --set ottla.delay.target=earlier", succeeds)

	standby := startSite(t, smallCoordinators)
	standby.want("mirror create m --from "+source.node.Addr(), succeeds)
	standby.await("mirror promote m --execute", succeeds)
	standby.want("delay start later --execute", succeeds)
	standby.want("consume earlier -e -X isolation.level=read_committed", "^kept exit")
}
