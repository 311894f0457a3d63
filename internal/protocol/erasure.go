package protocol

import "crypto/sha256"

// ErasureTag is a tagged field of Metadata: an Erasure as JSON. The response has the text of an error in
// it, which is empty for none.
const ErasureTag = 10_095

// Erasure says that 'ottla topic erase-key' has erased a key, so that no restore brings it back.
type Erasure struct {
	Topic string      `json:"topic"`
	Keys  []ErasedKey `json:"keys"`
}

// ErasedKey is a key's tombstone in one partition. Partition is -1 if the topic no longer has the key.
type ErasedKey struct {
	Hash      KeyHash `json:"hash"`
	Partition int32   `json:"partition"`
	Offset    int64   `json:"offset"`
}

// KeyHash stands for an erased key, which itself must not be kept.
type KeyHash [16]byte

// HashKey returns the hash of a key's bytes.
func HashKey(key []byte) KeyHash {
	sum := sha256.Sum256(key)
	return KeyHash(sum[:16])
}
