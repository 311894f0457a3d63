package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/ottlatest"
)

// typist returns a function that runs a command against a node. Its result is the
// output with single spaces.
func typist(t *testing.T, addr string) func(command string) string {
	return func(command string) string {
		_, out, errs := run(t, Streams{Env: []string{BootstrapEnv + "=" + addr}}, strings.Fields(command)...)
		return strings.Join(strings.Fields(out+errs), " ")
	}
}

func TestQuotaCommands(t *testing.T) {
	t.Parallel()
	ottla := typist(t, ottlatest.Start(t).Addr())
	for _, step := range [][2]string{
		{"quota set --user alice --default-client-id producer_byte_rate=1e6 request_percentage=0.5", "1000000"},
		{"quota set --ip 192.0.2.7 connection_creation_rate=3", "192.0.2.7"},
		{"quota delete --user alice --default-client-id producer_byte_rate", "deleted"},
		{"quota list", "VALUE alice <default> - request_percentage 0.5 - - 192.0.2.7 connection_creation_rate 3"},
		{"quota list --ip 192.0.2.7", "VALUE - - 192.0.2.7"},
		{"quota set --user alice speed=1", "Invalid configuration key speed"},
		{"quota set --user alice request_percentage=NaN", "must be greater than 0"},
		{"quota set request_percentage=1", "name a --user"},
	} {
		if got := ottla(step[0]); !strings.Contains(got, step[1]) {
			t.Errorf("%s: %s", step[0], got)
		}
	}
}

// TestClientCommands has franz-go push its metrics.
func TestClientCommands(t *testing.T) {
	t.Parallel()
	addr := ottlatest.Start(t).Addr()
	ottla := typist(t, addr)
	if got := ottla("client subscribe all --interval 100ms --match client_id=bill.*"); got != "set subscription all" {
		t.Fatal(got)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ClientID("billing"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for began, got := time.Now(), ""; !strings.Contains(got, "org.apache.kafka.producer."); <-time.After(50 * time.Millisecond) {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil || time.Since(began) > time.Minute {
			t.Fatal(err, got)
		}
		got = ottla("client metrics billing")
	}
	if got := ottla("client list") + ottla("client unsubscribe all"); !strings.Contains(got, "BROKER billing") || !strings.HasSuffix(got, "deleted subscription all") {
		t.Error(got)
	}
}
