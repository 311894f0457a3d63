package sso

import (
	"bytes"
	"compress/flate"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"ottla/internal/security"
)

// cookies keeps values in a browser, which can neither read nor change them.
type cookies struct {
	keys   []cipher.AEAD
	secure bool
	// path keeps the cookies from other consoles and applications on the same host.
	path string
}

// A browser takes 4096 bytes a cookie, and the HTTP listener 16 KiB of headers.
const (
	partBytes = 3600
	maxParts  = 4
)

var errTooLarge = errors.New("the login is too large for a browser's cookies: let the identity provider send only the groups that ACLs name")

// newCookies derives the keys. So no other console takes the cookies, even if it has the same secret.
func newCookies(s *security.SSO) cookies {
	c := cookies{secure: s.Origin.Scheme == "https", path: s.PathPrefix + "/"}
	for _, secret := range s.CookieKeys {
		key := hmac.New(sha256.New, []byte(secret))
		fmt.Fprintf(key, "ottla cookies 1 %q %q %q", s.Issuer, s.ClientID, s.BaseURL())
		block, _ := aes.NewCipher(key.Sum(nil))        // the key has 32 bytes
		aead, _ := cipher.NewGCMWithRandomNonce(block) // the block is AES
		c.keys = append(c.keys, aead)
	}
	return c
}

// seal encrypts a value for the cookie with a name.
func (c cookies) seal(name string, value any) (string, error) {
	var packed bytes.Buffer
	packer, _ := flate.NewWriter(&packed, flate.DefaultCompression) // the level is valid
	err := errors.Join(json.NewEncoder(packer).Encode(value), packer.Close())
	text := base64.RawURLEncoding.EncodeToString(c.keys[0].Seal(nil, nil, packed.Bytes(), []byte(name)))
	if len(text) > maxParts*partBytes {
		return "", errTooLarge
	}
	return text, err
}

// read reports whether a request has a value that was sealed for the name.
func (c cookies) read(r *http.Request, name string, value any) bool {
	var text string
	for i := range maxParts {
		part, err := r.Cookie(c.partName(name, i))
		if err != nil {
			break
		}
		if text += part.Value; len(part.Value) < partBytes {
			break // further parts are left from an older value
		}
	}
	sealed, _ := base64.RawURLEncoding.DecodeString(text) // no key opens a damaged one
	for _, key := range c.keys {
		if packed, err := key.Open(nil, nil, sealed, []byte(name)); err == nil {
			return json.NewDecoder(flate.NewReader(bytes.NewReader(packed))).Decode(value) == nil
		}
	}
	return false
}

// write replaces the parts of a cookie. The empty text deletes them.
func (c cookies) write(w http.ResponseWriter, r *http.Request, name, text string, maxAge int) {
	for i := range maxParts {
		part := text[:min(len(text), partBytes)]
		if text = text[len(part):]; part != "" {
			c.set(w, c.partName(name, i), part, maxAge)
		} else if _, err := r.Cookie(c.partName(name, i)); err == nil {
			c.set(w, c.partName(name, i), "", -1)
		}
	}
}

// set uses Lax, because the browser comes back from the provider's site.
func (c cookies) set(w http.ResponseWriter, name, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{Name: name, Value: value, Path: c.path, MaxAge: maxAge, HttpOnly: true, Secure: c.secure, SameSite: http.SameSiteLaxMode})
}

func (c cookies) partName(name string, i int) string { return c.prefixed(name) + "_" + strconv.Itoa(i) }

// prefixed keeps other hosts of the domain from setting a cookie. Browsers offer that only for the path /.
func (c cookies) prefixed(name string) string {
	switch {
	case !c.secure:
		return name
	case c.path == "/":
		return "__Host-" + name
	}
	return "__Secure-" + name
}
