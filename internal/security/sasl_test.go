package security

import (
	"bytes"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"hash"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// The example of RFC 7677, section 3.
const (
	rfcClientNonce = "rOprNGfwEbeRWgbNEkqO"
	rfcServerNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	rfcFirst       = "n,,n=user,r=" + rfcClientNonce
	rfcChallenge   = "r=" + rfcClientNonce + rfcServerNonce + ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
	rfcFinal       = "c=biws,r=" + rfcClientNonce + rfcServerNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	rfcVerifier    = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
	rfcUser        = `SCRAM-SHA-256=[name=user,password="pencil",salt=W22ZaJ0SNY7soEsUEjb6gQ==]`
)

func imageOf(t testing.TB, text string) *metadata.Image {
	records, err := ParseUsers(text)
	if err != nil {
		t.Fatal(err)
	}
	img, _, _ := metadata.Empty().Apply(records, 9, 1)
	return img
}

func scramLogin(t testing.TB, u *users, first, final string) (challenge, verifier []byte, who *Identity) {
	s := &scramServer{mechanism: scram256, users: u, nonce: rfcServerNonce}
	challenge, _, err := s.exchange(t.Context(), []byte(first))
	if err == nil {
		verifier, who, _ = s.exchange(t.Context(), []byte(final))
	}
	return challenge, verifier, who
}

func TestSCRAMExample(t *testing.T) {
	challenge, verifier, who := scramLogin(t, newUsers(imageOf(t, rfcUser), "", ""), rfcFirst, rfcFinal)
	if string(challenge) != rfcChallenge || string(verifier) != rfcVerifier || who.Principal != "User:user" {
		t.Errorf("%s\n%s\n%+v", challenge, verifier, who)
	}
}

// Each of these messages has a correct proof.
func TestSCRAMChecks(t *testing.T) {
	u := newUsers(imageOf(t, `SCRAM-SHA-256=[name="a,=",salt=AAAA,saltedpassword=a2V5]`), "", "")
	const bare, nonce = "n=a=2C=3D,r=c", "c" + rfcServerNonce
	for _, c := range []struct {
		header, binding, nonce string
		ok                     bool
	}{
		{"n,,", "n,,", nonce, true}, {"n,a=a=2C=3D,", "n,a=a=2C=3D,", nonce, true}, {"n,,", "n,,", "c" + nonce, true},
		{"n,,", "n,,", "c", false}, {"n,,", "n,,", "x" + nonce, false}, {"n,,", "y,,", nonce, false},
		{"n,a=admin,", "n,a=admin,", nonce, false}, {"p=tls-unique,,", "p=tls-unique,,", nonce, false},
	} {
		signed, key := "c="+base64.StdEncoding.EncodeToString([]byte(c.binding))+",r="+c.nonce, scram256.mac([]byte("key"), "Client Key")
		for i, b := range scram256.mac(scram256.digest(key), bare+",r="+nonce+",s=AAAA,i=4096,"+signed) {
			key[i] ^= b
		}
		if _, _, who := scramLogin(t, u, c.header+bare, signed+",p="+base64.StdEncoding.EncodeToString(key)); (who != nil) != c.ok {
			t.Errorf("%+v: %+v", c, who)
		}
	}
}

// An unknown user gets a challenge like a known one, and the same from each node.
func TestSCRAMDecoy(t *testing.T) {
	img := imageOf(t, "SCRAM-SHA-256=[name=user,password=p,iterations=5000]")
	challenge := func(name string) []byte {
		c, _, _ := scramLogin(t, newUsers(img, "", ""), "n,,n="+name+",r=c", "")
		return c
	}
	if c := challenge("a"); len(c) != len(challenge("user")) || !bytes.HasSuffix(c, []byte("i=5000")) || !bytes.Equal(c, challenge("a")) || bytes.Equal(c, challenge("b")) {
		t.Errorf("%s beside %s", c, challenge("user"))
	}
}

func FuzzSCRAM(f *testing.F) {
	u := newUsers(imageOf(f, rfcUser), "", "")
	f.Add(rfcFirst, rfcFinal)
	f.Add(rfcFirst+",tokenauth=true", rfcFinal)
	f.Fuzz(func(t *testing.T, first, final string) {
		if _, _, who := scramLogin(t, u, first, final); who != nil && (first != rfcFirst || !strings.HasPrefix(final, rfcFinal[:len(rfcFinal)-44])) {
			t.Error("a changed exchange is accepted")
		}
	})
}

func BenchmarkSCRAMLogin(b *testing.B) {
	u := newUsers(imageOf(b, rfcUser), "", "")
	for _, c := range [][3]string{
		{"right", rfcFirst, rfcFinal},
		{"wrong password", rfcFirst, strings.Replace(rfcFinal, "p=d", "p=e", 1)},
		{"unknown user", strings.Replace(rfcFirst, "user", "none", 1), rfcFinal},
	} {
		b.Run(c[0], func(b *testing.B) {
			for b.Loop() {
				scramLogin(b, u, c[1], c[2])
			}
		})
	}
}

func FuzzBearer(f *testing.F) {
	pair, _ := NewAuthority("idp", time.Time{}, time.Time{})
	signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: pair.Key}, nil)
	token, _ := jwt.Signed(signer).Claims(map[string]any{"sub": "alice", "iat": 1, "exp": 9}).Serialize()
	now := func() time.Time { return time.Unix(5, 0) }
	keys := &keySet{source: &endpoint{env: Env{Now: now}}, turn: make(chan struct{}, 1), tried: now()}
	keys.keys.Store(&[]jose.JSONWebKey{{Key: pair.Key.Public()}})
	valid := "n,a=alice,\x01auth=Bearer " + token + "\x01k=v\x01\x01"
	f.Add(valid)
	f.Add(strings.Replace(valid, "alice", "admin", 1))
	f.Fuzz(func(t *testing.T, message string) {
		_, who, err := (&verifier{keys: keys, subject: "sub", now: now, node: &Node{static: new(config.Broker)}}).begin()(t.Context(), []byte(message))
		if who == nil && message == valid || who != nil && (who.Principal != "User:alice" || strings.HasPrefix(message, "n,a=admin")) {
			t.Errorf("%+v, %v", who, err)
		}
	})
}

