package security

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"hash"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/metadata"
)

// SCRAM is a mechanism by its number in requests and records: 1 is SCRAM-SHA-256,
// 2 is SCRAM-SHA-512.
type SCRAM int8

const (
	scram256 SCRAM = 1
	scram512 SCRAM = 2
)

// The range of the iterations of a credential.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// Credential is what the cluster stores of a password.
type Credential = metadata.UserScramCredentialRecord

// SCRAMByName returns 0 for a name that is not a SCRAM mechanism.
func SCRAMByName(name string) SCRAM {
	return SCRAM(slices.Index([]string{SCRAMSHA256, SCRAMSHA512}, name) + 1)
}

// Valid reports whether m is a mechanism.
func (m SCRAM) Valid() bool { return m == scram256 || m == scram512 }

// scram256Hash is a variable for the example of RFC 5802.
var scram256Hash = sha256.New

func (m SCRAM) hash() hash.Hash {
	if m == scram512 {
		return sha512.New()
	}
	return scram256Hash()
}

func (m SCRAM) digest(b []byte) []byte { return sum(m.hash(), b) }

func (m SCRAM) mac(key []byte, text string) []byte { return sum(hmac.New(m.hash, key), []byte(text)) }

func sum(h hash.Hash, b []byte) []byte {
	h.Write(b)
	return h.Sum(nil)
}

// Credential returns the record for a salted password. It shares no memory with
// the arguments.
func (m SCRAM) Credential(user string, salted, salt []byte, iterations int32) *Credential {
	return &Credential{
		Name: strings.Clone(user), Mechanism: int8(m), Salt: bytes.Clone(salt), Iterations: iterations,
		StoredKey: m.digest(m.mac(salted, "Client Key")), ServerKey: m.mac(salted, "Server Key"),
	}
}

// derive salts a password with Hi of RFC 5802. As in Kafka there is no SASLprep.
func (m SCRAM) derive(user, password string, salt []byte, iterations int32) *Credential {
	h := hmac.New(m.hash, []byte(password))
	salted, u := make([]byte, h.Size()), slices.Concat(salt, []byte{0, 0, 0, 1})
	for range iterations {
		h.Reset()
		h.Write(u)
		u = h.Sum(u[:0])
		subtle.XORBytes(salted, salted, u)
	}
	return m.Credential(user, salted, salt, iterations)
}

// scramServer is the server's side of RFC 5802.
//
//  1. The client sends its name and a nonce. With the extension tokenauth=true the
//     name is the id of a delegation token (KIP-48).
//  2. The server sends salt and iterations, and extends the nonce. An unknown user
//     gets a decoy, and fails in the next step like a wrong password.
//  3. The client repeats its header and the nonce, and proves its key.
//  4. The server proves its own key.
//
// Rejected: refusing an unknown user in step 2, as Kafka does. It lets anybody
// test which users exist.
type scramServer struct {
	mechanism SCRAM
	users     *users
	nodes     *nodeUser // nil unless the nodes use this listener
	now       func() time.Time
	nonce     string // the server's part, then the whole

	credential  *Credential // nil before the first message
	who         *Identity   // nil with a decoy
	byKey       bool        // see nodeUser
	header      string
	clientNonce string
	transcript  string
}

var errSCRAM = errors.New("malformed SCRAM message")

// maxSCRAMMessage bounds what a connection keeps during a login, in bytes.
const maxSCRAMMessage = 2048

func (s *scramServer) exchange(_ context.Context, message []byte) ([]byte, *Identity, error) {
	switch {
	case len(message) > maxSCRAMMessage:
		return nil, nil, errSCRAM
	case s.byKey:
		return s.finalByKey(string(message))
	case s.credential != nil:
		return s.final(string(message))
	}
	answer, err := s.first(string(message))
	return answer, nil, err
}

func (s *scramServer) first(message string) ([]byte, error) {
	authzid, bare, ok := cutHeader(message)
	fields := strings.Split(bare, ",")
	if !ok || len(fields) < 2 {
		return nil, errSCRAM
	}
	user, named := saslName(fields[0], "n=")
	if s.clientNonce, ok = strings.CutPrefix(fields[1], "r="); !ok || !named || s.clientNonce == "" {
		return nil, errSCRAM
	}
	if authzid != "" && authzid != user {
		return nil, errImpersonation
	}
	byToken := slices.ContainsFunc(fields[2:], func(f string) bool { return strings.EqualFold(f, "tokenauth=true") })
	s.credential, s.who = s.users.find(s.mechanism, user, byToken)
	if c := s.nodes.find(s.mechanism, user); c != nil && s.who == nil {
		s.credential, s.who = c, &Identity{Principal: userType + c.Name}
		s.byKey = true
	}
	s.header, s.nonce = message[:len(message)-len(bare)], s.clientNonce+s.nonce
	answer := "r=" + s.nonce + ",s=" + base64.StdEncoding.EncodeToString(s.credential.Salt) + ",i=" + strconv.Itoa(int(s.credential.Iterations))
	s.transcript = bare + "," + answer + ","
	return []byte(answer), nil
}

func (s *scramServer) final(message string) ([]byte, *Identity, error) {
	signed, encoded, _ := strings.Cut(message, ",p=")
	fields := strings.Split(signed, ",")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(fields) < 2 || fields[0] != "c="+base64.StdEncoding.EncodeToString([]byte(s.header)) {
		return nil, nil, errSCRAM
	}
	// librdkafka before 2.6.1 sends its own part twice. The server's part, which
	// prevents a replay (CVE-2024-56128), is checked in both forms.
	if fields[1] != "r="+s.nonce && fields[1] != "r="+s.clientNonce+s.nonce {
		return nil, nil, errors.New("the SCRAM nonce is not the one of this login")
	}
	m, c := s.mechanism, s.credential
	key := m.mac(c.StoredKey, s.transcript+signed)
	subtle.XORBytes(key, key, proof)
	if !hmac.Equal(m.digest(key), c.StoredKey) || len(proof) != len(key) || s.who == nil {
		return nil, nil, wrongPassword(c.Name)
	}
	if s.who.ByToken && !s.now().Before(s.who.Expires) {
		return nil, nil, errors.New("the delegation token has expired")
	}
	return []byte("v=" + base64.StdEncoding.EncodeToString(m.mac(c.ServerKey, s.transcript+signed))), s.who, nil
}

// finalByKey is final for a message that a running node must have signed.
func (s *scramServer) finalByKey(message string) ([]byte, *Identity, error) {
	message, signature, _ := strings.Cut(message, signatureField)
	answer, who, err := s.final(message)
	if err != nil {
		return nil, nil, err
	}
	if err := s.nodes.node.incarnation.verify(message, signature); err != nil {
		return nil, nil, err
	}
	return answer, who, nil
}

// cutHeader cuts the GS2 header (RFC 5801) of a client without channel binding.
func cutHeader(message string) (authzid, rest string, ok bool) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) < 3 || parts[0] != "n" && parts[0] != "y" {
		return "", "", false
	}
	authzid, ok = saslName(parts[1], "a=")
	return authzid, parts[2], ok || parts[1] == ""
}

// saslName decodes a field with a name, in which =2C is a comma and =3D is "=".
func saslName(field, prefix string) (string, bool) {
	name, ok := strings.CutPrefix(field, prefix)
	ok = ok && name != "" && !strings.Contains(name, "\x00") && strings.Count(name, "=") == strings.Count(name, "=2C")+strings.Count(name, "=3D")
	return strings.ReplaceAll(strings.ReplaceAll(name, "=2C", ","), "=3D", "="), ok
}
