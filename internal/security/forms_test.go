package security

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"ottla/internal/testkit/textforms"
)

func envWith(content []byte) Env {
	return Env{ReadFile: func(string) ([]byte, error) { return content, nil }, Now: time.Now}
}

func TestFormsOfPEM(t *testing.T) {
	pair, _ := NewAuthority("ca", time.Now(), time.Now())
	pem, s := string(pair.PEM), SettingsOf(map[string]string{"ssl.keystore.location": "f", "ssl.truststore.location": "f"})
	textforms.Check(t, pem, "1", func(content []byte) (any, error) {
		chains, err := loadKeyStore(s, envWith(content).ReadFile)
		return len(chains), err
	})
	textforms.Check(t, pem+pem, "2", func(content []byte) (any, error) {
		st, err := loadTrustStore(s, envWith(content).ReadFile)
		return len(st.certificates), err
	})
	textforms.Check(t, pem, "true", func(content []byte) (any, error) {
		got, err := ParseKeyPair(content)
		return err == nil && got.Certificate.Equal(pair.Certificate), err
	})
	if st, err := loadTrustStore(s, envWith([]byte("# Zo\xeb\n"+pem+"\x00")).ReadFile); err != nil || len(st.certificates) != 1 {
		t.Errorf("bytes around a block: %v", err)
	}
	wide := textforms.UTF16("\ufeff"+pem, binary.LittleEndian)
	for _, joined := range []string{pem + wide, wide + pem} {
		if _, err := loadTrustStore(s, envWith([]byte(joined)).ReadFile); err == nil {
			t.Error("half of a file in two encodings is ignored")
		}
	}
}

func TestFormsOfJAAS(t *testing.T) {
	textforms.Check(t, "KafkaServer {\n// users\nPlainLoginModule required\nuser_a=\"ä\";\n};\n", "map[user_a:ä]", func(content []byte) (any, error) {
		return readJAASFile(envWith(content).ReadFile, "f", nil, Plain, "KafkaServer")
	})
	for user, want := range map[string]string{`a="ä"`: "map[user_a:ä] <nil>", "a=\"\xe4\"": "line 3: ", "\xe4=a": "not UTF-8"} {
		text := "KafkaServer {\n// Zo\xeb\nPlainLoginModule required /* \xff */ user_" + user + ";\n};"
		if got := fmt.Sprint(readJAASFile(envWith([]byte(text)).ReadFile, "f", nil, Plain, "KafkaServer")); !strings.Contains(got, want) {
			t.Errorf("%q: %q, want %q", user, got, want)
		}
	}
	stored := "KafkaServer { PlainLoginModule required user_a=\"\xe4\"; };\nKafkaClient { Krb5LoginModule required keyTab=\"\xe4\"; };"
	if got, err := readJAASFile(envWith([]byte(stored)).ReadFile, "f", nil, GSSAPI, "KafkaClient"); err != nil || got["keyTab"] != "\xe4" {
		t.Errorf("the login of a mirror: %q, %v", got, err)
	}
}

func TestFormsOfKeySetsAndTokens(t *testing.T) {
	pair, _ := NewAuthority("idp", time.Now(), time.Now())
	set, _ := json.MarshalIndent(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: pair.Key.Public(), KeyID: "k"}}}, "", " ")
	textforms.Check(t, string(set), "k", func(content []byte) (any, error) {
		k := &keySet{source: &endpoint{env: envWith(content), file: "f"}}
		if err := k.load(t.Context()); err != nil {
			return nil, err
		}
		return (*k.keys.Load())[0].KeyID, nil
	})
	textforms.Check(t, "a.b.c\n", "a.b.c", func(content []byte) (any, error) {
		auth, err := (&tokenSource{endpoint: &endpoint{env: envWith(content), file: "f"}}).auth(t.Context())
		return auth.Token, err
	})
}
