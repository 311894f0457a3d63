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
	standby.want(committedJobs, "^first second third last exit")
}

func TestDelayStartNeedsNoTransactionalID(t *testing.T) {
	source, standby := sitesWithDelays(t, "jobs", "")
	deliverAndFailOver(source, standby)
	standby.want("acl deny ANONYMOUS --operation all --transactional-id ottla-delay-start-later", succeeds)
	standby.await("acl list", "(?i)deny")
	standby.want("delay start later --execute", "delivered again: 3", succeeds)
	standby.want(committedJobs, "^first second third last exit")
}
