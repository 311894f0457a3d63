package kerberos

import (
	"bytes"
	"encoding/asn1"
	"encoding/binary"
	"slices"

	"github.com/oiweiwei/gokrb5.fork/v9/gssapi"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// The beginnings of the tokens that make a context: Kerberos' OID and the kind of message.
const (
	mechanismOID = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	apRequest    = mechanismOID + "\x01\x00"
	apReply      = mechanismOID + "\x02\x00"
)

// frame makes a token of a message (RFC 2743, section 3.1).
func frame(kind string, message []byte) ([]byte, error) {
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: append([]byte(kind), message...)})
}

func unframe(kind string, token []byte) (message []byte, ok bool) {
	var outer asn1.RawValue
	if rest, err := asn1.Unmarshal(token, &outer); err != nil || len(rest) > 0 || token[0] != 0x60 {
		return nil, false
	}
	return bytes.CutPrefix(outer.Bytes, []byte(kind))
}

// noLayer is the payload of both wrap tokens. SASL protects nothing after the login, as in Kafka.
const noLayer = "\x01\x00\x00\x00"

// sender is the flags and the key usage of one side's wrap tokens.
type sender struct {
	flags byte
	usage uint32
}

var (
	byClient = sender{0, keyusage.GSSAPI_INITIATOR_SEAL}
	byServer = sender{1, keyusage.GSSAPI_ACCEPTOR_SEAL}
)

func (s sender) wrap(key types.EncryptionKey, sequence int64, payload string) ([]byte, error) {
	token := gssapi.WrapToken{Flags: s.flags, SndSeqNum: uint64(sequence), Payload: []byte(payload)}
	if token.SetCheckSum(key, s.usage) != nil {
		return nil, errMalformed
	}
	token.EC = uint16(len(token.CheckSum))
	return token.Marshal()
}

// allowsNoLayer reports whether a wrap token is signed, and offers or chooses noLayer.
// The rest does not count: franz-go's sequence number is 0, and Kafka ignores the authorization id.
func (s sender) allowsNoLayer(key types.EncryptionKey, message []byte) bool {
	if len(message) <= gssapi.HdrLen {
		return false
	}
	header, body := message[:gssapi.HdrLen], message[gssapi.HdrLen:]
	rotation := int(binary.BigEndian.Uint16(header[6:])) % len(body) // Windows rotates the body
	var token gssapi.WrapToken
	if token.Unmarshal(slices.Concat(header, body[rotation:], body[:rotation]), s == byServer) != nil {
		return false
	}
	signed, _ := token.Verify(key, s.usage)
	return signed && len(token.Payload) >= len(noLayer) && token.Payload[0]&noLayer[0] != 0
}
