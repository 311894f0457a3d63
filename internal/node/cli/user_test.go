package cli

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/cli"
)

func TestNewPasswordCountsTheClientsThatNeedIt(t *testing.T) {
	t.Parallel()
	manifest := writeManifest(t, t.TempDir(), "{users: [{name: alice, passwordFile: password}], topics: [{name: orders}]}\n", "first")
	n := startServe(t, "--data", t.TempDir(), "--apply", manifest, "--set", "listeners=SASL_PLAINTEXT://127.0.0.1:0", "--set", "sasl.enabled.mechanisms=SCRAM-SHA-256")
	app, err := kgo.NewClient(kgo.SeedBrokers(n.Bootstrap), kgo.ClientID("shop"), kgo.SASL(scram.Auth{User: "alice", Pass: "first"}.AsSha256Mechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	write := func() {
		t.Helper()
		if err := app.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	write()
	login := " -b " + n.Bootstrap + " -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=alice -X sasl.password=first"
	if code, _, errs := call(t, cli.Streams{}, strings.Fields("user set alice --generate"+login)...); code != 0 || !strings.Contains(errs, "connected as this user: at least 1.") {
		t.Errorf("exit code %d: %s", code, errs)
	}
	write()
}
