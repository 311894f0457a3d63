package deploy

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"ottla/interop/target"
)

func TestTestcontainers(t *testing.T) {
	needImage(t)
	const socket = "/run/test.sock"
	spawn(t, "podman", "system", "service", "--time=0", "unix://"+socket)
	eventually(t, func() error { _, err := os.Stat(socket); return err })
	versions := []string{"testcontainers"}
	if target.Full() {
		versions = append(versions, "testcontainers-1")
	}
	for _, jars := range versions {
		// Ryuk and the checks would pull images.
		contains(t, run(t, "env", "DOCKER_HOST=unix://"+socket, "TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_CHECKS_DISABLE=true",
			"TESTCONTAINERS_HOST_OVERRIDE=localhost", // inside a container it would use a bridge that may not exist
			"java", "-XX:TieredStopAtLevel=1", "-Duser.home="+t.TempDir(), "-cp", target.Installed(t, jars)+"/*:"+target.Jars(t), "testcontainers/RoundTrip.java", image),
			"outside: hello", "inside: hello")
	}
}

func TestCommandsOfTheImage(t *testing.T) {
	needImage(t)
	c := startContainer(t, []string{"--network=none"}, "--set", "num.partitions=7").ready()
	contains(t, c.shell(`cd /opt/kafka/bin; b='--bootstrap-server localhost:9092'
		nc -z localhost 9092; nc -z localhost 9 || echo closed
		bash -c 'echo > /dev/tcp/localhost/9092'
		wget -qO- http://127.0.0.1:9644/readyz
		./kafka-broker-api-versions.sh $b
		./kafka-cluster.sh cluster-id $b
		./kafka-metadata-quorum.sh $b describe --status
		./kafka-topics.sh $b --create --topic t
		kafka-topics.sh $b --describe
		echo hello | ./kafka-console-producer.sh $b --topic t
		./kafka-console-consumer.sh $b --topic t --from-beginning --max-messages 1
		for script in *.sh; do $script --nonsense 2>&1 | grep "$script .*not support"; done
		for link in /usr/bin/*; do [ "$(readlink $link)" != busybox ] || busybox --list | grep -Fx "${link##*/}"; done
		[ $(grep -c BEGIN /etc/ssl/certs/ca-certificates.crt) -gt 100 ]
		for package in $(ls /var/lib/dpkg/status.d); do ls /usr/share/doc/$package/copyright; done
		/ottla config unused -c /etc/ottla/server.properties
		grep -E 'Uid|CapPrm' /proc/1/status`),
		"closed", "PartitionCount: 7", "hello", "Uid:\t1000\t1000\t1000\t1000", "CapPrm:\t0000000000000000")
	check(t, c.Stop())
	refused(t, "ottla topic list", podmanRun("--network=none", image, "topic", "list")...)
}

func TestVolumesAndUsers(t *testing.T) {
	needImage(t)
	const data = "/var/lib/kafka/data"
	written := t.TempDir()
	// The image of the first releases ran this, as root.
	old := startContainer(t, []string{"--network=none", "-v", written + ":" + data, "--entrypoint=/ottla"}, "serve", "--defaults", "/etc/ottla/server.properties")
	awaitLog(t, old.Broker, "  bootstrap  ")
	old.shell("echo kept | ottla produce t")
	check(t, old.Stop())
	certs := t.TempDir()
	run(t, ottla(), "cluster", "certs", "localhost", "--dir", certs)

	for _, c := range []struct{ name, owner, mount, options, uid string }{
		{"of root", "0", data, "--read-only --security-opt=no-new-privileges", "1000"},
		{"of a user of the machine", "1234", data, "", "1234"},
		{"at the default of Kafka", "1000", "/tmp/kafka-logs", "--user=1000 --read-only --cap-drop=all", "1000"},
		{"without capabilities", "0", data, "--cap-drop=all", "0"},
		{"with a key of root", "0", data, "-v " + certs + ":/certs -e OTTLA_HTTP_TLS=true -e KAFKA_SSL_KEYSTORE_LOCATION=/certs/localhost.pem", "0"},
		{"with a privileged port", "0", data, "-e OTTLA_HTTP_LISTENER=:80", "0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			volume := t.TempDir()
			run(t, "cp", "-aT", written, volume)
			run(t, "chown", "-R", c.owner, volume)
			node := startContainer(t, append(strings.Fields(c.options), "--network=none", "-v", volume+":"+c.mount)).ready()
			contains(t, node.shell("echo new | ottla produce t; ottla consume t -e; grep Uid /proc/1/status"), "kept\nnew\n", "Uid:\t"+c.uid+"\t"+c.uid+"\t")
			if strings.Contains(node.Log(), "runs as root") != (c.uid == "0") {
				t.Error("the log is wrong about root")
			}
		})
	}
	startContainer(t, []string{"--network=none", "--user=4321:4321", "--read-only"}).ready()
	refused(t, "without --user", podmanRun("--network=none", "--user=1000", "-v", written+":"+data, image)...)
}

