// Package kerberostest is a KDC in memory, for tests in virtual time. It has one realm, and
// demands preauthentication. interop/ has the tests with a real KDC.
//
// Start reading at KDC.
package kerberostest

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/oiweiwei/gokrb5.fork/v9/asn1tools"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/asnAppTag"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/msgtype"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// The realm, and the lifetime of tickets.
const (
	Realm    = "TEST"
	Lifetime = time.Hour
)

// KDC has the newest key of each principal. Any goroutine may use it.
type KDC struct {
	// Requests counts what Serve has answered.
	Requests atomic.Int64
	// GroupBytes is the size of the authorization data in each ticket.
	GroupBytes atomic.Int64

	mu   sync.Mutex
	keys map[string]keytab.Entry
}

// New returns a KDC that knows principals such as "alice" and "kafka/host".
func New(names ...string) *KDC {
	k := &KDC{keys: map[string]keytab.Entry{}}
	for _, name := range append(names, "krbtgt/"+Realm) {
		k.Rekey(name, etypeID.AES256_CTS_HMAC_SHA1_96)
	}
	return k
}

// Must is for steps that cannot fail.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// NewKey returns a random key that begins with "hush", so that tests can search for it.
func NewKey(etype int32) types.EncryptionKey {
	size := 16
	if etype == etypeID.AES256_CTS_HMAC_SHA1_96 || etype == etypeID.AES256_CTS_HMAC_SHA384_192 {
		size = 32
	}
	var a types.Authenticator
	_ = a.GenerateSeqNumberAndSubKey(etype, size) // crypto/rand does not fail
	copy(a.SubKey.KeyValue, "hush")
	return a.SubKey
}

// Name splits a name at its slashes.
func Name(name string) types.PrincipalName { return types.NewPrincipalName(1, name) }

// Rekey gives a principal the next version of its key.
func (k *KDC) Rekey(name string, etype int32) {
	k.mu.Lock()
	defer k.mu.Unlock()
	parts := strings.Split(name, "/")
	k.keys[name] = keytab.Entry{
		Principal: keytab.Principal{NumComponents: int16(len(parts)), Components: parts, Realm: Realm}, Key: NewKey(etype), KVNO: k.keys[name].KVNO + 1,
	}
}

func (k *KDC) key(name string) (keytab.Entry, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	e, ok := k.keys[name]
	return e, ok
}

// Keytab returns the content of a keytab with the current keys of principals.
func (k *KDC) Keytab(names ...string) []byte {
	file := keytab.New()
	for _, name := range names {
		e, _ := k.key(name)
		file.Entries = append(file.Entries, e)
	}
	return Must(file.Marshal())
}

// Content returns what a ticket of a client has if it is made now.
func (k *KDC) Content(client string) messages.EncTicketPart {
	now := time.Now().UTC()
	return messages.EncTicketPart{
		Flags: types.NewKrbFlags(), Key: NewKey(etypeID.AES256_CTS_HMAC_SHA1_96), CRealm: Realm, CName: Name(client), AuthTime: now, EndTime: now.Add(Lifetime),
		AuthorizationData: types.AuthorizationData{{ADType: 1, ADData: make([]byte, k.GroupBytes.Load())}},
	}
}

// Ticket encrypts content for a service.
func (k *KDC) Ticket(service string, content messages.EncTicketPart) messages.Ticket {
	e, _ := k.key(service)
	plain := asn1tools.AddASNAppTag(Must(asn1.Marshal(content)), asnAppTag.EncTicketPart)
	return messages.Ticket{TktVNO: 5, Realm: Realm, SName: Name(service), EncPart: Must(crypto.GetEncryptedData(plain, e.Key, keyusage.KDC_REP_TICKET, int(e.KVNO)))}
}

// Serve answers until the listener is closed.
func (k *KDC) Serve(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		var size uint32
		_ = binary.Read(conn, binary.BigEndian, &size) // the request is then empty
		request, _ := io.ReadAll(io.LimitReader(conn, int64(size)))
		answer := k.answer(request)
		k.Requests.Add(1)
		_, _ = conn.Write(slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer))
		_ = conn.Close()
	}
}

func (k *KDC) answer(request []byte) []byte {
	var as messages.ASReq
	var tgs messages.TGSReq
	var proof messages.APReq
	if as.Unmarshal(request) == nil {
		return k.answerByKey(&as)
	}
	granting, _ := k.key("krbtgt/" + Realm)
	if tgs.Unmarshal(request) != nil || proof.Unmarshal(tgs.PAData[0].PADataValue) != nil || proof.Ticket.Decrypt(granting.Key) != nil {
		return refuse(errorcode.KRB_ERR_GENERIC)
	}
	if _, ok := k.key(tgs.ReqBody.SName.PrincipalNameString()); !ok {
		return refuse(errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN)
	}
	content := proof.Ticket.DecryptedEncPart
	reply := messages.TGSRep{KDCRepFields: k.reply(msgtype.KRB_TGS_REP, &tgs.ReqBody, content.CName, content.Key, keyusage.TGS_REP_ENCPART_SESSION_KEY)}
	return Must(reply.Marshal())
}

func (k *KDC) answerByKey(request *messages.ASReq) []byte {
	client, ok := k.key(request.ReqBody.CName.PrincipalNameString())
	var encrypted types.EncryptedData
	var stamp types.PAEncTSEnc
	switch {
	case !ok:
		return refuse(errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN)
	case !slices.Contains(request.ReqBody.EType, client.Key.KeyType):
		return refuse(errorcode.KDC_ERR_ETYPE_NOSUPP)
	case len(request.PAData) == 0 || encrypted.Unmarshal(request.PAData[0].PADataValue) != nil:
		return refuse(errorcode.KDC_ERR_PREAUTH_REQUIRED)
	}
	switch plain, _ := crypto.DecryptEncPart(encrypted, client.Key, keyusage.AS_REQ_PA_ENC_TIMESTAMP); {
	case stamp.Unmarshal(plain) != nil:
		return refuse(errorcode.KDC_ERR_PREAUTH_FAILED)
	case time.Since(stamp.PATimestamp).Abs() > 5*time.Minute:
		return refuse(errorcode.KRB_AP_ERR_SKEW)
	}
	reply := messages.ASRep{KDCRepFields: k.reply(msgtype.KRB_AS_REP, &request.ReqBody, request.ReqBody.CName, client.Key, keyusage.AS_REP_ENCPART)}
	return Must(reply.Marshal())
}

func (k *KDC) reply(kind int, request *messages.KDCReqBody, client types.PrincipalName, key types.EncryptionKey, usage uint32) messages.KDCRepFields {
	content := k.Content(client.PrincipalNameString())
	part := messages.EncKDCRepPart{
		Key: content.Key, Nonce: request.Nonce, Flags: content.Flags, AuthTime: content.AuthTime, EndTime: content.EndTime, SRealm: Realm, SName: request.SName,
	}
	return messages.KDCRepFields{
		PVNO: 5, MsgType: kind, CRealm: Realm, CName: client, Ticket: k.Ticket(request.SName.PrincipalNameString(), content),
		EncPart: Must(crypto.GetEncryptedData(Must(part.Marshal()), key, usage, 0)),
	}
}

func refuse(code int32) []byte {
	e := messages.NewKRBError(Name("krbtgt/"+Realm), Realm, code, "")
	return Must(e.Marshal())
}
