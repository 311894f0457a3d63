package console

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/ottlatest"
)

// atFirstRecord is called when a client has fetched a record.
type atFirstRecord func()

func (f atFirstRecord) OnFetchRecordBuffered(*kgo.Record) { f() }

func TestReplayThatRunsOutOfTimeIsNotDone(t *testing.T) {
	ctx, timeUp := context.WithCancel(t.Context())
	defer timeUp()
	cluster := client.Cluster{Options: []kgo.Opt{kgo.SeedBrokers(ottlatest.Start(t).Addr()), kgo.WithHooks(atFirstRecord(timeUp))}}
	for _, topic := range []string{"from", "to"} {
		if err := client.Produce(ctx, cluster, kgo.Record{Topic: topic}, ""); err != nil {
			t.Fatal(err)
		}
	}
	form := url.Values{"offset": {"beginning"}, "target": {"to"}, "confirm": {"from"}}
	c := &call{visit: &visit{ctx: ctx, cluster: cluster, name: "from", r: &http.Request{Form: form}}, panel: &panel{}}
	c.console = &console{readers: make(chan struct{}, 1)}
	if err := c.replay(); err == nil || !strings.Contains(err.Error(), "only a part") {
		t.Errorf("replay: %v, %v", err, c.panel.Blocks)
	}
}
