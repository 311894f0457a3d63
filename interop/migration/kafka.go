package migration

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"ottla/interop/target"
)

// Version is a release of Apache Kafka that scripts/peers.sh installs.
type Version string

// The oldest and the newest release that Ottla replaces in place, and the one whose levels
// a new cluster of Ottla has.
const (
	Kafka39 Version = "3.9.1"
	Kafka43 Version = "4.3.1"
	Kafka44 Version = "4.4.0"
)

// Jars is the class path of the release. Only that of Kafka44 has the tools.
func (v Version) Jars(t target.Scope) string {
	t.Helper()
	if v == Kafka44 {
		return target.Jars(t)
	}
	target.Program(t, "java")
	folder := "kafka-" + strings.TrimSuffix(string(v), filepath.Ext(string(v)))
	return filepath.Join(filepath.Dir(target.Installed(t, folder, "kafka_2.13-"+string(v)+".jar")), "*")
}

// Format runs `kafka-storage format` for nodes, all in one JVM.
func (c *Cluster) Format(nodes ...*Node) {
	c.t.Helper()
	var commands []string
	for _, n := range nodes {
		commands = append(commands, strings.Join(c.formatArgs(n), "\n"))
	}
	root, err := target.ModuleRoot()
	c.check(err)
	program := filepath.Join(root, "interop", "migration", "Format.java")
	args := slices.Concat(target.SmallJVM, []string{"-cp", c.options.Version.Jars(c.t), program}, commands)
	if out, err := exec.Command("java", args...).CombinedOutput(); err != nil {
		c.t.Fatalf("formatting: %v\n%s", err, out)
	}
}

func (c *Cluster) formatArgs(n *Node) []string {
	args := []string{"format", "--cluster-id=" + c.ID, "--config", n.Properties}
	if c.options.Secure {
		args = append(args, "--add-scram", scramCredential(SuperUser), "--add-scram", scramCredential(User))
	}
	if !c.options.Dynamic || n.Controller == "" {
		return args
	}
	var voters []string
	for _, v := range c.Controllers {
		directory := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "directory-%06d", v.ID))
		voters = append(voters, fmt.Sprint(v.ID, "@", v.Controller, ":", directory))
	}
	return append(args, "--initial-controllers", strings.Join(voters, ","))
}

func (n *Node) jvm() []string {
	c := n.cluster
	flags := []string{
		"-cp", c.options.Version.Jars(c.t), "-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaRaftServer=info", // for AwaitStart
		"-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaConfig=error",
		"-Dorg.slf4j.simpleLogger.showDateTime=true", "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
	}
	if c.options.JMXExporter {
		root, err := target.ModuleRoot()
		c.check(err)
		agent, rules := target.Installed(c.t, "jmx-exporter", "jmx_prometheus_javaagent-1.0.1.jar"), filepath.Join(root, "interop/migration/jmx-exporter/rules.yaml")
		flags = append(flags, "-javaagent:"+agent+"="+strings.TrimPrefix(n.HTTP, "http://")+":"+rules)
	}
	if n.Addr != "" && c.options.JVM != nil {
		return append(flags, c.options.JVM...)
	}
	return slices.Concat(flags, target.SmallJVM, []string{"-XX:SharedArchiveFile=" + c.classArchive()})
}

var archiving sync.Mutex

// classArchive returns a file with the classes that a node loads, parsed and verified.
// The first call writes it beside the jars. A JVM ignores the archive of another one.
func (c *Cluster) classArchive() string {
	archiving.Lock()
	defer archiving.Unlock()
	path := filepath.Join(filepath.Dir(c.options.Version.Jars(c.t)), "classes.jsa")
	if _, err := os.Stat(path); err == nil {
		return path
	}
	partial := fmt.Sprint(path, ".", os.Getpid())
	flags := append([]string{"-XX:ArchiveClassesAtExit=" + partial, "-Xlog:cds=off"}, target.SmallJVM...)
	sample := New(c.t, Options{Version: c.options.Version, Combined: 1, Secure: true, JVM: flags})
	sample.Start(Kafka, sample.Nodes...)
	_, err := sample.Admin().CreateTopic(c.t.Context(), 1, 1, nil, "sample")
	c.check(err)
	sample.Stop(sample.Nodes...)
	c.check(os.Rename(partial, path))
	return path
}
