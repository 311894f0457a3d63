package security

import (
	"strings"
	"testing"

	"ottla/internal/config"
)

func TestEncryptedConfig(t *testing.T) {
	const name = "listener.name.a.ssl.key.password"
	// stored is in users' metadata, so it must stay readable.
	const stored = "ottla-encrypted-1:7OJYjy9VqBnzUwbVEqrpzqGY9r9ypM4Ni2+emsbQVvY="
	keys := []config.Secret{"new", "old"}
	if got := EncryptConfig(keys[1:], name, "hush"); got != stored {
		t.Errorf("stored as %s", got)
	}
	if got, err := DecryptConfig(keys, name, stored); got != "hush" {
		t.Errorf("decrypted to %q, %v", got, err)
	}
	if other := EncryptConfig(keys[1:], name, "hush!"); strings.HasPrefix(other, stored[:len(encryptedPrefix)+nonceBytes]) {
		t.Error("two values have one nonce")
	}
	if _, err := DecryptConfig(keys[:1], name, stored); err == nil {
		t.Error("another key decrypts it")
	}
	if _, err := DecryptConfig(keys, "listener.name.b.ssl.key.password", stored); err == nil {
		t.Error("it is valid for another config")
	}
	for end := len(encryptedPrefix); end < len(stored); end++ {
		if _, err := DecryptConfig(keys, name, stored[:end]); err == nil {
			t.Errorf("the first %d bytes are valid", end)
		}
	}
	for _, public := range []string{"log.retention.ms", "listener.name.a.ssl.truststore.certificates"} {
		if EncryptConfig(keys, public, "1") != "1" {
			t.Errorf("%s is encrypted", public)
		}
	}
}
