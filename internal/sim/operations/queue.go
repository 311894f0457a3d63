package operations

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// queue is a share group with its topic. Its workers use HTTP, where a receive says that it has found nothing.
type queue struct {
	group, topic string
	configs      []string
}

var queues = []queue{
	{"shop.workers", jobs, []string{"ottla.share.retry.backoff.ms=" + milliseconds(backoff), copyRecord + "=false"}},
	{"shop.indexer", users, []string{isolationLevel + "=read_committed", copyRecord + "=true"}},
}

const backoff = 2 * time.Second

func (q queue) letters() string { return "dlq." + q.topic }

// flags are those of group config.
func (q queue) flags() string {
	common := []string{"share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=" + q.letters(), "ottla.run.as=User:" + teamOf(q.group)}
	return "--set " + strings.Join(append(common, q.configs...), " --set ")
}

// queueFor returns the queue in the part of the chosen topic, or else any.
func queueFor(c choice) queue {
	if i := slices.IndexFunc(queues, func(q queue) bool { return partOf(q.topic) == partOf(c.topic) }); i >= 0 {
		return queues[i]
	}
	return pick(c.Rand, queues)
}

// delivery is a record of a receive.
type delivery struct {
	Partition int32
	Offset    int64
	Receipt   string
	Headers   []struct {
		Name  string
		Value []byte
	}
}

// work takes records until the queue says that it is empty.
func (w *world) work(q queue) {
	releases := map[position]time.Time{}
	for {
		var page struct{ Records []delivery }
		path := fmt.Sprintf("/queues/%s/topics/%s/receive?limit=500&format=binary&key_format=binary", q.group, q.topic)
		eventually(q.topic, func() error { return w.site.request(teamOf(q.group), http.MethodPost, path, nil, &page) })
		if len(page.Records) == 0 {
			return
		}
		receipts := map[fate][]string{}
		for _, d := range page.Records {
			outcome := w.process(q, d, releases)
			receipts[outcome] = append(receipts[outcome], d.Receipt)
		}
		w.acknowledge(q, "accept", receipts[accepted])
		w.acknowledge(q, "release", receipts[released])
		w.acknowledge(q, "reject", receipts[rejected])
	}
}

// process fails a message only once: its cause is then mended.
func (w *world) process(q queue, d delivery, releases map[position]time.Time) fate {
	t, at, m := w.topics[q.topic], position{d.Partition, d.Offset}, w.messageOf(q, d)
	outcome := m.fate
	if w.has(failed, m.id) {
		outcome = accepted
	}
	w.journal.logf("%s gets %s at %v: %q", q.group, m.id, at, outcome)
	switch {
	case m.aborted && w.settings.readsCommitted(q.group):
		fail(revived, q.topic, "group %s gets %s, which was aborted", q.group, m.id)
	case time.Since(releases[at]) < backoff:
		fail(early, q.topic, "group %s gets %s again before its backoff has passed", q.group, m.id)
	case outcome == released:
		releases[at] = time.Now()
	case outcome == rejected:
		w.expectLetter(q, at, m)
	}
	if outcome != accepted {
		w.note(failed, m.id)
	}
	if outcome != released {
		t.handle(q.group, at, m)
	}
	return outcome
}

func (w *world) messageOf(q queue, d delivery) *message {
	for _, h := range d.Headers {
		if m := w.messages[string(h.Value)]; h.Name == idHeader && m != nil {
			return m
		}
	}
	fail(lost, q.topic, "group %s gets a record without its headers at offset %d", q.group, d.Offset)
	return nil
}

func (w *world) expectLetter(q queue, at position, m *message) {
	id := w.topics[q.topic].id
	label := letterLabel(base64.RawURLEncoding.EncodeToString(id[:]), at.partition, at.offset)
	// A compacted topic refuses a letter without a key, and the change of its config has warned of that.
	optional := w.settings.compacted(q.letters())
	w.expected = append(w.expected, arrival{content: content{m, label, at, id}, to: q.letters(), optional: optional})
}

func (w *world) acknowledge(q queue, action string, receipts []string) {
	if len(receipts) == 0 {
		return
	}
	var answer struct {
		Results []struct {
			Code int `json:"error_code"`
		}
	}
	body := map[string]any{"receipts": receipts, "action": action}
	err := w.site.request(teamOf(q.group), http.MethodPost, "/queues/"+q.group+"/acknowledge", body, &answer)
	for _, r := range answer.Results {
		if r.Code != http.StatusOK {
			err = fmt.Errorf("error code %d", r.Code)
		}
	}
	if err != nil {
		fail(refused, q.topic, "group %s cannot %s records: %v", q.group, action, err)
	}
}
