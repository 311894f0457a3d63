package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

var smallCoordinators = map[string]string{"transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1"}

// siteWithBackup returns the beginning of a command that restores a topic.
// Everybody may do anything to a topic without ACLs.
func siteWithBackup(t *testing.T) (s *site, restore string) {
	t.Parallel()
	url := "file:///" + strings.TrimPrefix(filepath.ToSlash(t.TempDir()), "/")
	return startSite(t, map[string]string{
		"transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1", "log.cleaner.backoff.ms": "50",
		"ottla.bucket.url": url, "ottla.backup.enable": "true", "ottla.backup.interval.ms": "50",
		"authorizer.class.name": withAuthorizer["authorizer.class.name"], "allow.everyone.if.no.acl.found": "true",
	}), "restore " + url + " --topic "
}

// awaitPoint waits for a point with all earlier changes.
func (s *site) awaitPoint(restore, mark string) {
	s.want("topic create "+mark, succeeds)
	s.await(restore+mark+" --as other --at now --dry-run", succeeds)
}

// fail has the group w reject the next records of jobs. Their letters have no copy.
func (s *site) fail(values ...string) {
	s.want("produce jobs < "+strings.Join(values, "\n"), succeeds)
	for range values {
		s.want("consume jobs --share-group w --ack reject -c 1", succeeds)
	}
}

// deny leaves the test all other rights to a topic.
func (s *site) deny(operation, topic string) {
	s.want("acl allow ANONYMOUS --operation all --topic "+topic, succeeds)
	s.want("acl deny ANONYMOUS --operation "+operation+" --topic "+topic, succeeds)
	s.await("acl list --topic "+topic, "(?i)deny")
}

func (s *site) createQueue() {
	s.want("topic create jobs", succeeds)
	s.want("topic create dlq.jobs -c errors.deadletterqueue.group.enable=true", succeeds)
	s.want("group config w --set share.auto.offset.reset=earliest --set errors.deadletterqueue.topic.name=dlq.jobs"+
		" --set errors.deadletterqueue.copy.record.enable=false", succeeds)
}

const (
	redriveJobs   = "group redrive w --dead-letter-topic dlq.jobs"
	committedJobs = "consume jobs -e -X isolation.level=read_committed"
)

func TestRedriveAfterARestore(t *testing.T) {
	s, restore := siteWithBackup(t)
	s.createQueue()
	s.fail("a", "b", "c")
	s.await(redriveJobs, "3 to copy")
	s.awaitPoint(restore, "mark")
	s.want(redriveJobs+" --letter 0:0 --execute", "1 copied")

	// The copies of both topics serve as the originals do.
	s.want(restore+"dlq.jobs --at now --as dlq.copy", succeeds)
	s.want(restore+"jobs --at now --as jobs.copy", succeeds)
	s.want("topic trim jobs --before 3 --execute", succeeds)
	s.want("group redrive w --dead-letter-topic dlq.copy --letter 0:0,0:1 --execute", "1 copied, 1 left out")
	s.want(redriveJobs+" --execute", "1 copied", succeeds)
	s.await(committedJobs, "^a b c ")

	// The progress goes with its topic.
	s.want("topic delete dlq.copy dlq.jobs", succeeds)
	s.want(restore+"dlq.jobs", succeeds)
	s.want(redriveJobs+" --execute", "redriven before", "exit 1")

	s.want("topic config jobs.copy --set ottla.former.topics=x:y:1", succeeds)
	s.want("topic create plain -c ottla.former.topics=x:y:1", succeeds)
	s.want("topic config jobs.copy --overrides", `ottla.former.topics jobs:\S+:\d`)
	s.want("topic config plain --overrides", "!former")
	s.want("export", "jobs.copy", "!former")
	s.want("topic config jobs.copy --delete ottla.former.topics", succeeds)
	s.await("topic config jobs.copy --overrides", "!former")
}

