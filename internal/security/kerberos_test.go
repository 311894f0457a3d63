package security

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"ottla/internal/config"
	"ottla/internal/kerberos"
	"ottla/internal/testkit/kerberostest"
)

func localName(rules string, p kerberos.Principal) string {
	parsed, err := parseLocalRules(strings.Split(rules, ","), "TEST")
	if err != nil {
		return "-"
	}
	name, err := parsed.apply(p)
	if err != nil {
		return "-"
	}
	return name
}

// Each line has rules, a principal, and its user or "-". interop/kerberos gives the same file to Kafka.
func TestLocalRules(t *testing.T) {
	for line := range strings.Lines(string(kerberostest.Must(os.ReadFile("testdata/kerberos_names.tsv")))) {
		row := strings.Fields(line)
		if got := localName(row[0], kerberostest.Must(kerberos.ParsePrincipal(row[1], ""))); got != row[2] {
			t.Errorf("%v: %s", row, got)
		}
	}
	// Kafka has names for some of these, but not such as the author of the rule means.
	for rule, name := range map[string][]string{
		"RULE:[1:$1]s/.*/u/g": {"a"}, "RULE:[1:$1]s/.*//": {"a"}, "RULE:[1:$1]s/(?=a)/b/": {"a"},
		"RULE:[1:$1]s/.b//": {"a/b"}, "RULE:[1:$1]s/@.*//": {"admin@TEST"}, "RULE:[1:$1](admin.)": {"admin\r"}, "DEFAULT": {},
	} {
		if got := localName(rule, kerberos.Principal{Components: name, Realm: "TEST"}); got != "-" {
			t.Errorf("%s turns %q into %q", rule, name, got)
		}
	}
}

func kerberosEnv(variables ...string) Env {
	files := map[string]string{
		"/keytab": string(kerberostest.New("alice", "kafka/n1").Keytab("alice", "kafka/n1")), "/krb5.conf": "[libdefaults]\ndefault_realm = TEST",
		"/jaas": `KafkaClient { Krb5LoginModule required useKeyTab=true keyTab="${kt}" principal=alice; };
			KafkaServer { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="/keytab" principal="kafka/n1"; };`,
	}
	return Env{Now: time.Now, Log: slog.Default(), Variables: variables, ReadFile: func(name string) ([]byte, error) {
		if content, ok := files[name]; ok {
			return []byte(content), nil
		}
		return nil, fs.ErrNotExist
	}}
}

const javaOptions = "KAFKA_OPTS=-Djava.security.auth.login.config=/jaas -Djava.security.krb5.conf=/krb5.conf -Dkt=/keytab"

func expectError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%s: %v, want %q", what, err, want)
	}
}

// Each case has settings and variables, separated by |.
func TestKerberosOfCommands(t *testing.T) {
	const module = "sasl.jaas.config=Krb5LoginModule required "
	const alice = module + `useKeyTab=true keyTab="/keytab" principal="alice@TEST"`
	for settings, want := range map[string]string{
		alice + ";":                        "",
		alice + " useTicketCache=true;":    "",
		javaOptions:                        "",
		"sasl.username=a|sasl.password=b":  `sasl.mechanism is ""`,
		"sasl.mechanism=GSSAPI":            "the ticket cache /tmp/krb5cc_",
		module + ";":                       "needs useKeyTab=true",
		"sasl.kerberos.keytab=/keytab":     "needs sasl.kerberos.principal",
		alice + ";|KRB5_CONFIG=/elsewhere": "the Kerberos configuration /elsewhere",

		"sasl.kerberos.keytab=/keytab|sasl.kerberos.principal=alice|KRB5_CONFIG=/krb5.conf": "",
		"sasl.kerberos.keytab=/keytab|sasl.kerberos.principal=alice":                        "not of the form NAME@REALM",
		"sasl.mechanism=GSSAPI|sasl.username=a|sasl.password=b":                             "and no password",
		"sasl.kerberos.service.name=kafka|KRB5CCNAME=FILE:/cache":                           "the ticket cache /cache: ",
		module + "useTicketCache=true;|KRB5CCNAME=KEYRING:persistent:1":                     "Set KRB5CCNAME=FILE:PATH",
		alice + " serviceName=a;|sasl.kerberos.service.name=b":                              "remove one",
	} {
		values := map[string]string{"security.protocol": "SASL_PLAINTEXT"}
		for setting := range strings.SplitSeq(settings, "|") {
			name, value, _ := strings.Cut(setting, "=")
			values[name] = value
		}
		c, err := NewClient(SettingsOf(values), kerberosEnv(strings.Split(settings, "|")...))
		expectError(t, settings, err, want)
		if err == nil && c.SASL.Name() != GSSAPI {
			t.Errorf("%s: %s", settings, c.SASL.Name())
		}
	}
}

func TestKerberosOfNodes(t *testing.T) {
	const module = `listener.name.a.gssapi.sasl.jaas.config=Krb5LoginModule required useKeyTab=true keyTab="/keytab" `
	for setting, want := range map[string]string{
		"sasl.kerberos.service.name=kafka":            "",
		"ottla.jaas.file=":                            "sasl.enabled.mechanisms has GSSAPI, which needs a Krb5LoginModule",
		"ottla.kerberos.config.file=/elsewhere":       "the Kerberos configuration /elsewhere",
		"sasl.kerberos.principal.to.local.rules=RULE": "sasl.kerberos.principal.to.local.rules: RULE: it is neither",
		module + `principal="kafka/n2";`:              "no key of kafka/n2@TEST",
	} {
		cfg := kerberostest.Must(config.Load(config.Sources{Env: []string{javaOptions}, Set: []string{
			"listeners=A://:1", "listener.security.protocol.map=A:SASL_PLAINTEXT", setting,
		}}))
		_, err := New(cfg, kerberosEnv())
		expectError(t, setting, err, want)
	}
}

func TestNewFileInAnIncludedFolderIsLoaded(t *testing.T) {
	env := kerberosEnv()
	files := fstest.MapFS{"krb5.conf": {Data: []byte("includedir d\ninclude /krb5.conf")}, "d/a": {}}
	others := env.ReadFile
	env.ReadDir, env.ReadFile = files.ReadDir, func(name string) ([]byte, error) {
		if files[name] != nil {
			return files.ReadFile(name)
		}
		return others(name)
	}
	cfg := kerberostest.Must(config.Load(config.Sources{Env: []string{javaOptions}, Set: []string{
		"listeners=A://:1", "listener.security.protocol.map=A:SASL_PLAINTEXT", "ottla.kerberos.config.file=krb5.conf",
	}}))
	l := kerberostest.Must(New(cfg, env)).Listener("A")
	files["d/b"] = &fstest.MapFile{Data: []byte("[libdefaults]\nclockskew = 7")}
	l.reload(cfg)
	if got := l.state.Load().kerberos.Config.Default("clockskew"); got != "7" {
		t.Errorf("clockskew is %q", got)
	}
}
