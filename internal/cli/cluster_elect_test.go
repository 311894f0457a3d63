package cli

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/ottlatest"
)

func TestUncleanElectionNamesTheRealLeader(t *testing.T) {
	t.Parallel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(ottlatest.Start(t).Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	plan := []client.Election{{Topic: "t", Leader: -1, Candidate: 7}}
	client.Elect(t.Context(), cl, plan, true)
	if !plan[0].Elected || plan[0].Candidate != 1 {
		t.Errorf("%+v", plan[0])
	}
}
