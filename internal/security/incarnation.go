package security

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"slices"
	"sync"

	"ottla/internal/metadata"
)

// incarnation proves that a login comes from a running node.
//
// Each start of a node makes a key pair. The private key never leaves the memory. The
// incarnation id, with which the node registers, is the hash of the public key. So the
// metadata can verify a signature, but cannot make one.
//
// A controller that starts may have no metadata. It learns the ids of the other controllers
// when it logs in to them.
type incarnation struct {
	id         metadata.UUID
	key        ed25519.PrivateKey
	registered func(metadata.UUID) bool
	// controllers has the id, in hex, of each controller's address.
	controllers sync.Map
}

func newIncarnation(registered func(metadata.UUID) bool) *incarnation {
	public, private, _ := ed25519.GenerateKey(entropy) // the source never fails
	return &incarnation{id: incarnationID(public), key: private, registered: registered}
}

func incarnationID(public ed25519.PublicKey) metadata.UUID {
	sum := sha256.Sum256(slices.Concat([]byte("ottla incarnation "), public))
	return metadata.UUID(sum[:16])
}

// IncarnationID returns the id with which the node must register. Without SASL any id will do,
// and ok is false.
func (n *Node) IncarnationID() (id metadata.UUID, ok bool) {
	if n.incarnation == nil {
		return id, false
	}
	return n.incarnation.id, true
}

// sign returns the public key and the signature of a message, in base64.
func (i *incarnation) sign(message []byte) string {
	public := i.key.Public().(ed25519.PublicKey)
	return base64.StdEncoding.EncodeToString(slices.Concat(public, ed25519.Sign(i.key, message)))
}

// verify checks that a node of the cluster has signed a message.
func (i *incarnation) verify(message, signed string) error {
	raw, err := base64.StdEncoding.DecodeString(signed)
	if err != nil || len(raw) != ed25519.PublicKeySize+ed25519.SignatureSize {
		return errors.New("a login as a node lacks the signature of a running node. It comes from somebody who has a copy of the cluster's metadata")
	}
	public, signature := raw[:ed25519.PublicKeySize], raw[ed25519.PublicKeySize:]
	if !i.knows(incarnationID(public)) || !ed25519.Verify(public, []byte(message), signature) {
		return errors.New("a login as a node is not signed by any node that this node knows")
	}
	return nil
}

func (i *incarnation) knows(id metadata.UUID) bool {
	for _, known := range i.controllers.Range {
		if known == hex.EncodeToString(id[:]) {
			return true
		}
	}
	return id == i.id || i.registered(id)
}
