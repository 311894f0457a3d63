package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"ottla/internal/config"
	"ottla/internal/kerberos"
)

const (
	krb5ConfKey    = "ottla.kerberos.config.file"
	serviceNameKey = "sasl.kerberos.service.name"
	localRulesKey  = "sasl.kerberos.principal.to.local.rules"
)

// Retriable is the error of an Exchange that is not answered. Clients then try again, as with Kafka.
type Retriable = kerberos.Retriable

// TicketError says why a client gets no Kerberos ticket.
type TicketError = kerberos.Error

// krb5Login is a Krb5LoginModule with what it refers to.
type krb5Login struct {
	env      Env
	settings Settings
	options  map[string]string
	config   kerberos.Config
}

func (env Env) kerberos() kerberos.Env {
	return kerberos.Env{ReadFile: env.ReadFile, ReadDir: env.ReadDir, Dial: env.Dial, Now: env.Now, DNS: env.DNS}
}

// newKrb5Login reads krb5.conf by read. java are Java's system properties.
func newKrb5Login(s Settings, options map[string]string, java map[string]config.Secret, env Env, read readFile) (*krb5Login, error) {
	k := &krb5Login{env: env, settings: s, options: options}
	if realm := string(java["java.security.krb5.realm"]); realm != "" {
		k.config.Add(realm, "libdefaults", "default_realm")
		k.config.Add(strings.ReplaceAll(string(java["java.security.krb5.kdc"]), ":", " "), "realms", realm, "kdc")
	}
	file := cmp.Or(s(krb5ConfKey), strings.Trim(string(java["java.security.krb5.conf"]), `"`))
	if err := k.readConfig(file, read); err != nil {
		return nil, fmt.Errorf("the Kerberos configuration %w", err)
	}
	return k, nil
}

// readConfig reads file, or without one what MIT's tools read.
func (k *krb5Login) readConfig(file string, read readFile) error {
	const usual = "/etc/krb5.conf"
	watched := k.env.kerberos()
	watched.ReadFile = read
	if file != "" {
		return k.config.Read(watched, file)
	}
	if list := k.env.variable("KRB5_CONFIG"); list != "" {
		return k.config.ReadList(watched, filepath.SplitList(list))
	}
	if _, err := k.env.ReadFile(usual); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return k.config.Read(watched, usual)
}

func (env Env) variable(name string) (value string) {
	for _, entry := range env.Variables {
		if rest, ok := strings.CutPrefix(entry, name+"="); ok {
			value = rest
		}
	}
	return value
}

func (k *krb5Login) enabled(option string) bool { return strings.EqualFold(k.options[option], "true") }

func (k *krb5Login) principal() (kerberos.Principal, error) {
	return kerberos.ParsePrincipal(k.options["principal"], k.config.Default("default_realm"))
}

func (k *krb5Login) keytab() (*kerberos.Keytab, error) {
	if !k.enabled("useKeyTab") || k.options["principal"] == "" {
		return nil, errors.New(`the Krb5LoginModule needs useKeyTab=true keyTab="FILE" principal="NAME@REALM"`)
	}
	p, err := k.principal()
	if err != nil {
		return nil, err
	}
	file := cmp.Or(k.options["keyTab"], k.config.Default("default_keytab_name"), "/etc/krb5.keytab")
	return kerberos.OpenKeytab(k.env.kerberos(), withoutFileType(file), p)
}

func withoutFileType(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, "FILE:"), "file:")
}

func (k *krb5Login) ticketCache() (string, error) {
	name := cmp.Or(k.options["ticketCache"], k.env.variable("KRB5CCNAME"), k.config.Default("default_ccache_name"), "/tmp/krb5cc_%{uid}")
	if name = withoutFileType(name); regexp.MustCompile(`^[A-Z]{2,}:`).MatchString(name) {
		return "", fmt.Errorf("the ticket cache %s is not a file. Set KRB5CCNAME=FILE:PATH and run kinit again, or name a keytab", name)
	}
	uid := strconv.Itoa(os.Getuid())
	return strings.NewReplacer("%{uid}", uid, "%{euid}", uid, "%{USERID}", uid, "%{TEMP}", "/tmp").Replace(name), nil
}

// client uses the keytab. With useTicketCache it falls back to the cache.
func (k *krb5Login) client() (_ sasl.Mechanism, err error) {
	o := kerberos.ClientOptions{
		Config: &k.config, Service: cmp.Or(k.options["serviceName"], k.settings(serviceNameKey), "kafka"),
		RenewPause: k.settings.duration("sasl.kerberos.min.time.before.relogin", time.Millisecond),
	}
	if name := k.settings(serviceNameKey); name != "" && name != o.Service {
		return nil, fmt.Errorf("%s is %s, but serviceName in the JAAS entry is %s; remove one", serviceNameKey, name, o.Service)
	}
	const factorKey = "sasl.kerberos.ticket.renew.window.factor"
	if o.RenewFactor, err = strconv.ParseFloat(k.settings(factorKey), 64); err != nil {
		return nil, errors.New(factorKey + " must be a number between 0 and 1")
	}
	if o.Keytab, err = k.keytab(); err != nil && k.enabled("useTicketCache") {
		if o.TicketCache, err = k.ticketCache(); err == nil && k.options["principal"] != "" {
			o.Principal, err = k.principal()
		}
	}
	if err != nil {
		return nil, err
	}
	return kerberos.NewClient(k.env.kerberos(), o)
}