// siteWithCopiedLetters has the letters of a, b and c in dlq.jobs and in its restored copy.
func siteWithCopiedLetters(t *testing.T) *site {
	s, restore := siteWithBackup(t)
	s.createQueue()
	s.want("group config w --set share.isolation.level=read_committed", succeeds)
	s.fail("a", "b", "c")
	s.await(redriveJobs, "3 to copy")
	s.awaitPoint(restore, "mark")
	s.want(restore+"dlq.jobs --at now --as dlq.copy", succeeds)
	return s
}

const redriveCopy = "group redrive w --dead-letter-topic dlq.copy"

func TestRedriveOutlivesTheCopyOfItsLetters(t *testing.T) {
	for name, first := range map[string]string{"the original has no progress": redriveCopy, "it has some": redriveJobs} {
		t.Run(name, func(t *testing.T) {
			s := siteWithCopiedLetters(t)
			s.want(first+" --letter 0:2 --execute", "1 copied")
			s.want(redriveCopy+" --letter 0:0 --execute", "1 copied")
			s.want("topic delete dlq.copy", succeeds)
			s.want(redriveJobs+" --execute", "1 copied", "!records_repeated")
			s.await(committedJobs, "^a b c c a b ")
		})
	}
}

func TestRedriveOutlivesTheOriginalOfItsLetters(t *testing.T) {
	s := siteWithCopiedLetters(t)
	s.want(redriveJobs+" --letter 0:1 --execute", "1 copied")
	s.want("topic delete dlq.jobs", succeeds)
	s.want(redriveCopy+" --execute", "2 copied", "!records_repeated")
}

func TestRedriveOfVanishedLettersGoesOn(t *testing.T) {
	s := siteWithCopiedLetters(t)
	s.want("topic trim dlq.jobs --before 2 --execute", succeeds)
	s.want(redriveCopy+" --from beginning --letter 0:0 --execute", "1 copied")
	s.want(redriveJobs+" --execute", "1 copied")
	s.want(redriveCopy+" --execute", "passed over letter 0:1", "exit 1")
	s.want(redriveCopy+" --from beginning --execute", "1 copied")
	s.await(committedJobs, "^a b c a c b ")
}

func TestCopyDoesNotInheritThatVanishedLettersAreDone(t *testing.T) {
	s := siteWithCopiedLetters(t)
	s.want("topic trim dlq.jobs --before 2 --execute", succeeds)
	s.want(redriveJobs+" --execute", "1 copied")
	s.want(redriveCopy+" --execute", "letter 0:0 was deleted from dlq.jobs", "--from", "exit 1")
	s.want(redriveCopy+" --from beginning", "3 to copy", "records_repeated")
	s.want("topic delete dlq.jobs", succeeds)
	s.await(redriveCopy, "the letters before 0:3 count as done")
}

func TestRedriveOfACopyNeedsNoRightToTheOriginal(t *testing.T) {
	s := siteWithCopiedLetters(t)
	s.deny("read", "dlq.jobs")
	s.want(redriveCopy+" --execute", "3 copied", "dlq.jobs has the same letters, and its progress is not stored", succeeds)
}

func TestRedriveWarnsWithoutTheFormerTopics(t *testing.T) {
	s := siteWithCopiedLetters(t)
	s.deny("describe-configs", "dlq.copy")
	s.warns(redriveCopy)
	s.want(redriveJobs+" --letter 0:0 --execute", "1 copied")
	s.warns(redriveCopy, "records_repeated jobs w 3 unknown")
	s.warns(redriveCopy + " --letter 0:1")
	s.want("topic delete dlq.jobs", succeeds)
	s.warns(redriveCopy, "records_repeated jobs w 3 unknown")
}

func TestRedriveToACompactedTopicWithoutRead(t *testing.T) {
	s, _ := siteWithBackup(t)
	s.createQueue()
	s.want("topic config jobs --set cleanup.policy=compact", succeeds)
	s.want("group config w --set share.isolation.level=read_committed --set errors.deadletterqueue.copy.record.enable=true", succeeds)
	s.want("produce jobs -K: < k:v", succeeds)
	s.want("consume jobs --share-group w --ack reject -c 1", succeeds)
	s.await(redriveJobs, "1 to copy", "!values_reverted")
	s.deny("read", "jobs")
	s.want(redriveJobs+" --execute", "values_reverted", "1 copied", succeeds)
}

