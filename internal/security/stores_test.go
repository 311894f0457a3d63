package security

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"
)

func testFile(name string) ([]byte, error) { return os.ReadFile(filepath.Join("testdata", name)) }

// oneLine is a PEM file as a value of a properties file.
func oneLine(name string) string {
	text, _ := testFile(name)
	return strings.ReplaceAll(string(text), "\n", " ")
}

// The files are OpenSSL's and keytool's; see testdata/make.sh.
func TestKeyStores(t *testing.T) {
	const javaName = `CN=\ a\=\#1\ ,1.2.840.113549.1.9.1=#16056140622e63,OU=x+UID=7,O=A\, Inc.,DC=com`
	for _, c := range []struct{ file, password, keyPassword, want string }{
		{"pkcs8.pem", "", "", javaName}, {"pkcs1.pem", "", "", javaName},
		{"pbes1.pem", "", "keypass", javaName}, {"pbes1.pem", "", "wrong", "ssl.key.password"},
		{"pbes2.pem", "", "keypass", javaName}, {"pbes2.pem", "", "", "ssl.key.password"},
		{"key.p12", "storepass", "", javaName}, {"both.p12", "storepass", "", javaName}, {"key.p12", "wrong", "", "password of the store"},
		{"key.jks", "storepass", "keypass", javaName}, {"key.jks", "storepass", "", "ssl.key.password"}, {"key.jks", "wrong", "keypass", "password of the store"},
		{"nomac.p12", "storepass", "", javaName}, {"sha384.p12", "storepass", "", javaName}, {"rc2.p12", "storepass", "", javaName},
		{"nomac.p12", "wrong", "", "password"}, {"sha384.p12", "wrong", "", "password of the store"}, {"key.p12", "storepass", "ignored", javaName},
		{"trust.jks", "storepass", "", "no private key"}, {"make.sh", "", "", "not PEM, PKCS12 or JKS"},
	} {
		values := map[string]string{"ssl.keystore.location": c.file, "ssl.keystore.password": c.password, "ssl.key.password": c.keyPassword}
		if strings.HasSuffix(c.file, ".pem") {
			values["ssl.keystore.location"], values["ssl.keystore.key"], values["ssl.keystore.certificate.chain"] = "", oneLine(c.file), oneLine("cert.pem")
		}
		chains, err := loadKeyStore(SettingsOf(values), testFile)
		got := fmt.Sprint(err)
		if err == nil && len(chains[0].Certificate) == 1 {
			got, _ = distinguishedName(chains[0].Leaf.RawSubject)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestChains(t *testing.T) {
	for file, want := range map[string]string{"two.p12": "[1 1]", "chain.p12": "[2]", "chain-trusted.p12": "[2]"} {
		chains, err := loadKeyStore(SettingsOf(map[string]string{"ssl.keystore.location": file, "ssl.keystore.password": "storepass"}), testFile)
		var lengths []int
		for _, c := range chains {
			lengths = append(lengths, len(c.Certificate))
		}
		if fmt.Sprint(lengths) != want {
			t.Errorf("%s: chains of %v certificates, want %s: %v", file, lengths, want, err)
		}
	}
}

func TestTrustStores(t *testing.T) {
	for _, c := range []struct {
		file, password string
		trusted        int
	}{
		{"cert.pem", "", 1}, {"trust.jks", "storepass", 1}, {"trust.jks", "", 1}, {"key.jks", "storepass", 1}, {"trust.p12", "storepass", 1}, {"key.p12", "storepass", 1},
		{"trust.jks", "wrong", 0}, {"trust.p12", "", 0}, {"pkcs8.pem", "", 0},
		{"both.p12", "storepass", 2}, {"chain.p12", "storepass", 1}, {"chain-trusted.p12", "storepass", 2}, {"two.p12", "storepass", 2},
		{"negative.pem", "", 1}, {"brainpool.p12", "storepass", 1},
	} {
		st, err := loadTrustStore(SettingsOf(map[string]string{"ssl.truststore.location": c.file, "ssl.truststore.password": c.password}), testFile)
		if (err == nil) != (c.trusted > 0) || len(st.certificates) != c.trusted {
			t.Errorf("%+v: %d certificates, %v", c, len(st.certificates), err)
		}
	}
}

func TestUnusableCertificatesAreNamed(t *testing.T) {
	_, err := loadTrustStore(SettingsOf(map[string]string{"ssl.truststore.location": "brainpool.pem"}), testFile)
	if !strings.Contains(fmt.Sprint(err), `"CN=brainpool" cannot be used`) {
		t.Error(err)
	}
	var ca, peer store
	ca.parsePEM(oneLine("cert.pem"))
	peer.parsePEM(oneLine("sha1.pem"))
	_, err = verifyChain(peer.certificates, ca.pool(), peer.certificates[0].NotBefore, x509.ExtKeyUsageServerAuth)
	if !strings.Contains(fmt.Sprint(err), `"CN=old" is signed with SHA-1`) {
		t.Error(err)
	}
}

func TestCipherSuites(t *testing.T) {
	const v12, v13 = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_RSA_WITH_RC4_128_SHA,", "TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384,TLS_CHACHA20_POLY1305_SHA256"
	for suites, want := range map[string]string{"": "303 304 []", v12: "303 303 [c02f]", v13: "304 304 []", v12 + v13: "303 304 [c02f]"} {
		var c tls.Config
		err := chooseVersions(&c, SettingsOf(map[string]string{"ssl.cipher.suites": suites}))
		if got := fmt.Sprintf("%x %x %x", c.MinVersion, c.MaxVersion, c.CipherSuites); got != want || err != nil {
			t.Errorf("%s: %s, %v; want %s", suites, got, err, want)
		}
	}
}

func FuzzStores(f *testing.F) {
	for _, name := range []string{"key.jks", "trust.jks", "pbes1.pem", "pbes2.pem", "cert.pem", "key.p12"} {
		content, _ := testFile(name)
		f.Add(content, false)
	}
	// Without a password there is no MAC, so changed bytes reach the parser.
	pair, _ := NewAuthority("ca", time.Time{}, time.Time{})
	open, _ := pkcs12.Passwordless.Encode(pair.Key, pair.Certificate, []*x509.Certificate{pair.Certificate}, "")
	f.Add(open, true)
	f.Fuzz(func(_ *testing.T, content []byte, forTrust bool) {
		st := store{keyPassword: "keypass", forTrust: forTrust}
		st.parse(content)
		for _, key := range st.keys {
			st.chain(key)
		}
		for _, c := range st.certificates {
			distinguishedName(c.RawSubject)
		}
	})
}

// mappings are rules, and what they make of CN=Ann,OU=a/b. Empty is a refusal.
var mappings = map[string]string{
	"":                                      "CN=Ann,OU=a/b",
	`RULE:^CN=(.*?),OU=x$/$1/, DEFAULT`:     "CN=Ann,OU=a/b",
	`RULE:^CN=(.*?),OU=(.*)$/$1@$2/U`:       "ANN@A/B",
	`RULE:CN=(\w+),OU=a\/b/$1x\/$12$9\$1/L`: "annx/ann2$9$1",
	`RULE:CN=(?<n>\w{1,3}).*/${n}/,DEFAULT`: "Ann",
	`RULE:.*/u/`:                            "",
	`RULE:^.*/u/`:                           "u",
	`RULE:(.*)/$1/`:                         "CN=Ann,OU=a/b",
	`RULE:^CN=(.*?)/$1x/`:                   "xAnn,OU=a/b",
	`RULE:CN=(\w+)|CN=.*/$1/`:               "Ann,OU=a/b",
	`RULE:^CN=([\S&&[^,]]+).*/$1/,DEFAULT`:  "",
	`RULE:CN=(.*)/a${n}/`:                   "",
	`RULE:CN=.*/$1/`:                        "",
	`RULE:CN=.*/ßİΣ/U`:                      "SSİΣ",
	`RULE:CN=.*/ßİΣ/L`:                      "ßi\u0307ς",
	`RULE:CN=Ann/part/`:                     "",
	`RULE:CN=Ann)|(x/part/`:                 "",
	`RULE:.*//`:                             "",
	`DEFAULTS`:                              "",
}

func mapped(text, name string) (string, error) {
	rules, err := parseRules(text)
	if err != nil {
		return "", err
	}
	return rules.apply(name)
}

func TestMappingRules(t *testing.T) {
	for text, want := range mappings {
		if got, err := mapped(text, "CN=Ann,OU=a/b"); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestNamesThatJavaMatchesDifferently(t *testing.T) {
	for _, name := range []string{"CN=\u212aafka", "CN=kafka\r"} {
		if user, err := mapped("RULE:(?i)CN=kafka.*/admin/", name); err == nil {
			t.Errorf("%+q is %s", name, user)
		}
	}
}

func FuzzMappingRules(f *testing.F) {
	for text := range mappings {
		f.Add(text, "Ann,OU=a/b")
	}
	f.Fuzz(func(t *testing.T, text, name string) {
		if user, err := mapped(text, "CN="+name); user == "" && err == nil {
			t.Error("a user without a name")
		}
	})
}

// A secret of the type kubernetes.io/tls has two files.
func TestCertificateBesideKey(t *testing.T) {
	files := map[string]string{"tls.key": "pkcs8.pem", "tls.crt": "cert.pem", "lone.key": "pkcs8.pem"}
	load := func(name string) ([]tls.Certificate, error) {
		read := func(name string) ([]byte, error) { return testFile(files[name]) }
		return loadKeyStore(SettingsOf(map[string]string{"ssl.keystore.location": name}), read)
	}
	if chains, err := load("tls.key"); err != nil || len(chains) != 1 {
		t.Error(len(chains), err)
	}
	if _, err := load("lone.key"); !strings.Contains(fmt.Sprint(err), "lone.crt") {
		t.Error(err)
	}
}