// krb5Login returns the login of a node. key is the one that asks for GSSAPI.
func (in *inputs) krb5Login(key string, options map[string]string) (*krb5Login, error) {
	if options == nil {
		return nil, fmt.Errorf("%s has GSSAPI, which needs a Krb5LoginModule with a keytab in %sgssapi.sasl.jaas.config; add that, or name another mechanism", key, in.prefix)
	}
	env := in.node.env
	if env.ReadDir != nil {
		env.ReadDir = in.readDir
	}
	return newKrb5Login(in.settings(GSSAPI), options, in.node.static.Security.JavaProperties, env, in.readFile)
}

// warnOfTicket logs once a minute. Other failed logins are in the peer's log, but this one does not reach it.
func (l *Listener) warnOfTicket(err error) {
	if minute := l.node.env.Now().Unix() / 60; l.noTicket.Swap(minute) != minute {
		l.node.env.Log.Warn("this node cannot log in at another one", "listener", l.Name(), "error", err)
	}
}

// kerberosServer is the server's side of GSSAPI on one listener.
type kerberosServer struct {
	kerberos.Server
	rules localRules
	check *kerberos.SelfCheck
}

// CheckKeytab is kerberos.SelfCheck.Run, if the listener has GSSAPI. l may be nil.
func (l *Listener) CheckKeytab(ctx context.Context, host string) error {
	if l == nil {
		return nil
	}
	if s := l.state.Load().kerberos; s != nil {
		return s.check.Run(ctx, host)
	}
	return nil
}

// KeytabInDoubt is kerberos.Server.InDoubt, if the listener has GSSAPI. l may be nil.
func (l *Listener) KeytabInDoubt() bool {
	if l == nil {
		return false
	}
	s := l.state.Load().kerberos
	return s != nil && s.InDoubt()
}

func newKerberosServer(in *inputs, key string, options map[string]string) (*kerberosServer, error) {
	k, err := in.krb5Login(key, options)
	if err != nil {
		return nil, err
	}
	keytab, err := k.keytab()
	if err != nil {
		return nil, err
	}
	_, _ = in.readFile(keytab.File) // so that a reload logs a new or a bad file
	rules, err := parseLocalRules(in.settings("").list(localRulesKey), cmp.Or(k.config.Default("default_realm"), keytab.Principal.Realm))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", localRulesKey, err)
	}
	s := &kerberosServer{Server: kerberos.Server{Keytab: keytab, Config: &k.config, Replays: &in.node.replays, Now: k.env.Now}, rules: rules}
	s.check = kerberos.NewSelfCheck(k.env.kerberos(), &s.Server)
	return s, nil
}

// begin returns the Exchange of GSSAPI. As in Kafka, a session outlives its ticket.
func (s *kerberosServer) begin() Exchange {
	login := s.Begin()
	return func(_ context.Context, message []byte) ([]byte, *Identity, error) {
		answer, client, err := login.Step(message)
		if client == nil {
			return answer, nil, err
		}
		name, err := s.rules.apply(*client)
		if err != nil {
			return nil, nil, err
		}
		return nil, &Identity{Principal: userType + name}, nil
	}
}

// commandKrb5Options returns the Krb5LoginModule of a command: that of sasl.jaas.config, that which
// librdkafka's keys describe, or that in the section KafkaClient of the JAAS file. It may be nil.
func commandKrb5Options(s Settings, m module, env Env) (map[string]string, error) {
	if m.class != "" {
		if !strings.HasSuffix(m.class, loginModules[GSSAPI]) {
			return nil, nil
		}
		return m.options, nil
	}
	if file := s("sasl.kerberos.keytab"); file != "" {
		if s("sasl.kerberos.principal") == "" {
			return nil, errors.New("sasl.kerberos.keytab needs sasl.kerberos.principal")
		}
		return map[string]string{"useKeyTab": "true", "keyTab": file, "principal": s("sasl.kerberos.principal")}, nil
	}
	java := config.JavaProperties(env.Variables)
	file := strings.Trim(string(java["java.security.auth.login.config"]), `"`)
	if file == "" {
		return nil, nil
	}
	options, err := readJAASFile(env.ReadFile, file, java, GSSAPI, "KafkaClient")
	if err != nil {
		return nil, fmt.Errorf("the JAAS file %s of KAFKA_OPTS: %w", file, err)
	}
	return options, nil
}

// commandKerberos returns the mechanism of a command. Without a JAAS entry it uses the ticket cache.
// GSSAPI is the default of sasl.mechanism, but only if another setting speaks of Kerberos.
func commandKerberos(s Settings, m module, env Env) (sasl.Mechanism, error) {
	options, err := commandKrb5Options(s, m, env)
	switch {
	case err != nil:
		return nil, err
	case options != nil:
	case s("sasl.mechanism") == "" && s(serviceNameKey) == "":
		return nil, unsupportedMechanism("sasl.mechanism", "")
	case m.class != "" || m.options["username"] != "":
		return nil, errors.New("sasl.mechanism is GSSAPI, which takes a Krb5LoginModule and no password; for a password name PLAIN or a SCRAM mechanism")
	default:
		options = map[string]string{"useTicketCache": "true", "principal": s("sasl.kerberos.principal")}
	}
	k, err := newKrb5Login(s, options, config.JavaProperties(env.Variables), env, env.ReadFile)
	if err != nil {
		return nil, err
	}
	return k.client()
}
