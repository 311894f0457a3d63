package security

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/config"
)

// An encrypted config is encryptedPrefix and, in base64, a nonce and the value under
// AES-256-GCM. The name of the config is the additional data.
const (
	encryptedPrefix = "ottla-encrypted-1:"
	nonceBytes      = 12
)

const (
	encryptionKeys = "ottla.config.encryption.keys"
	// minKeyLength keeps out keys that the owner of a copy could guess.
	minKeyLength = 32
)

// isSecret reports whether a broker config is a password or a private key. Kafka hides
// certificates too, but they are public, and may be too long to encrypt.
func isSecret(name string) bool {
	return config.IsPassword(name) && !strings.HasSuffix(name, ".certificates") && !strings.HasSuffix(name, ".certificate.chain")
}

func checkEncryptionKeys(keys []config.Secret) error {
	if slices.ContainsFunc(keys, func(key config.Secret) bool { return len(key) < minKeyLength }) {
		message := fmt.Sprintf("%s: a key needs %d characters; make one with: openssl rand -hex 32", encryptionKeys, minKeyLength)
		return &config.Error{Name: encryptionKeys, Message: message}
	}
	return nil
}

func configCipher(key config.Secret) cipher.AEAD {
	block, _ := aes.NewCipher(scram512.mac([]byte(key), "config key")[:32]) // the size is valid
	gcm, _ := cipher.NewGCM(block)
	return gcm
}

// EncryptConfig returns what the metadata stores of an altered broker config: a secret is
// encrypted with the first key, if there is one. The nonce is a keyed hash of name and value,
// so the controller's decision stays pure.
func EncryptConfig(keys []config.Secret, name, value string) string {
	if len(keys) == 0 || value == "" || !isSecret(name) {
		return value
	}
	nonce := scram512.mac([]byte(keys[0]), fmt.Sprintf("config nonce %q %s", name, value))[:nonceBytes]
	sealed := configCipher(keys[0]).Seal(slices.Clone(nonce), nonce, []byte(value), []byte(name))
	return encryptedPrefix + base64.StdEncoding.EncodeToString(sealed)
}

// DecryptConfig undoes EncryptConfig with any of the keys.
func DecryptConfig(keys []config.Secret, name, stored string) (string, error) {
	encoded, encrypted := strings.CutPrefix(stored, encryptedPrefix)
	if !encrypted || !isSecret(name) {
		return stored, nil
	}
	if sealed, err := base64.StdEncoding.DecodeString(encoded); err == nil && len(sealed) > nonceBytes {
		for _, key := range keys {
			if value, err := configCipher(key).Open(nil, sealed[:nonceBytes], sealed[nonceBytes:], []byte(name)); err == nil {
				return string(value), nil
			}
		}
	}
	return "", fmt.Errorf("the altered %s is encrypted with a key that is not in %s", name, encryptionKeys)
}

// CheckSecrets names the node's altered secrets that the metadata has as text, and those that the
// node cannot decrypt.
func (n *Node) CheckSecrets(altered map[string]string) (asText, unreadable []string) {
	for _, name := range slices.Sorted(maps.Keys(altered)) {
		value, err := DecryptConfig(n.static.Security.EncryptionKeys, name, altered[name])
		if err != nil {
			unreadable = append(unreadable, name)
		} else if isSecret(name) && value != "" && value == altered[name] {
			asText = append(asText, name)
		}
	}
	return asText, unreadable
}
