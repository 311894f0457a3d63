package cli

import (
	"strings"
	"testing"

	"ottla/ottlatest"
)

func TestCommandsKnowOfTopicsThatTheUserMayNotDescribe(t *testing.T) {
	t.Parallel()
	o := newOperator(t, ottlatest.Start(t, ottlatest.With(map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "SCRAM-SHA-512", "ottla.bootstrap.scram": "SCRAM-SHA-512=[name=admin,password=p]",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
	})).Addr())
	const login = " -X security.protocol=sasl_plaintext -X sasl.mechanisms=SCRAM-SHA-512 -X sasl.password=p -X sasl.username="
	const admin, bob = login + "admin", login + "bob"
	o.want("topic create secret"+admin, "exit 0")
	if code, _, errs := run(t, Streams{Env: o.streams.Env, In: strings.NewReader("p\n")}, strings.Fields("user set bob"+admin)...); code != 0 {
		t.Fatal(errs)
	}
	o.await("broker drained 1"+bob, "cannot tell whether broker 1 has replicas.* exit 1")

	o.want("acl allow bob --cluster -o all"+admin, "exit 0")
	for _, line := range []string{"broker drained 1", "broker drain 1", "broker remove 1", "cluster health --node 1"} {
		o.await(line+bob, "broker 1 has replicas of topics that you may not describe.* exit 1")
	}
	o.want("broker drained 2"+bob, "no replica is left.* exit 0")
	o.await("cluster health"+bob, "warning: these warnings leave out the topics .* exit 0")
	o.await("cluster health --node 1"+admin, "exit 0")
}

func TestUnknownKeysOfBrokersAreNamed(t *testing.T) {
	t.Parallel()
	o := newOperator(t, ottlatest.Start(t).Addr())
	const mode = "ottla.balance.mod is not a broker config.* is ottla.balance.mode meant"
	o.want("config broker --set ottla.balance.mod=off", mode+".* exit 0")
	o.await("cluster health", mode+".*--delete ottla.balance.mod'.* exit 0")
	o.want("config broker --dry-run --set ottla.balance.enable=false", "it configures a topic exit 0")
	o.want("config broker --dry-run --set ottla.demotion.enabled=false", "is ottla.demotion.enable meant.* exit 0")
	o.want("config broker --set ottla.demotion.enable=false", "^altered broker defaults exit 0")
}
