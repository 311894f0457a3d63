package console

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/client"
	"ottla/internal/client/redrive"
)

// writeLetters gives the group workers four letters in dlq.jobs, and another group the one at offset 1.
func (b *browser) writeLetters(cl *kgo.Client) {
	_, err := kadm.NewClient(cl).CreateTopics(b.Context(), 1, 1, nil, "jobs", "dlq.jobs")
	b.check(err)
	altered, err := client.AlterConfigs(b.Context(), cl, kmsg.ConfigResourceTypeGroupConfig, []string{"workers"},
		client.ConfigChange{Set: map[string]string{"errors.deadletterqueue.topic.name": "dlq.jobs"}})
	b.check(err)
	b.check(altered[0].Error.Err())
	for i, group := range []string{"workers", "others", "workers", "workers", "workers"} {
		b.check(cl.ProduceSync(b.Context(), &kgo.Record{Topic: "dlq.jobs", Value: fmt.Appendf(nil, `{"card":"4111","job":"job-%d"}`, i), Headers: client.ParseHeaders([]string{
			redrive.LetterGroup + "=" + group, redrive.LetterTopic + "=jobs", redrive.LetterPartition + "=0", fmt.Sprint(redrive.LetterOffset, "=", i), redrive.LetterCause + "=<evil>New cause.",
		})}).FirstErr())
	}
}

func TestChosenLettersAreRedrivenOnce(t *testing.T) {
	t.Parallel()
	b := openConsole(t, map[string]string{"ottla.console.masked.fields": "card"})
	b.writeLetters(b.client())
	const list = "GET group/letters?name=workers"
	page := b.expect(list, 200, "none is stored", "<evil>New cause.", "jobs 0 @ 4", "job-4", "job-0", "!job-1", "!4111", "!done")
	id := findAll(page, `name="topic-id" value="([^"]+)"`)
	if strings.Contains(page, "<evil>") || strings.Count(page, `type="checkbox"`) != 4 || len(id) != 1 {
		t.Fatalf("the list: %s", page)
	}
	const chosen = "POST do/redrive-letters name=workers&missing=stop"
	b.expect(chosen, 422, "Letters")
	b.expect(chosen+"&letter=0:0&topic-id=old&confirm=workers", 422, "Choose the letters again")
	b.expect(chosen+"&letter=0:0&to=dlq.jobs", 422, "the dead-letter topic itself")
	preview := b.expect(chosen+"&letter=0:3&letter=0:0&topic-id="+id[0], 200, "Nothing is changed yet", "2 to copy", "--letter=0:3,0:0")
	if !strings.Contains(preview, `name="letter" value="0:3,0:0"`) {
		t.Errorf("the preview does not carry the letters: %s", preview)
	}
	const confirm = chosen + "&letter=0:3,0:0&confirm=workers"
	var clicks sync.WaitGroup
	for range 2 {
		clicks.Go(func() { b.expect(confirm, 200, "Done") })
	}
	clicks.Wait()
	b.expect(confirm, 200, "0 copied, 2 left out")
	b.expect("GET topic?name=jobs", 200, "2 shown") // it would show aborted copies too
	b.await(list, 200, "done 0:3", "done 0:0", "!done 0:2")
	b.expect("POST do/redrive name=workers&missing=stop&confirm=workers", 200, "2 copied, 1 left out")
	b.expect("GET topic?name=jobs", 200, "4 shown")
	b.await(list, 200, "done 0:4", "done 0:2")

	b.await("POST do/delete-group name=ottla-redrive-workers&confirm=ottla-redrive-workers", 200)
	b.expect(confirm, 422, "expired, or it was deleted")
	if page := b.expect(chosen+"&letter=0:0", 200, "may be copied a second time"); !strings.Contains(page, `name="from" value="beginning"`) {
		t.Error("the warning cannot be confirmed")
	}
	b.expect(confirm+"&from=beginning", 200, "2 copied")
}

func TestLettersInAReadOnlyConsole(t *testing.T) {
	t.Parallel()
	b := openConsole(t, map[string]string{"ottla.console.read.only": "true"})
	b.writeLetters(b.client())
	if page := b.expect("GET group/letters?name=workers", 200, "job-4", "!Redrive all", "!Preview"); strings.Contains(page, "checkbox") {
		t.Error("letters can be chosen")
	}
	b.expect("POST do/redrive name=workers&missing=stop&confirm=workers", 403)
	b.expect("POST do/redrive-letters name=workers&missing=stop&letter=0:0&confirm=workers", 403)
}

