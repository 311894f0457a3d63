package manifest

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/client"
)

func TestValidationEndsWithoutAnAnswer(t *testing.T) {
	for err, want := range map[error]int{kerr.InvalidConfig: 3, errorOf(client.NewProblem(kerr.RequestTimedOut, "")): 1, os.ErrDeadlineExceeded: 1} {
		p, requests := new(Plan), 0
		for range 3 {
			p.add(Change{}, func(context.Context, bool) error { requests++; return err })
		}
		p.validate(t.Context())
		if requests != want {
			t.Errorf("%v: %d requests, want %d", err, requests, want)
		}
	}
}

func TestInterruptedRun(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	p := new(Plan)
	p.add(Change{}, unvalidated(context.Context.Err))
	p.Changes = p.steps[0].changes
	if err := p.Execute(ctx); err == nil || !strings.Contains(err.Error(), "may have been made") {
		t.Error(err)
	}
}

func TestUnknownUsersOfBrokers(t *testing.T) {
	const mechanism = "sasl.mechanism.inter.broker.protocol"
	for c, want := range map[client.Config]bool{
		{Name: "super.users", Sensitive: true}: false, {Name: mechanism, Value: new("SCRAM-SHA-512")}: false, {Name: mechanism, Value: new("GSSAPI")}: true,
	} {
		if _, complete := (brokers{{configs: []client.Config{c}}}).superUsers(); complete != want {
			t.Errorf("%s=%s: want %v", c.Name, c.ValueText(), want)
		}
	}
}