// TestComposeSettings uses the ways in which Apache's compose files configure their image:
// a dedicated controller, a mounted file below variables, stores by file name, a JAAS file.
func TestComposeSettings(t *testing.T) {
	needImage(t)
	secrets := folder(t, map[string]string{
		"password":  "changeit\n",
		"jaas.conf": `KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_shop="secret"; };`,
		"sasl":      "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=shop\nsasl.password=secret\n",
	})
	run(t, target.Program(t, "keytool"), "-genkeypair", "-keyalg", "EC", "-dname", "CN=any", "-storetype", "JKS",
		"-keystore", secrets+"/store.jks", "-storepass", "changeit", "-keypass", "changeit")
	mounted := folder(t, map[string]string{"server.properties": "process.roles=controller\nsasl.enabled.mechanisms=PLAIN\ninter.broker.listener.name=SSL-NODES\n"})
	controller := newAddress()
	common := "CLUSTER_ID=AAECAwQFBgcICQoLDA0ODw\nKAFKA_LOG_DIRS=/tmp/kraft-combined-logs\nKAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER\n" +
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@" + controller + ":29093\n"
	startContainer(t, []string{"--ip", controller, "--env-file",
		file(t, common+"KAFKA_NODE_ID=1\nKAFKA_PROCESS_ROLES=controller\nKAFKA_LISTENERS=CONTROLLER://:29093\n")}).ready()
	var brokers [2]*container
	for i := range brokers {
		ip := newAddress()
		env := file(t, common+fmt.Sprintf(`KAFKA_NODE_ID=%d
KAFKA_PROCESS_ROLES=broker
KAFKA_ADVERTISED_LISTENERS=SSL-NODES://%[2]s:19093,SSL://localhost:9093,SASL_PLAINTEXT://%[2]s:9094
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,SSL-NODES:SSL,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT
KAFKA_SECURITY_PROTOCOL=SSL
KAFKA_SSL_KEYSTORE_FILENAME=store.jks
KAFKA_SSL_KEYSTORE_CREDENTIALS=password
KAFKA_SSL_KEY_CREDENTIALS=password
KAFKA_SSL_TRUSTSTORE_FILENAME=store.jks
KAFKA_SSL_TRUSTSTORE_CREDENTIALS=password
KAFKA_SSL_CLIENT_AUTH=required
KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=
KAFKA_OPTS=-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf
`, i+2, ip))
		brokers[i] = startContainer(t, []string{"--ip", ip, "--env-file", env, "-v", secrets + ":/etc/kafka/secrets", "-v", mounted + ":/mnt/shared/config"},
			"/etc/kafka/docker/run").ready()
	}
	contains(t, brokers[1].shell(`b='--bootstrap-server localhost:9094 --command-config /etc/kafka/secrets/sasl'
		kafka-cluster.sh cluster-id $b
		kafka-topics.sh $b --create --topic t --replication-factor 2 --config min.insync.replicas=2
		echo replicated | kafka-console-producer.sh $b --topic t
		kafka-console-consumer.sh $b --topic t --from-beginning --max-messages 1
		grep Uid /proc/1/status`), "AAECAwQFBgcICQoLDA0ODw", "replicated", "Uid:\t1000")
}