func TestLettersAndKeysFollowACLs(t *testing.T) {
	t.Parallel()
	b := openConsole(t, secured)
	root := b.client(kgo.SASL(scram.Auth{User: "root", Pass: "p"}.AsSha256Mechanism()))
	b.writeLetters(root)
	b.check(root.ProduceSync(t.Context(), &kgo.Record{Topic: "jobs", Key: []byte("k"), Value: []byte("salary")}).FirstErr())
	allow := func(acl *kadm.ACLBuilder, ops ...kadm.ACLOperation) {
		_, err := kadm.NewClient(root).CreateACLs(t.Context(), acl.Allow("User:bob").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(ops...))
		b.check(err)
	}
	const list, redrive, key = "GET group/letters?name=workers", "POST do/redrive name=workers&missing=stop&confirm=workers", "GET topic/key?name=jobs&key=k"
	b.expect("POST login user=bob&secret=p", 200)
	allow(kadm.NewACLs().Groups("workers"), kadm.OpDescribeConfigs)
	allow(kadm.NewACLs().Groups("ottla-redrive-workers"), kadm.OpRead)
	allow(kadm.NewACLs().Topics("dlq.jobs", "jobs"), kadm.OpDescribe)
	b.await(list, 200, "TOPIC_AUTHORIZATION_FAILED", "!job-")
	b.await(key, 200, "could not search", "TOPIC_AUTHORIZATION_FAILED", "!salary")
	allow(kadm.NewACLs().Topics("dlq.jobs", "jobs"), kadm.OpRead)
	b.await(list, 200, "job-4")
	b.await(key, 200, "salary")
	b.expect(redrive, 422, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED")
	allow(kadm.NewACLs().TransactionalIDs("ottla-redrive-workers"), kadm.OpWrite)
	b.await(redrive, 422, "any producer may have written it")
	b.await(redrive+"&untrusted=copy", 422, "writing to jobs", "TOPIC_AUTHORIZATION_FAILED")
	allow(kadm.NewACLs().Topics("jobs"), kadm.OpWrite)
	b.await(redrive+"&untrusted=copy", 200, "4 copied")
}

func TestKeyPage(t *testing.T) {
	t.Parallel()
	b := openConsole(t, map[string]string{"ottla.console.masked.fields": "card"})
	b.expect("POST do/create-topic name=t&partitions=2", 200)
	const key = "GET topic/key?name=t&key="
	b.expect(`POST do/produce name=t&key=ann&value=old&partition=0`, 200)
	b.expect(`POST do/produce name=t&key=ann&value={"card":"4111","n":"new"}&partition=0`, 200)
	b.expect(`POST do/produce name=t&key={"id":1,"a":2}&value=json&partition=1`, 200)
	b.expect(key+"ann", 200, `"new"`, "0 @ 1", "ottla get t ann", "!4111")
	b.expect(key+`{"a":2,"id":1}`, 200, "1 @ 0")
	b.expect(key+"an", 200, "not found")
	b.expect("POST do/create-topic name=wide&partitions=12", 200)
	b.expect("POST do/produce name=wide&key=123456789&value=v&partitioner=librdkafka", 200, "--partitioner=librdkafka")
	b.expect("GET topic/key?name=wide&key=123456789", 200, "2 @ 0") // by the check value of CRC-32
	b.expect("GET topic/key?name=none&key=ann", 200, "could not search", "!not found")

	b.expect(`POST do/produce name=t&key={"card":"4111"}&value=secret`, 200)
	b.expect(`POST do/create-schema name=t-key&type=avro&schema={"type":"record","name":"K","fields":[{"name":"card","type":"string"}]}`, 200)
	b.expect(`POST do/produce name=t&key={"card":"4111"}&key-schema=latest&value=secret`, 200)
	for _, guess := range []string{
		`{"card":"4111"}`, `{"card":"4112"}`, `{"card":"***"}`, "***", `{"card":"4111"}&key-decoder=text`,
		"7b2263617264223a2234313131227d&key-decoder=hex", "00000000010834313131", "00000000010834313131&key-decoder=hex",
	} {
		b.expect(key+guess, 200, "because their keys are masked", "!secret", "!not found")
	}
}

func TestLagLinksToItsRecord(t *testing.T) {
	t.Parallel()
	b := openConsole(t, nil)
	b.expect("POST do/create-topic name=t", 200)
	for _, value := range []string{"first", "second", "third"} {
		b.expect("POST do/produce name=t&value="+value, 200)
	}
	b.expect("POST do/reset-offsets name=g&topic=t&goal=to-offset&to=1&confirm=g", 200)
	links := findAll(b.expect("GET group?name=g", 200), `data-name="LAG"><a href="/console/([^"]+)"`)
	if len(links) != 1 {
		t.Fatalf("links: %v", links)
	}
	b.expect("GET "+links[0], 200, "2 shown", "0 @ 1 null second", "!0 @ 0")
}

func TestAccessPageExplains(t *testing.T) {
	t.Parallel()
	b := openConsole(t, secured)
	b.expect("POST login user=root&secret=p", 200)
	b.expect("POST do/create-acl name=bob&permission=allow&operation=read&type=topic&resource=pay&pattern=literal", 200)
	b.await("GET access?who=bob&on-type=topic&on=pay", 200, "allowed", "no ACL allows it", "ottla acl explain")
	b.expect("GET access?who=root&on-type=cluster&member-of=staff", 200, "a super user may do everything", "the groups do not count")
	b.expect("GET access?who=bob&on-type=topic&on=p*", 200, "give the whole name")
}
