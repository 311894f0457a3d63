// Package kerberos tests logins with MIT's KDC. Start here: StartKDC.
package kerberos

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/interop/target"
)

// Realm is the default realm of every KDC.
const Realm = "OTTLA.TEST"

// Service is the principal of all nodes, without its realm.
const Service = "kafka/localhost"

// KDC is a krb5kdc on a free TCP port of 127.0.0.1. Nothing that uses its Config asks the DNS.
type KDC struct {
	// Config is the path of krb5.conf.
	Config string

	t         *testing.T
	dir, root string
	realms    []string
	process   *target.Broker
}

// In the files, 1 is the KDC's folder, 2 its port, 3 the folder of the libraries, and 4 the realm.
const (
	defaults = `[libdefaults]
 default_realm = %[4]s
 clockskew = 10
 dns_lookup_kdc = false
 dns_lookup_realm = false
 dns_uri_lookup = false
 dns_canonicalize_hostname = false
 rdns = false
 qualify_shortname = ""
 udp_preference_limit = 1
 plugin_base_dir = %[3]s/krb5/plugins
[domain_realm]
 localhost = %[4]s
[realms]
`
	realmOfClients = ` %[4]s = {
  kdc = 127.0.0.1:%[2]d
 }
`
	kdcDefaults = `[kdcdefaults]
 kdc_listen = ""
 kdc_tcp_listen = 127.0.0.1:%[2]d
[logging]
 default = STDERR
[dbmodules]
 db_module_dir = %[3]s/krb5/plugins/kdb
[realms]
`
	realmOfKDC = ` %[4]s = {
  database_name = %[1]s/%[4]s
  key_stash_file = %[1]s/%[4]s.stash
  max_life = 20s
  default_principal_flags = +preauth
 }
`
)

// StartKDC serves Realm and further realms until the test ends. Tickets are valid for 20 s.
// It skips the test in the short form.
func StartKDC(t *testing.T, realms ...string) *KDC {
	t.Helper()
	if !target.Long() {
		t.Skip("only with OTTLA_TEST=long: it waits for tickets to expire")
	}
	k := &KDC{t: t, dir: t.TempDir(), root: filepath.Dir(target.Installed(t, "kerberos", "usr")), realms: append(realms, Realm)}
	port, err := target.FreePort()
	k.check(err)
	write := func(name, head, each string) string {
		text := fmt.Appendf(nil, head, k.dir, port, k.libraries(), Realm)
		for _, realm := range k.realms {
			text = fmt.Appendf(text, each, k.dir, port, k.libraries(), realm)
		}
		k.check(os.WriteFile(filepath.Join(k.dir, name), text, 0o600))
		return filepath.Join(k.dir, name)
	}
	k.Config = write("krb5.conf", defaults, realmOfClients)
	write("kdc.conf", kdcDefaults, realmOfKDC)
	for _, realm := range k.realms {
		k.Run("kdb5_util", "-r", realm, "-P", "master", "create", "-s")
	}
	t.Cleanup(func() {
		k.Stop()
		if t.Failed() {
			log := k.process.Log()
			t.Logf("the KDC's log:\n%s", log[max(0, len(log)-2000):])
		}
	})
	k.Start()
	return k
}

func (k *KDC) check(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

func (k *KDC) libraries() string {
	found, _ := filepath.Glob(filepath.Join(k.root, "usr/lib/*-linux-*")) // the pattern is valid
	return strings.Join(found, "")
}

// Command returns a command line that runs a program with this KDC, its tools and its ticket cache.
func (k *KDC) Command(argv ...string) []string {
	return append([]string{
		"env", "KRB5_CONFIG=" + k.Config, "KRB5_KDC_PROFILE=" + filepath.Join(k.dir, "kdc.conf"), "KRB5CCNAME=FILE:" + filepath.Join(k.dir, "cache"),
		"LD_LIBRARY_PATH=" + k.libraries() + ":" + strings.Replace(k.libraries(), "/usr/lib/", "/lib/", 1), "SASL_PATH=" + k.libraries() + "/sasl2",
		fmt.Sprintf("PATH=%s/usr/bin:%[1]s/usr/sbin:%s", k.root, os.Getenv("PATH")),
	}, argv...)
}

// Try runs a Command. Its output is also in the error.
func (k *KDC) Try(argv ...string) (string, error) {
	out, err := exec.CommandContext(k.t.Context(), "env", k.Command(argv...)[1:]...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%v: %w\n%s", argv, err, out)
	}
	return string(out), err
}

// Run runs a Command that must succeed.
func (k *KDC) Run(argv ...string) string {
	k.t.Helper()
	out, err := k.Try(argv...)
	k.check(err)
	return out
}

// Start ends an outage.
func (k *KDC) Start() {
	k.t.Helper()
	argv := []string{"krb5kdc", "-n"}
	for _, realm := range k.realms {
		argv = append(argv, "-r", realm)
	}
	var err error
	k.process, err = target.Spawn(k.Command(argv...)...)
	k.check(err)
	AwaitLog(k.t, k.process, "commencing operation")
}

// Stop begins an outage.
func (k *KDC) Stop() { k.process.Kill() }

// Admin runs a command of kadmin in a realm.
func (k *KDC) Admin(realm string, command ...string) {
	k.t.Helper()
	k.Run(append([]string{"kadmin.local", "-r", realm}, command...)...)
}

// Add creates a principal of a realm, and returns the path of its keytab.
func (k *KDC) Add(name, realm string) string {
	k.t.Helper()
	keytab := filepath.Join(k.t.TempDir(), "keytab")
	k.Admin(realm, "addprinc", "-randkey", name+"@"+realm)
	k.Admin(realm, "ktadd", "-k", keytab, name+"@"+realm)
	return keytab
}

// Rekey gives a principal a new key and adds it to a keytab. The KDC is stopped
// meanwhile, so that no ticket has a key that is not in the file yet.
func (k *KDC) Rekey(name, keytab string, options ...string) {
	k.t.Helper()
	k.Stop()
	k.Admin(Realm, slices.Concat([]string{"ktadd", "-k", keytab}, options, []string{name})...)
	k.Start()
}

// Tickets returns a function that fails until all tickets that exist now have expired.
func (k *KDC) Tickets(name, keytab string) (expired func() error) {
	k.t.Helper()
	cache := filepath.Join(k.t.TempDir(), "cache")
	k.Run("kinit", "-c", cache, "-kt", keytab, name)
	return func() error {
		if _, err := k.Try("klist", "-s", cache); err == nil {
			return fmt.Errorf("the ticket of %s is valid", name)
		}
		return nil
	}
}

// JAAS returns a value of sasl.jaas.config.
func JAAS(principal, keytab string) string {
	return fmt.Sprintf("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=%q principal=%q;", keytab, principal)
}

// Await calls try until it returns nil.
func Await(t *testing.T, try func() error) {
	t.Helper()
	for end := time.Now().Add(3 * time.Minute); ; <-time.After(250 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("waited in vain: %v", err)
		}
	}
}

// AwaitLog waits until a process has written a text.
func AwaitLog(t *testing.T, process *target.Broker, text string) {
	t.Helper()
	Await(t, func() error {
		var ended bool
		select {
		case <-process.Done():
			ended = true
		default:
		}
		log := process.Log()
		if strings.Contains(log, text) {
			return nil
		}
		err := fmt.Errorf("%q is not in:\n%s", text, log[max(0, len(log)-3000):])
		if ended {
			t.Fatalf("a process has ended; %v", err)
		}
		return err
	})
}
