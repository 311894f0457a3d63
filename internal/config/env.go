package config

import (
	"slices"
	"strings"

	"ottla/internal/textfile"
)

// notConfigs are the variables of the apache/kafka image that configure the
// JVM, logging or scripts instead of the broker.
var notConfigs = []string{
	"KAFKA_VERSION", "KAFKA_HEAP_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_OPTS", "KAFKA_JMX_OPTS",
	"KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS", "KAFKA_LOG4J_ROOT_LOGLEVEL", "KAFKA_LOG4J_LOGGERS",
	"KAFKA_TOOLS_LOG4J_LOGLEVEL", "KAFKA_JMX_HOSTNAME", "KAFKA_JMX_PORT",
}

// ApplyVariable names the file that serve and dev apply. It is no config key.
const ApplyVariable = "OTTLA_APPLY"

// clientVariables configure the commands that are clients, which may share a shell with a node.
var clientVariables = []string{"OTTLA_BOOTSTRAP_SERVERS", "OTTLA_SCHEMA_REGISTRY_URL", "OTTLA_PROFILE", "OTTLA_CONFIG"}

// KafkaEnvName returns the config key that a KAFKA_ variable sets, by the rules
// of the apache/kafka image: without the prefix, in lower case, "_" for ".",
// "__" for "_" and "___" for "-". ok is false for variables that do not
// configure the broker.
func KafkaEnvName(variable string) (name string, ok bool) {
	rest, ok := strings.CutPrefix(variable, "KAFKA_")
	if !ok || rest == "" || slices.Contains(notConfigs, variable) {
		return "", false
	}
	return envToKey(rest), true
}

// OttlaEnvName returns the config key that an OTTLA_ variable sets:
// OTTLA_FLUSH_METHOD is ottla.flush.method. Repeated underscores are handled as
// in KafkaEnvName.
func OttlaEnvName(variable string) (name string, ok bool) {
	rest, ok := strings.CutPrefix(variable, "OTTLA_")
	if !ok || rest == "" || variable == ApplyVariable || slices.Contains(clientVariables, variable) {
		return "", false
	}
	return "ottla." + envToKey(rest), true
}

func envToKey(rest string) string {
	key := strings.ReplaceAll(strings.ToLower(rest), "_", ".")
	key = strings.ReplaceAll(key, "...", "-")
	return strings.ReplaceAll(key, "..", "_")
}

// fromEnv returns the keys that KAFKA_ and OTTLA_ variables set.
func fromEnv(env []string) (kafka, ottla layer) {
	kafka, ottla = layer{origin: FromKafkaEnv}, layer{origin: FromOttlaEnv}
	for _, entry := range slices.Sorted(slices.Values(env)) {
		variable, value, ok := strings.Cut(entry, "=")
		if !ok {
			continue
		}
		switch name, isKafka := KafkaEnvName(variable); {
		case isKafka:
			kafka.add(name, value, variable)
		case variable == "KAFKA_OPTS":
			if file, ok := JavaProperties(env)["java.security.auth.login.config"]; ok {
				kafka.add("ottla.jaas.file", strings.Trim(string(file), `"`), variable)
			}
			if file, ok := JavaProperties(env)["java.security.krb5.conf"]; ok {
				kafka.add("ottla.kerberos.config.file", strings.Trim(string(file), `"`), variable)
			}
		case variable == "CLUSTER_ID" && value != "":
			kafka.add("ottla.cluster.id", value, variable)
		case variable == "KAFKA_LOG4J_ROOT_LOGLEVEL" && value != "":
			kafka.add("ottla.log.level", value, variable)
		}
		if name, isOttla := OttlaEnvName(variable); isOttla {
			ottla.add(name, value, variable)
		}
	}
	return kafka, ottla
}

// JavaProperties returns the system properties of KAFKA_OPTS. Kafka's script splits it at
// white space, and the last value of a name counts.
func JavaProperties(env []string) map[string]Secret {
	properties := map[string]Secret{}
	options, _ := lookupEnv(env, "KAFKA_OPTS")
	if strings.HasPrefix(options, `"`) { // a compose file keeps the quotes of NAME="value"
		options = strings.Trim(options, `"`)
	}
	for option := range strings.FieldsSeq(options) {
		if property, ok := strings.CutPrefix(strings.TrimPrefix(option, `"`), "-D"); ok {
			name, value, _ := strings.Cut(property, "=")
			properties[name] = Secret(value)
		}
	}
	return properties
}

func lookupEnv(env []string, variable string) (string, bool) {
	for _, entry := range env {
		if value, ok := strings.CutPrefix(entry, variable+"="); ok {
			return value, true
		}
	}
	return "", false
}

// secretsDir is where the apache/kafka image has the files of secretFiles.
const secretsDir = "/etc/kafka/secrets/"

// secretFiles maps the image's variables that name a file to the keys that they set.
var secretFiles = map[string]string{
	"ssl.keystore.filename": "ssl.keystore.location", "ssl.keystore.credentials": "ssl.keystore.password", "ssl.key.credentials": "ssl.key.password",
	"ssl.truststore.filename": "ssl.truststore.location", "ssl.truststore.credentials": "ssl.truststore.password",
}

// readSecrets replaces the variables of secretFiles by their keys, under the conditions
// of the image's start script.
func (l *layer) readSecrets(s *Sources) *Error {
	if advertised, _ := lookupEnv(s.Env, "KAFKA_ADVERTISED_LISTENERS"); !strings.Contains(advertised, "SSL://") {
		return nil
	}
	auth, _ := lookupEnv(s.Env, "KAFKA_SSL_CLIENT_AUTH")
	verifies := strings.Contains(auth, "required") || strings.Contains(auth, "requested")
	for _, e := range slices.Clone(l.entries) {
		name, value := secretFiles[e.name], secretsDir+e.value
		if name == "" || e.value == "" || strings.HasPrefix(name, "ssl.truststore.") && !verifies {
			continue
		}
		if IsPassword(name) {
			content, err := s.read(value, textfile.DecodeUnicode)
			if err != nil {
				return &Error{Name: name, Where: e.where, Message: "cannot read " + name + ": " + err.Error()}
			}
			value = strings.Trim(content, "\r\n")
		}
		l.entries = slices.DeleteFunc(l.entries, func(other entry) bool { return other.name == name || other == e })
		l.add(name, value, e.where)
	}
	return nil
}

// listenersFromAdvertised does what the image's start script does if only
// KAFKA_ADVERTISED_LISTENERS is set: it returns listeners on the same ports of
// all interfaces.
func listenersFromAdvertised(advertised string) string {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(advertised, "://")
		out.WriteString(before)
		if !found {
			return out.String()
		}
		out.WriteString("://")
		// The host ends at the colon before the port. In [::1]:9092 this is the
		// colon after the bracket.
		host, port := after, ""
		end := strings.IndexByte(after, ':')
		if bracket := strings.Index(after, "]:"); strings.HasPrefix(after, "[") && bracket >= 0 {
			end = bracket + 1
		}
		if end >= 0 {
			host, port = after[:end], after[end:]
		}
		if port != "" {
			host = "0.0.0.0"
		}
		out.WriteString(host)
		advertised = port
	}
}
