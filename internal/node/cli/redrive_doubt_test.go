package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestRedriveOfACopyLeavesAMirroredTopicToTheMirror(t *testing.T) {
	t.Parallel()
	url := "file:///" + strings.TrimPrefix(filepath.ToSlash(t.TempDir()), "/")
	source := startSite(t, smallCoordinators)
	standby := startSite(t, map[string]string{
		"transaction.state.log.num.partitions": "1", "ottla.bucket.url": url, "ottla.backup.enable": "true", "ottla.backup.interval.ms": "50",
	})
	source.createQueue()
	source.want("group config w --set errors.deadletterqueue.copy.record.enable=true", succeeds)
	source.fail("a", "b", "c")
	standby.want("mirror create m --from "+source.node.Addr(), succeeds)
	standby.await(redriveJobs, "3 to copy")
	restore := "restore " + url + " --topic "
	standby.awaitPoint(restore, "local")
	standby.want(restore+"dlq.jobs --at now --as dlq.copy", succeeds)
	standby.want(redriveCopy+" --to local --letter 0:0 --from beginning --execute", "1 copied")
	source.want(redriveJobs+" --letter 0:1 --execute", "1 copied")
	standby.await("mirror promote m --execute", succeeds)
	standby.want(redriveJobs+" --execute", "1 copied", succeeds)
	standby.await(committedJobs, "^a b c b c exit")
}

func TestFirstRedriveAfterAPromotion(t *testing.T) {
	_, standby := sitesWithMirroredLetters(t)
	standby.await("mirror promote m --execute", succeeds)
	standby.want(redriveJobs+" --execute", "2 copied", succeeds)
}

func TestFirstRedriveAfterAFailover(t *testing.T) {
	_, standby := sitesWithMirroredLetters(t)
	standby.await("mirror failover m", "groups read again what they have read since 2")
	standby.want("mirror failover m --execute", succeeds)
	standby.want(redriveJobs+" --execute", "2 copied", succeeds)
}

func TestRedriveStopsIfTheSourceHasHiddenItsProgress(t *testing.T) {
	t.Parallel()
	source := startSite(t, map[string]string{"authorizer.class.name": withAuthorizer["authorizer.class.name"], "allow.everyone.if.no.acl.found": "true"})
	standby := startSite(t, smallCoordinators)
	source.createQueue()
	source.fail("a", "b")
	source.want("acl deny ANONYMOUS --operation describe --group ottla-redrive-w", succeeds)
	source.await("acl list", "(?i)deny")
	standby.want("mirror create m --from "+source.node.Addr(), succeeds)
	standby.await("mirror promote m --execute", succeeds)
	standby.want(redriveJobs+" --execute", "another cluster", "--from beginning", "exit 1")
	standby.want(redriveJobs+" --from beginning --execute", "2 copied", succeeds)
}

func TestRedriveSeesAnotherClusterInItsLetters(t *testing.T) {
	_, standby := sitesWithMirroredLetters(t)
	standby.await("mirror promote m --execute", succeeds)
	standby.want("topic config jobs dlq.jobs --delete ottla.former.topics", succeeds) // as after a promotion by release 0.4.0
	standby.await("topic config dlq.jobs --overrides", "!former")
	standby.want(redriveJobs+" --execute", "another cluster", "--from beginning", "exit 1")
}

func TestRedriveOnAStandbyWithoutDescribeConfigs(t *testing.T) {
	t.Parallel()
	source := startSite(t, smallCoordinators)
	standby := startSite(t, map[string]string{
		"transaction.state.log.num.partitions": "1", "authorizer.class.name": withAuthorizer["authorizer.class.name"], "allow.everyone.if.no.acl.found": "true",
	})
	source.createQueue()
	source.fail("a")
	standby.want("mirror create m --from "+source.node.Addr(), succeeds)
	standby.await(redriveJobs, "jobs is mirrored", "!created again")
	standby.deny("describe-configs", "dlq.jobs")
	standby.deny("describe-configs", "jobs")
	standby.want(redriveJobs+" --execute", "DescribeConfigs", "exit 1")
	source.want(redriveJobs+" --execute", "1 copied")
	standby.await("mirror promote m --execute", succeeds)
	standby.want("group lag ottla-redrive-w --format json", `"committed": 1\b`)
}

func TestRedriveStopsAtLettersThatACopyHasDone(t *testing.T) {
	s := siteWithCopiedLetters(t)
	s.want(redriveJobs+" --letter 0:2 --execute", "1 copied")
	s.want("acl allow ANONYMOUS --operation describe --operation describe-configs --topic dlq.jobs", succeeds)
	s.await("acl list --topic dlq.jobs", "(?i)allow")
	s.want(redriveCopy+" --execute", "2 copied", "its progress is not stored")
	s.want("acl allow ANONYMOUS --operation all --topic dlq.jobs", succeeds)
	s.await(redriveJobs, succeeds)
	s.want(redriveJobs+" --execute", "--from beginning", "exit 1")
	s.want(redriveJobs+" --from end --execute", "0 copied", succeeds)
	s.want(redriveJobs+" --execute", "0 copied", succeeds)
}