// jaasOptions follow "M REQUIRED". Empty is an error.
var jaasOptions = map[string]string{
	`;`:                          `map[]`,
	`a=a123 b = x- c=b.c-d_e$f;`: `map["a":"a123" "b":"x-" "c":"b.c-d_e$f"]`,
	`"user_a@b"='/;"' a=x a="";`: `map["a":"" "user_a@b":"/;\""]`,
	`a="\n\"\\\101\477\qé";`:     `map["a":"\n\"\\A'7qé"]`,
	"/* a=b */ c=d // e=f\n;":    `map["c":"d"]`,
	`a=123;`:                     "", `a=1a;`: "", `a=-x;`: "", `user_a@b=x;`: "", `a=x`: "", `a;`: "", `; N required;`: "", "a=x/y\n;": "", "a=\"x\n;": "",
}

func TestJAAS(t *testing.T) {
	for text, want := range jaasOptions {
		m, err := parseJAAS("M REQUIRED " + text)
		if got := fmt.Sprintf("%q", m.options); (err != nil) != (want == "") || err == nil && got != want {
			t.Errorf("%s: %s, %v; want %s", text, got, err, want)
		}
	}
}

// The results are those of Java's ConfigFile. Empty is an error.
func TestJAASPlaceholders(t *testing.T) {
	for text, want := range map[string]string{
		"a${p}${e}": "av", "${n}": "${p}", "${{p}}${p}": "${{p}}v", "${{p}${p}": "${{p}${p}", "$p${p": "$p${p", "a${no}": "", "${e}": "", "${}": "",
	} {
		m := module{options: map[string]string{"a": text}}
		if err := m.expand(map[string]config.Secret{"p": "v", "e": "", "n": "${p}"}); (err != nil) != (want == "") || err == nil && m.options["a"] != want {
			t.Errorf("%s: %s, %v", text, m.options, err)
		}
	}
}

