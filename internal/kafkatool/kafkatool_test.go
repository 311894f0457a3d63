package kafkatool

import (
	"context"
	"io"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/cli"
	"ottla/ottlatest"
)

func call(ctx context.Context, out io.Writer, line string) int {
	app := cli.New(cli.Streams{In: strings.NewReader("a:1\nb:2\n"), Out: out, Err: out})
	app.Root.AddCommand(Commands(app)...)
	return app.Execute(ctx, strings.Fields("kafka-"+line))
}

func TestTools(t *testing.T) {
	node := ottlatest.Start(t)
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"broker-api-versions", 0, `\(id: 1 rack: null isFenced: false\) -> \(\n\tProduce\(0\): \d+ to`},
		{"cluster cluster-id", 0, `^Cluster ID: \S{22}\n$`},
		{"metadata-quorum describe --status", 0, `(?s)LeaderId: +1\n.*CurrentVoters: +\[\{"id": 1,`},
		{"topics --create --topic a --partitions 2 --replication-factor 1 --config cleanup.policy=compact,delete", 0, `^Created topic a.\n$`},
		{"topics --create --topic a", 1, `already exists`},
		{"topics --create --topic a --if-not-exists", 0, `^$`},
		{"topics --create --topic ab", 0, `^Created`},
		{"topics --list", 0, `^a\nab\n$`},
		{"topics --describe --topic a", 0, `PartitionCount: 2\tReplicationFactor: 1\tConfigs: cleanup.policy=compact,delete\n.*\n\tTopic: a\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\n$`},
		{"topics --describe --topic b", 1, `does not exist`},
		{"topics --delete --topic b --if-exists", 0, `^$`},
		{"topics --delete", 2, `needs --topic`},
		{"topics --delete --topic a", 0, `^$`},
		{"topics --list", 0, `^ab\n$`},
		{"console-producer --topic ab --property parse.key=true --property key.separator=:", 0, `^$`},
		{"console-consumer --topic ab --from-beginning --max-messages 2 --property print.key=true", 0, `^a\t1\nb\t2\n$`},
		{"console-consumer --topic ab --partition 0 --offset 1 --max-messages 1", 0, `^2\n$`},
		{"console-consumer --topic ab --timeout-ms 2000", 0, `^$`},
		{"console-consumer --topic ab --property print.headers=true", 2, `print.headers: use 'ottla consume'`},
		{"topics --alter --topic ab", 2, `alter: use 'ottla topic'`},
		{"topics --list --partitions 2", 2, `--partitions with --list`},
		{"topics --list --delete --topic ab", 2, `--delete with --list`},
		{"topics --create --topic x --topic y", 2, `only once`},
		{"cluster unregister", 2, `unregister: use 'ottla cluster'`},
		{"acls --list", 2, `use 'ottla acl'`},
	} {
		var out strings.Builder
		code := call(t.Context(), &out, c.line+" --bootstrap-server PLAINTEXT://"+node.Addr())
		if code != c.code || !regexp.MustCompile(c.want).MatchString(out.String()) {
			t.Errorf("%s: exit %d with %q, want %d with %s", c.line, code, &out, c.code, c.want)
		}
	}
}

type writerFunc func(string)

func (f writerFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestBrokerIsDown(t *testing.T) {
	node := ottlatest.Start(t, ottlatest.Nodes(1))
	server := " --bootstrap-server " + node.Addr()
	if code := call(t.Context(), io.Discard, "topics --create --topic orders"+server); code != cli.ExitOK {
		t.Fatalf("creating a topic exits with %d", code)
	}
	node.Kill(1)
	var out strings.Builder
	if code := call(t.Context(), &out, "broker-api-versions"+server); code != cli.ExitFailed || !strings.Contains(out.String(), "no Kafka at "+node.Addr()) {
		t.Errorf("the health check exits with %d and %q", code, &out)
	}
	out.Reset()
	restart := writerFunc(func(line string) {
		out.WriteString(line)
		if strings.Contains(line, "trying for") {
			node.Restart(1)
		}
	})
	if code := call(t.Context(), restart, "topics --list"+server); code != cli.ExitOK || !strings.HasSuffix(out.String(), "\norders\n") {
		t.Errorf("kafka-topics did not wait for the broker: exit %d, %q", code, &out)
	}
}
