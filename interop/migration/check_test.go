package migration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ottla/interop/target"
)

// commandLine runs "input | command" of Ottla, and matches "output exit N" with single spaces.
func (c *Cluster) commandLine(line, want string) error {
	binary, err := target.Binary()
	c.check(err)
	input, command, piped := strings.Cut(line, " | ")
	if !piped {
		command = line
	}
	cmd := exec.CommandContext(c.t.Context(), binary, append(strings.Fields(command), "-F", c.ClientProperties(SuperUser))...)
	cmd.Stdin = strings.NewReader(input)
	out, _ := cmd.CombinedOutput()
	got := strings.Join(strings.Fields(fmt.Sprint(string(out), " exit ", cmd.ProcessState.ExitCode())), " ")
	if !regexp.MustCompile(want).MatchString(got) {
		return fmt.Errorf("%s: %s, want %s", command, got, want)
	}
	return nil
}

func (c *Cluster) awaitCommand(line, want string) {
	c.t.Helper()
	c.Eventually("a command's result", func() error { return c.commandLine(line, want) })
}

// TestRunbook does what migrate check says, until Ottla's controller has a broker of each kind.
func TestRunbook(t *testing.T) {
	c := New(t, Options{Controllers: 1, Brokers: 2, Dynamic: true, Secure: true})
	replace := func(kind target.Kind, id int32) {
		c.Stop(c.Node(id))
		c.Start(kind, c.Node(id))
	}
	const plugin = "listener.name.sasl_ssl.scram-sha-512.sasl.login.class="
	c.Node(2).Set(plugin+"org.apache.kafka.common.security.kerberos.KerberosLogin", "sasl.kerberos.service.name=kafka")
	c.Start(Kafka, c.Nodes...)
	c.awaitCommand("migrate check", `obstacle: broker 2: \S+sasl.login.class names a Java class .* exit 1`)
	c.Node(2).Set(plugin)
	replace(Kafka, 2)
	c.check(c.commandLine("topic create t -p 1 -c min.insync.replicas=2", "exit 0"))
	c.awaitCommand("migrate check", `1 broker kafka \S+ 2 broker kafka \S+ 101 controller kafka .* next: Stop broker 1, .* exit 0`)
	replace(Ottla, 1)
	c.awaitCommand("migrate check", `1 broker ottla .* 101 controller kafka .* Apache Kafka on broker 2 acknowledges .* next: Stop broker 2, `)
	const validate = "topic config t --set confluent.value.schema.validation=true"
	c.check(c.commandLine(validate, "INVALID_CONFIG.* exit 1"))

	replace(Ottla, 101)
	c.awaitCommand("migrate check --to kafka", `2 broker kafka \S+ 101 controller ottla .* next: Stop controller 101. .* exit 0`)
	c.awaitCommand("cluster health", "warning: Apache Kafka on broker 2 acknowledges")
	c.check(c.commandLine(validate, "Broker 2 runs Apache Kafka"))
	checkKafkaIsNotDurable(c)

	replace(Ottla, 2)
	c.awaitCommand("migrate check", "all nodes run Ottla. exit 0")
	c.check(c.commandLine(validate, "exit 0"))
}

// checkKafkaIsNotDurable lets Kafka on broker 2 lose an acknowledged record, and return first.
func checkKafkaIsNotDurable(c *Cluster) {
	ottla, kafka := c.Node(1), c.Node(2)
	c.check(c.commandLine("kept | produce t", "exit 0"))
	if log := c.Node(101).Log(); regexp.MustCompile(`fencing a broker.* broker=2 `).MatchString(log) {
		c.t.Errorf("Kafka was fenced while it ran:\n%s", log)
	}
	c.Stop(ottla)
	c.Kill(kafka)
	c.check(os.Truncate(filepath.Join(kafka.LogDirs[0], "t-0", "00000000000000000000.log"), 0))
	c.Start(Kafka, kafka)
	c.Start(Ottla, ottla)
	c.AwaitISRs()
	c.check(c.commandLine("consume t -e", "^kept .*exit 0"))
}
