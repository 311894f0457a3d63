package cli

import "testing"

// sitesWithDelays has delivered and mirrored the record "first". The standby then gets no more of one topic.
func sitesWithDelays(t *testing.T, behind, targetFlags string) (source, standby *site) {
	t.Parallel()
	source, standby = startSite(t, smallCoordinators), startSite(t, map[string]string{
		"transaction.state.log.num.partitions": "1", "authorizer.class.name": withAuthorizer["authorizer.class.name"], "allow.everyone.if.no.acl.found": "true",
	})
	source.want("topic create jobs"+targetFlags, succeeds)
	source.want("topic create later -c ottla.delay.target=jobs", succeeds)
	source.want("produce later -k far -H ottla-delay-ms=3600000 < distant", succeeds) // it keeps the log
	source.want("produce later -k a < first", succeeds)
	standby.want("mirror create m --from "+source.node.Addr(), succeeds)
	standby.await(committedJobs, "^first ")
	standby.await(committedLater, "checkpoint")
	source.want("topic config later --set ottla.delay.paused=true", succeeds)
	source.want("produce later -K: -H job=7 < b:second\nc:third", succeeds)
	source.want("produce later -k d -H ottla-delay-id=1 < cancelled", succeeds)
	source.want("produce later -k d -H ottla-delay-cancel=1 < -", succeeds)
	source.want("produce later -k e < last", succeeds)
	standby.await(committedLater, "last")
	standby.await("mirror failover m --execute --topic "+behind, succeeds)
	return source, standby
}

const committedLater = "consume later -e -J -X isolation.level=read_committed"

// deliverAndFailOver needs sitesWithDelays with the target behind.
func deliverAndFailOver(source, standby *site) {
	source.want("delay start later --execute", succeeds)
	standby.await(committedLater, `last.*1 \d+ 0:0 \d+:8`)
	standby.await("mirror failover m --execute", succeeds)
}

func TestDelayStartDeliversWhatAFailoverHasLost(t *testing.T) {
	source, standby := sitesWithDelays(t, "jobs", "")
	deliverAndFailOver(source, standby)
	standby.warns("topic config later --delete ottla.delay.paused --dry-run", "pending_records_deleted later 3")
	standby.want("delay start later --execute", "delivered again: 3", succeeds)
	standby.await(committedJobs, "^first second third last exit")
	standby.want("consume jobs -e -J", `job.*7.*ottla-delay-source.*later:0:4`)

	standby.want("topic config later --set ottla.delay.paused=true", succeeds)
	standby.await("delay start later --execute", succeeds)
	standby.await(committedJobs, "^first second third last exit")
}

func TestLostDeliveryReplacesNoNewerValue(t *testing.T) {
	source, standby := sitesWithDelays(t, "jobs", " -c cleanup.policy=compact")
	deliverAndFailOver(source, standby)
	standby.want("produce jobs -k c < newer", succeeds)
	standby.warns("delay start later --execute", "pending_records_deleted later 1")
	standby.await(committedJobs, "^first newer second last exit")
}

func TestDeliveriesToAnotherTargetAreNotLost(t *testing.T) {
	source, standby := sitesWithDelays(t, "jobs", "")
	source.want("topic create other", succeeds)
	source.want("topic config later --set ottla.delay.target=other", succeeds)
	deliverAndFailOver(source, standby)
	standby.want("topic config later --set ottla.delay.target=jobs", succeeds)
	standby.await("delay start later --execute", "delivers to jobs", succeeds)
	standby.await(committedJobs, "^first exit")
}

func TestDelayStartDoubtsAnEmptiedTarget(t *testing.T) {
	source, standby := sitesWithDelays(t, "jobs", "")
	deliverAndFailOver(source, standby)
	standby.want("topic trim jobs --before end --execute", succeeds)
	standby.want("delay start later --execute", "records_repeated", "--allow-repeats", "exit 1")
}

func TestDelayStartSkipsWhatTheMirroredTargetHas(t *testing.T) {
	source, standby := sitesWithDelays(t, "later", "")
	source.want("delay start later --execute", succeeds)
	standby.await(committedJobs, "last")
	standby.want("delay start later --execute", "its target jobs is still mirrored", "exit 1")
	standby.await("mirror failover m --execute", succeeds)
	standby.want("delay start later --execute", "skipped: 3", "!again", succeeds)
	standby.want("produce later < new", succeeds)
	standby.await(committedJobs, "^first second third last new exit")
}

func TestMirroredDelayTopicSaysSo(t *testing.T) {
	_, standby := sitesWithDelays(t, "jobs", "")
	standby.want("delay describe later", "mirrored", "!unknown", succeeds)
	standby.want("delay start later", "later is mirrored", "exit 1")
}

// siteWithPendingCopy has one due record in the paused topics later and again.
func siteWithPendingCopy(t *testing.T, targetFlags string) *site {
	s, restore := siteWithBackup(t)
	s.createPausedDelays(targetFlags)
	s.want("produce later -k ann < due", succeeds)
	s.awaitPoint(restore, "mark")
	s.want(restore+"later --at now --as again", succeeds)
	return s
}

