// Package console tests the console of the real binary in headless Chromium.
package console

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

// TestDeadMethodsAreRemoved fails when anything in the program calls methods by name,
// as text/template does. The linker then keeps megabytes of unused code.
func TestDeadMethodsAreRemoved(t *testing.T) {
	path, err := target.Binary()
	program, _ := os.ReadFile(path)
	if !bytes.Contains(program, []byte("pflag.(*FlagSet).Parse")) {
		t.Fatalf("the program has no names of methods: %v", err)
	}
	if bytes.Contains(program, []byte("pflag.(*FlagSet).IPNetSliceVarP")) {
		t.Error("an unused method is linked: go build -ldflags=-dumpdep marks the cause with <ReflectMethod>")
	}
}

func TestBrowser(t *testing.T) {
	port, err := target.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	// A listener that authenticates makes the console ask for a login.
	options := target.Options{Kind: target.Ottla, HTTP: true, Set: []string{"num.partitions=3"}}
	if target.LoginMechanism() == "" {
		options.Listeners = []string{fmt.Sprint("SASL_PLAINTEXT://127.0.0.1:", port)}
		options.Set = append(options.Set, "sasl.enabled.mechanisms=SCRAM-SHA-256", "ottla.bootstrap.scram=SCRAM-SHA-256=[name=ann,password=secret]",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
	}
	node, user, secret := target.Start(t, options), "ann", "secret"
	if l := target.LoginAt(node.Addr); l != nil {
		user, secret = l.User, l.Secret
	}
	form := "short"
	if target.Long() {
		form = "long"
	}
	browse(t, node, node.HTTP+"/console/", form, user, secret)
}

// TestConsoleOfKafka does the same with `ottla console` beside Apache Kafka.
func TestConsoleOfKafka(t *testing.T) {
	if !target.Full() {
		t.Skip("needs OTTLA_TEST=full")
	}
	kafka := target.Start(t, target.Options{Kind: target.Kafka, Set: []string{
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1",
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
	}})
	registry := target.Start(t, target.Options{Kind: target.Ottla, HTTP: true})
	binary, _ := target.Binary() // it has just run
	console := exec.CommandContext(t.Context(), binary, "console", "-b", kafka.Addr, "--registry", registry.HTTP, "--listen", "127.0.0.1:0", "--timeout", "1m")
	console.Stderr = t.Output()
	out, err := console.StdoutPipe()
	if err = errors.Join(err, console.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { console.Wait() })
	var url string
	if _, err := fmt.Fscanln(out, &url); err != nil {
		t.Fatal(err)
	}
	browse(t, kafka, url, "short")
}

// browse leaves a transaction open. browse.js clicks through the main flows, which
// abort it, and opens every page.
func browse(t *testing.T, node *target.Broker, url string, args ...string) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr), kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation(),
		kgo.TransactionalID("checkout"), kgo.TransactionTimeout(15*time.Minute))
	check(err)
	defer client.Close()
	check(client.BeginTransaction())
	var orders []*kgo.Record
	for i := range 60 {
		orders = append(orders, kgo.KeyStringRecord(fmt.Sprint("customer-", i), fmt.Sprintf(`{"amount":%d,"currency":"EUR"}`, 10*i)))
	}
	check(client.ProduceSync(t.Context(), orders...).FirstErr())

	runScript(t, "browse.js", append([]string{url}, args...)...)
	if client.EndTransaction(t.Context(), kgo.TryCommit) == nil {
		t.Error("the transaction was not aborted")
	}
}

// runScript runs a script that drives Chromium.
func runScript(t *testing.T, script string, args ...string) {
	t.Helper()
	chromium, modules := target.Program(t, "chromium"), target.Installed(t, "browser", "node_modules")
	cmd := exec.CommandContext(t.Context(), target.Program(t, "node"), append([]string{script, chromium}, args...)...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+modules)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