func FuzzJAAS(f *testing.F) {
	for text := range jaasOptions {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		parseJAASFile("S { M required " + text)
		if _, err := parseJAAS("M required p=hush" + text); err != nil && strings.Contains(err.Error(), "hush") {
			t.Error(err)
		}
	})
}

// The JAAS file of a container has the PLAIN users. HTTP takes them and SCRAM users,
// and forgets a changed password at once.
func TestPasswords(t *testing.T) {
	file := `KafkaServer { ScramLoginModule required user_no=p; PlainLoginModule required user_all=p; };
		controller.KafkaServer { PlainLoginModule required user_node="${node.pw}"; };`
	cfg, err := config.Load(config.Sources{Env: []string{"KAFKA_OPTS=-Xss1m -Dnode.pw=p -Djava.security.auth.login.config=/jaas"}, Set: []string{
		"listeners=A://:1,CONTROLLER://:2", "listener.security.protocol.map=A:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
	}})
	if err != nil {
		t.Fatal(err)
	}
	n, err := New(cfg, Env{ReadFile: func(string) ([]byte, error) { return []byte(file), nil }, Now: time.Now, Log: slog.Default()})
	if err != nil {
		t.Fatal(err)
	}
	for message, ok := range map[string]bool{"\x00node\x00p": true, "node\x00node\x00p": true, "all\x00node\x00p": false, "\x00all\x00p": false, "\x00node\x00p\x00": false, "\x00\x00": false} {
		if _, who, _ := n.Listener("CONTROLLER").Begin(Plain)(t.Context(), []byte(message)); (who != nil) != ok {
			t.Errorf("%q: %+v", message, who)
		}
	}
	for _, password := range []string{"p", "changed"} {
		n.Publish(imageOf(t, "SCRAM-SHA-512=[name=scram,password="+password+"]"))
		for user, ok := range map[string]bool{"all": true, "scram": password == "p", "node": false, "no": false, "": false} {
			if _, err := n.Login(t.Context(), netip.Addr{}, user, "p"); (err == nil) != ok {
				t.Errorf("%q: %v", user, err)
			}
		}
	}
	file = strings.Replace(file, "user_all=p", "user_all=changed", 1)
	n.Reload(nil)
	if _, err := n.Login(t.Context(), netip.IPv6Loopback(), "all", "p"); err == nil {
		t.Error("an old PLAIN password is accepted")
	}
}

// The example of RFC 5802, section 5, uses SHA-1. Kafka has no such mechanism, so the
// test lends it a number.
func TestSCRAMExampleWithSHA1(t *testing.T) {
	defer func(h func() hash.Hash) { scram256Hash = h }(scram256Hash)
	scram256Hash = sha1.New
	u := newUsers(imageOf(t, "SCRAM-SHA-256=[name=user,password=pencil,salt=QSXCR+Q6sek8bf92]"), "", "")
	s := &scramServer{mechanism: scram256, users: u, nonce: "3rfcNHYJY1ZVvWVs7j"}
	for _, step := range [][2]string{
		{"n,,n=user,r=fyko+d2lbbFgONRv9qkxdawL", "r=fyko+d2lbbFgONRv9qkxdawL3rfcNHYJY1ZVvWVs7j,s=QSXCR+Q6sek8bf92,i=4096"},
		{"c=biws,r=fyko+d2lbbFgONRv9qkxdawL3rfcNHYJY1ZVvWVs7j,p=v0X8v3Bz2T0CJGbJQyF0X+HI4Ts=", "v=rmF9pqV8S7suAoZWja4dJRkFsKQ="},
	} {
		if answer, _, err := s.exchange(t.Context(), []byte(step[0])); string(answer) != step[1] {
			t.Errorf("%s: %s, %v", step[0], answer, err)
		}
	}
}