func TestDelayStartFollowsTheOriginalToAnotherTarget(t *testing.T) {
	s := siteWithPendingCopy(t, "")
	s.want("topic config later --set ottla.delay.target=mark", succeeds)
	s.want("delay start later --execute", succeeds)
	s.await("consume mark -e -X isolation.level=read_committed", "^due ")
	s.want("delay start again", "skipped: 1")
	s.want("delay start again --allow-repeats", "skipped: 0")
	s.want("topic trim later --before end --execute", succeeds)
	s.want("delay start again", "skipped: 1")
}

func TestCopyWithAnotherTargetTakesNoRecordFromTheOriginal(t *testing.T) {
	s := siteWithPendingCopy(t, "")
	s.want("topic config again --set ottla.delay.target=mark", succeeds)
	s.want("delay start again --execute", succeeds)
	s.want("delay start later --execute", "records_repeated", "--allow-repeats", "exit 1")
	s.want("delay start later --execute --allow-repeats", "skipped: 0", succeeds)
}

func TestDelayStartStopsAtAnUnreadOriginal(t *testing.T) {
	for _, right := range []string{"describe", "describe-configs"} {
		t.Run(right, func(t *testing.T) {
			s := siteWithPendingCopy(t, "")
			s.deny(right, "later")
			s.want("delay start again --execute", "--allow-repeats", "exit 1")
			s.warns("delay start again --execute --allow-repeats", "records_repeated jobs 1 unknown")
		})
	}
}

func TestDelayStartStopsAtATargetThatMayBeCompacted(t *testing.T) {
	s := siteWithPendingCopy(t, " -c cleanup.policy=compact -c segment.ms=50 -c max.compaction.lag.ms=50")
	s.want("delay start later --execute", succeeds)
	s.await("get jobs ann", "due")
	s.want("produce jobs -k ann < newer", succeeds)
	s.await(committedJobs, "^newer ")
	s.want("topic delete later", succeeds)
	s.deny("describe-configs", "jobs")
	s.want("delay start again --execute", "values_reverted", "--allow-repeats", "exit 1")
}

func TestDelayStartKeepsARecordThatADeletedTopicHadToo(t *testing.T) {
	s := siteWithPendingCopy(t, "")
	s.want("topic delete later", succeeds)
	s.await("topic create later -c ottla.delay.target=jobs", succeeds)
	s.want("produce later -k ann < due", succeeds)
	s.await(committedJobs, "^due ")
	s.want("topic delete later", succeeds)
	s.want("delay start again", "skipped: 0", succeeds)
}

func TestDelayStartKeepsANewerValueInATargetWithoutGaps(t *testing.T) {
	s := siteWithPendingCopy(t, " -c cleanup.policy=compact")
	s.want("delay start later --execute", succeeds)
	s.await("get jobs ann", "due")
	s.want("topic delete later jobs", succeeds)
	s.await("topic create jobs -c cleanup.policy=compact", succeeds)
	s.want("produce jobs -k ann < newer", succeeds)
	s.warns("delay start again --execute", "pending_records_deleted again 1 unknown")
	s.want("produce again -k bob < last", succeeds)
	s.await(committedJobs, "last")
	s.await(committedJobs, "^newer last exit")
}

// An interrupted start has written only some of its skips.
func TestDelayStartKeepsTheNewerValueOfASkippedRecord(t *testing.T) {
	s, restore := siteWithBackup(t)
	s.createPausedDelays(" -c cleanup.policy=compact")
	s.want("produce later -K: < ann:old\nann:new", succeeds)
	s.awaitPoint(restore, "mark")
	s.want(restore+"later --at now --as again", succeeds)
	s.want("delay start later --execute", succeeds)
	s.await(committedJobs, "new")
	s.want("topic delete later", succeeds)
	s.want("topic config jobs --set segment.ms=50 --set max.compaction.lag.ms=50", succeeds)
	s.await(committedJobs, "^new ")
	s.want("delay skip again -p 0 --offset 1 --execute", succeeds)
	s.want("delay start again", "skipped: 1")
}

func TestLostDeliveryThatCompactionHasRemovedDoesNotComeAgain(t *testing.T) {
	source, standby := sitesWithDelays(t, "jobs", " -c cleanup.policy=compact")
	source.want("produce later -k b < newer", succeeds)
	source.want("delay start later --execute", succeeds)
	standby.await(committedLater, `newer.*1 \d+ 0:0 \d+:9`)
	standby.await("mirror failover m --execute", succeeds)
	standby.want("produce jobs -k b -H ottla-delay-source=later:0:9 < newer", succeeds) // what is left of this key after an earlier start
	standby.want("delay start later --execute", succeeds)
	standby.await(committedJobs, "^first newer third last exit")
}

func TestDelayStartWarnsOfANewerRecordInATargetThatItCannotDescribe(t *testing.T) {
	s := siteWithPendingCopy(t, " -c cleanup.policy=compact")
	s.want("topic delete later", succeeds)
	s.want("produce jobs -k ann < newer", succeeds)
	s.deny("describe-configs", "jobs")
	s.want("delay start again", "values_reverted", "DescribeConfigs", succeeds)
}
