package migration

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/interop/target"
)

// runJava starts a program that runs until the end of the test.
func (c *Cluster) runJava(v Version, args ...string) *target.Broker {
	flags := []string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", v.Jars(c.t)}
	process, err := target.Spawn(slices.Concat([]string{"java"}, target.SmallJVM, flags, args)...)
	c.check(err)
	c.t.Cleanup(func() {
		process.Kill()
		if c.t.Failed() {
			c.t.Logf("%v:\n%.4000s", args, process.Log())
		}
	})
	return process
}

func startOnZooKeeper(t *testing.T) *Cluster {
	c := New(t, Options{Version: Kafka39, Brokers: 1, Empty: true})
	addr, file := c.freeAddr(), filepath.Join(t.TempDir(), "zookeeper.properties")
	host, port, _ := net.SplitHostPort(addr)
	c.write(file, "admin.enableServer=false\nclientPortAddress="+host+"\nclientPort="+port+"\ndataDir="+t.TempDir())
	c.runJava(Kafka39, "org.apache.zookeeper.server.ZooKeeperServerMain", file)
	c.Node(1).Set("process.roles=", "controller.listener.names=", "zookeeper.connect="+addr, "zookeeper.connection.timeout.ms=180000")
	c.Node(1).Spawn(Kafka)
	c.AwaitISRs()
	return c
}

// TestMirrorMakerRecipe runs the file of docs/migration.md.
func TestMirrorMakerRecipe(t *testing.T) {
	from, to := startOnZooKeeper(t), New(t, Options{Combined: 1, Empty: true})
	to.Start(Ottla, to.Nodes...)
	from.awaitCommand("migrate check", "obstacle: .* runs on ZooKeeper.* MirrorMaker 2. exit 1")
	stamp := fmt.Sprint(time.Now().Add(-time.Hour).UnixMilli())
	for _, step := range [][2]string{
		{"topic create t -p 2 -c retention.ms=9d", "exit 0"},
		{"gone | produce t -p 1", "exit 0"},
		{"topic trim t --before end --execute", "exit 0"},
		{`{"payload":"aborted"} ! | produce t -p 1 -J --transactional-id x`, "is aborted"},
		{`{"key":"k","payload":"a","headers":["h","v"],"ts":` + stamp + `} | produce t -p 1 -J --transactional-id x`, "exit 0"},
		{"b | produce t -p 1", "exit 0"},
		{"consume t -g g -e", "exit 0"},
	} {
		from.check(from.commandLine(step[0], step[1]))
	}

	page, err := os.ReadFile("../../docs/migration.md")
	to.check(err)
	recipe, file := regexp.MustCompile("(?s)```properties\n(.*?)```").FindSubmatch(page)[1], filepath.Join(t.TempDir(), "mm2.properties")
	to.write(file, strings.NewReplacer("kafka1:9092", from.Addrs()[0], "ottla1:9092", to.Addrs()[0]).Replace(string(recipe)))
	mirror := to.runJava(Kafka43, "org.apache.kafka.connect.mirror.MirrorMaker", file, "--clusters", "new")
	to.awaitCommand("group lag g", " t 1 2 2 0 ")
	mirror.Kill()

	to.check(to.commandLine(`consume t -e -f %p/%k/%s/%h/%T\n`, `^1/k/a/h=v/`+stamp+` 1//b//\d+ .*exit 0`))
	to.check(to.commandLine("topic config t --overrides", "retention.ms 777600000"))
	to.check(to.commandLine("c | produce t -p 1", "exit 0"))
	to.check(to.commandLine("consume t -g g -e", "^c exit 0"))
	if from.commandLine("topic list", "mm2|heartbeats|checkpoints") == nil {
		t.Error("MirrorMaker has created topics in the old cluster")
	}
}
