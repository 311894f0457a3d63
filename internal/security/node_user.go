package security

import (
	"bytes"
	"context"
	"crypto/hmac"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/xsync"
)

// nodeUser is the SCRAM user as which the nodes log in to each other on one listener.
//
// A changed password is invalid at once, but the running nodes do not know the new one.
// They know its credential from the metadata log, so until their restart they log in by
// key: with the name keyLogin, and a password made of the credential's ServerKey. A node
// that starts has no metadata yet. It computes that key from its own, new password and
// the salt in the name.
//
// Every copy of the metadata has the ServerKey. So a login by key must also be signed by a
// running node: see incarnation.
//
// Rejected: accepting the old password during the roll. Clients could use it too, and a
// node on an empty disk could not check it.
type nodeUser struct {
	node           *Node
	mechanism      SCRAM
	name, password string
	warned         sync.Once

	// The last results of salting, which is slow.
	mu        xsync.Mutex
	salted    *Credential
	byKey     *Credential
	byKeyFrom *Credential
}

const (
	// keyLogin is the format of the name of a login by key: iterations and salt.
	keyLogin = "ottla-node-key:%d:%x"
	// signatureField follows the last message of a login by key. That message has the server's
	// nonce, so its signature is valid only once.
	signatureField = ",ottla-signature="
	// incarnationMark precedes the incarnation id at the end of a controller's nonce. Every client
	// accepts it there, and the server's proof covers it.
	incarnationMark = "-incarnation-"
)

// Name implements sasl.Mechanism.
func (u *nodeUser) Name() string { return u.client(scram.Auth{}).Name() }

// Authenticate implements sasl.Mechanism.
func (u *nodeUser) Authenticate(ctx context.Context, addr string) (sasl.Session, []byte, error) {
	auth := u.auth()
	session, first, err := u.client(auth).Authenticate(ctx, addr)
	return &nodeSession{scram: session, own: u.node.incarnation, addr: addr, byKey: auth.User != u.name}, first, err
}

func (u *nodeUser) client(auth scram.Auth) sasl.Mechanism {
	if u.mechanism == scram256 {
		return auth.AsSha256Mechanism()
	}
	return auth.AsSha512Mechanism()
}

// nodeSession is the client's side of one login of a node.
type nodeSession struct {
	scram sasl.Session
	own   *incarnation
	addr  string
	byKey bool
	peer  string // the incarnation id that a controller claims
}

// Challenge signs a login by key. It notes a controller's incarnation after that controller's proof.
func (s *nodeSession) Challenge(challenge []byte) (done bool, answer []byte, err error) {
	done, answer, err = s.scram.Challenge(challenge)
	switch {
	case err != nil:
		return false, nil, err
	case !done:
		nonce, _, _ := strings.Cut(string(challenge), ",")
		_, s.peer, _ = strings.Cut(nonce, incarnationMark)
		if s.byKey {
			answer = append(answer, signatureField+s.own.sign(answer)...)
		}
	case s.peer != "":
		s.own.controllers.Store(s.addr, s.peer)
	}
	return done, answer, nil
}

func (u *nodeUser) auth() scram.Auth {
	u.mu.Lock()
	defer u.mu.Unlock()
	c := u.stored()
	if c == nil || hmac.Equal(c.StoredKey, u.salt(c.Salt, c.Iterations).StoredKey) {
		return scram.Auth{User: u.name, Pass: u.password}
	}
	u.warned.Do(func() {
		u.node.env.Log.Warn("the SCRAM password of this node is not the cluster's: put the new one into its JAAS line before its next start", "user", u.name)
	})
	return scram.Auth{User: fmt.Sprintf(keyLogin, c.Iterations, c.Salt), Pass: u.keyPassword(c)}
}

// find returns the credential of a login by key; nil for any other name, or if u is nil.
func (u *nodeUser) find(m SCRAM, name string) *Credential {
	if u == nil || m != u.mechanism {
		return nil
	}
	var iterations int32
	var salt []byte
	if _, err := fmt.Sscanf(name, keyLogin, &iterations, &salt); err != nil || iterations < MinIterations || iterations > MaxIterations {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	var c *Credential
	if u.node.users.Load() == nil {
		c = u.salt(salt, iterations)
	} else if c = u.stored(); c == nil {
		return nil
	}
	if c != u.byKeyFrom {
		u.byKey, u.byKeyFrom = m.derive(u.name, u.keyPassword(c), []byte(randomText()), MinIterations), c
	}
	return u.byKey
}

// stored returns the user's credential in the metadata, or nil.
func (u *nodeUser) stored() *Credential {
	if all := u.node.users.Load(); all != nil {
		return all.SCRAMCredential(u.name, int8(u.mechanism))
	}
	return nil
}

// salt returns the credential of this node's password.
func (u *nodeUser) salt(salt []byte, iterations int32) *Credential {
	if c := u.salted; c == nil || c.Iterations != iterations || !bytes.Equal(c.Salt, salt) {
		u.salted = u.mechanism.derive(u.name, u.password, salt, iterations)
	}
	return u.salted
}

func (u *nodeUser) keyPassword(c *Credential) string {
	return hex.EncodeToString(u.mechanism.mac(c.ServerKey, "Node Key"))
}
