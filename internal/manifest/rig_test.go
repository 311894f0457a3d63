package manifest

import (
	"context"
	"maps"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/client"
	"ottla/ottlatest"
)

// rig is a cluster with an authorizer, and a super user's client.
type rig struct {
	*testing.T
	Options
	markers int
}

func newRig(t *testing.T, nodes int, more map[string]string) *rig {
	settings := map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":           "User:ANONYMOUS",
	}
	maps.Copy(settings, more)
	r, c := &rig{T: t}, ottlatest.Start(t, ottlatest.Nodes(nodes), ottlatest.With(settings))
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addr()))
	r.check(err)
	t.Cleanup(cl.Close)
	// The registry of a cluster with an authorizer would need a login.
	registry := sync.OnceValues(func() (*sr.Client, error) {
		other := ottlatest.Start(t, ottlatest.With(map[string]string{"ottla.http.listener": "127.0.0.1:0"}))
		return sr.NewClient(sr.URLs("http://" + other.HTTPAddr()))
	})
	r.Options = Options{
		Client: cl, Timeout: time.Minute, Self: "ANONYMOUS",
		Registry:    registry,
		HasPassword: func(context.Context, string, string, string) (bool, error) { return true, nil },
	}
	return r
}

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

var anyPassword = Sources{ReadFile: noSources.ReadFile, Getenv: func(string) string { return "password" }}

func (r *rig) plan(text string) *Plan {
	r.Helper()
	m, err := Parse([]byte(text), anyPassword)
	r.check(err)
	p, err := NewPlan(r.Context(), m, r.Options)
	r.check(err)
	r.check(p.Err())
	return p
}

func (r *rig) apply(text string) {
	r.Helper()
	r.check(r.plan(text).Execute(r.Context()))
}

// settle waits until a single broker shows all changes: it applies them in order.
func (r *rig) settle() {
	const kind, key = kmsg.ConfigResourceTypeGroupConfig, "consumer.session.timeout.ms"
	r.markers++
	marker := strconv.Itoa(45_000 + r.markers)
	altered, err := client.AlterConfigs(r.Context(), r.Client, kind, []string{"g"}, client.ConfigChange{Set: Configs{key: marker}})
	r.check(err)
	r.check(errorOf(altered[0].Error))
	ctx, cancel := context.WithTimeout(r.Context(), r.Timeout)
	defer cancel()
	for shown := ""; shown != marker; {
		groups, err := readConfigs(ctx, r.Options, kind, "g")
		r.check(err)
		shown = groups["g"].find(key).ValueText()
	}
}