func TestRedriveReadsNoRecordBeyondTheRestorePoint(t *testing.T) {
	s, restore := siteWithBackup(t)
	s.createQueue()
	s.want("produce jobs < a", succeeds)
	s.awaitPoint(restore, "mark")
	s.want(restore+"jobs --at now --as jobs.copy", succeeds)
	s.want("consume jobs --share-group w --ack reject -c 1", succeeds)
	s.fail("b")
	s.await(redriveJobs, "2 to copy")
	s.want("produce jobs.copy < another", succeeds)
	s.want("topic delete jobs", succeeds)
	s.await(redriveJobs+" --to jobs.copy", "1 to copy, 1 without their record")
}

func TestRedriveAfterAPromotion(t *testing.T) {
	t.Parallel()
	first, second, third := startSite(t, smallCoordinators), startSite(t, smallCoordinators), startSite(t, smallCoordinators)
	first.createQueue()
	first.fail("a", "b", "c")
	first.await(redriveJobs, "3 to copy")
	first.want(redriveJobs+" --letter 0:1 --execute", "1 copied")
	move := func(from, to *site) {
		to.want("mirror create m --group other --from "+from.node.Addr(), succeeds)
		to.await("mirror promote m --execute", succeeds)
	}
	move(first, second)
	move(second, third)
	third.want(redriveJobs+" --execute", "2 copied, 1 left out")
	third.await(committedJobs, "^a b c b a c ")
}

// sitesWithMirroredLetters has the letters of a and b, with their copies, on both sites.
func sitesWithMirroredLetters(t *testing.T) (source, standby *site) {
	t.Parallel()
	source, standby = startSite(t, smallCoordinators), startSite(t, smallCoordinators)
	source.createQueue()
	source.want("group config w --set errors.deadletterqueue.copy.record.enable=true", succeeds)
	source.fail("a", "b")
	standby.want("mirror create m --from "+source.node.Addr(), succeeds)
	standby.await(redriveJobs, "2 to copy", "will be refused", "!stops following")
	return source, standby
}

func TestRedriveOnAStandbyLeavesTheProgressToTheMirror(t *testing.T) {
	source, standby := sitesWithMirroredLetters(t)
	standby.want(redriveJobs+" --execute", "its target jobs are mirrored", "exit 1")
	standby.want(redriveJobs+" --from end --execute", "is mirrored", "exit 1")
	source.want(redriveJobs+" --execute", "2 copied")
	standby.await("mirror promote m --execute", succeeds)
	standby.want(redriveJobs+" --execute", "0 copied", succeeds)
}

func TestRedriveOfMirroredLettersToAWritableTopic(t *testing.T) {
	_, standby := sitesWithMirroredLetters(t)
	standby.want("topic create local", succeeds)
	standby.want(redriveJobs+" --to local --from beginning --execute", "stops following", "2 copied", succeeds)
}

func (s *site) createPausedDelays(targetFlags string) {
	s.want("topic create jobs"+targetFlags, succeeds)
	s.want("topic create later -c ottla.delay.target=jobs -c ottla.delay.paused=true", succeeds)
}

func TestCopiesOfADelayTopicDeliverOnce(t *testing.T) {
	s, restore := siteWithBackup(t)
	s.createPausedDelays("")
	s.want("produce later < due", succeeds)
	s.want("produce later -H ottla-delay-ms=3600000 < pending", succeeds)
	s.awaitPoint(restore, "mark")
	s.want(restore+"later --at now --as first", succeeds)
	s.want(restore+"later --at now --as second", succeeds)
	s.want("delay start first --execute", "skipped: 0", succeeds)
	s.await(committedJobs, "^due ")
	s.want("delay start later --execute", "skipped: 2", succeeds)

	// The original has left its records to the first copy, so they must stay there.
	s.want("topic config first --set ottla.delay.paused=true", succeeds)
	s.await("delay start first", "skipped: 0", succeeds)
	s.want("delay start second", "skipped: 1", succeeds)
}

func TestRestoredDelayTopicKnowsItsName(t *testing.T) {
	s, restore := siteWithBackup(t)
	s.createPausedDelays(" -c cleanup.policy=compact -c segment.ms=50 -c max.compaction.lag.ms=50")
	s.want("produce later -K: < ann:v1\nann:v2\nbob:v1\ncy:v1", succeeds)
	s.want("produce later -K: -H ottla-delay-ms=3600000 < ann:v3", succeeds)
	s.awaitPoint(restore, "mark")
	s.want(restore+"later --at now --as again", succeeds)
	s.want("delay start later --execute", succeeds)
	s.await("get jobs cy", "v1")
	s.want("produce jobs -K: < bob:direct", succeeds)
	s.await(committedJobs, "^v2 v1 direct ")
	s.want("topic delete later", succeeds)
	s.want("delay start again", "skipped: 4")
	s.warns("delay start again --execute", "pending_records_deleted again 1 unknown")
}

// siteWithCopiedDelays has delivered the one record of later, which its paused copy again has too.
func siteWithCopiedDelays(t *testing.T) *site {
	s, restore := siteWithBackup(t)
	s.createPausedDelays("")
	s.want("produce later < due", succeeds)
	s.awaitPoint(restore, "mark")
	s.want(restore+"later --at now --as again", succeeds)
	s.warns("topic config later --delete ottla.delay.paused")
	s.await(committedJobs, "^due ")
	return s
}

func TestDelayStartNeedsNoRightToTheOriginal(t *testing.T) {
	s := siteWithCopiedDelays(t)
	s.deny("read", "later")
	s.want("delay start again --execute", "skipped: 1", "!records_repeated", succeeds)
}

func TestEndOfAPauseByConfigWarns(t *testing.T) {
	s := siteWithCopiedDelays(t)
	s.warns("topic config again --set ottla.delay.paused=true --dry-run")
	s.warns("topic config again --set ottla.delay.paused=false --dry-run", "records_repeated jobs 1")
	s.warns("topic config again --delete ottla.delay.paused --dry-run", "records_repeated jobs 1")
	s.warns("apply -f - < topics: [{name: again, configs: {ottla.delay.target: jobs, ottla.delay.paused: false}}]", "records_repeated jobs 1")
}

func TestDelayTopicThatWasCreatedAgainIsNoFormerOne(t *testing.T) {
	s, restore := siteWithBackup(t)
	s.createPausedDelays(" -c cleanup.policy=compact -c segment.ms=50 -c max.compaction.lag.ms=50")
	s.want("produce later -K: < ann:old", succeeds)
	s.awaitPoint(restore, "mark")
	s.want(restore+"later --at now --as again", succeeds)
	s.want("delay start later --execute", succeeds)
	s.await("get jobs ann", "old")
	s.want("topic delete later", succeeds)
	s.want("topic create later -c ottla.delay.target=jobs", succeeds)
	s.want("produce later -K: < ann:new", succeeds)
	s.await(committedJobs, "^new ")
	s.want("delay start again", "skipped: 1")
}

func TestDelayStartKeepsARecordThatANewTopicHasToo(t *testing.T) {
	s, restore := siteWithBackup(t)
	s.createPausedDelays("")
	s.want("produce later < tick", succeeds)
	s.awaitPoint(restore, "mark")
	s.want(restore+"later --at now --as again", succeeds)
	s.want("topic delete later", succeeds)
	s.await("topic create later -c ottla.delay.target=jobs -c ottla.delay.default.ms=0", succeeds)
	s.want("produce later < tick", succeeds)
	s.await(committedJobs, "^tick ")
	s.want("delay start again --execute", "skipped: 0", succeeds)
	s.await(committedJobs, "^tick tick ")
}

func TestDelayStartSkipsWhatADeletedCopyHasDelivered(t *testing.T) {
	s, restore := siteWithBackup(t)
	s.createPausedDelays("")
	s.want("produce later -H job=7 < due", succeeds)
	s.awaitPoint(restore, "mark")
	s.want(restore+"later --at now --as first", succeeds)
	s.want(restore+"later --at now --as second", succeeds)
	s.want("delay start first --execute", succeeds)
	s.await(committedJobs, "^due ")
	s.want("topic delete first later", succeeds)
	s.want("delay start second", "skipped: 1", succeeds)
}
