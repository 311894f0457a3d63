package kerberos

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/oiweiwei/gokrb5.fork/v9/credentials"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/msgtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/nametype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/patype"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// kdcClient gets tickets. Only one goroutine at a time may use it.
//
// It keeps no ticket-granting ticket. So each ticket has a whole lifetime, and comes from
// the current keytab or ticket cache.
type kdcClient struct {
	ClientOptions
	env Env

	failures int // of connections; it chooses the first KDC to try
	// A wrong key is not sent again at once, because a KDC may lock the account.
	wrongKey   []byte
	wrongKeyAt time.Time
}

const (
	// askedLifetime is shortened by the KDC's policy.
	askedLifetime = 24 * time.Hour
	maxRealms     = 6
	grantingName  = "krbtgt"
)

var errReply = errors.New("the KDC's reply is damaged, or not that to the request")

func (k *kdcClient) serviceTicket(ctx context.Context, host string) (t *ticket, err error) {
	defer catch(&err)
	granting, err := k.grantingTicket(ctx)
	if err != nil {
		return nil, err
	}
	t, err = k.followRealms(ctx, granting, host)
	if r, ok := errors.AsType[refusal](err); ok && r.ErrorCode == errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN {
		if full := k.fullName(ctx, host); full != host {
			return k.followRealms(ctx, granting, full)
		}
	}
	return t, err
}

// fullName returns the name of an address, or completes a short name, as Java's clients do.
func (k *kdcClient) fullName(ctx context.Context, host string) string {
	switch {
	case k.env.DNS == nil:
	case net.ParseIP(host) != nil:
		names, _ := k.env.DNS.LookupAddr(ctx, host) // the KDC's error counts
		return hostName(cmp.Or(cmp.Or(names...), host))
	default:
		if name, _ := k.env.DNS.LookupCNAME(ctx, host); strings.HasPrefix(hostName(name), host+".") {
			return hostName(name)
		}
	}
	return host
}

// followRealms goes from the client's realm to that of the host.
func (k *kdcClient) followRealms(ctx context.Context, t *ticket, host string) (*ticket, error) {
	goal, referred := cmp.Or(k.Config.realmOf(host), t.client.Realm), false
	for range maxRealms {
		realm := t.SName.NameString[1]
		wanted := Principal{[]string{grantingName, goal}, realm}
		if referred = referred || realm == goal; referred {
			wanted.Components = []string{k.Service, host}
		}
		next, err := k.askWithTicket(ctx, t, wanted)
		if err != nil || !isGranting(next.SName.NameString) {
			return next, err
		}
		t = next
	}
	return nil, fmt.Errorf("more than %d realms refer to each other; name the host's realm in [domain_realm] of krb5.conf", maxRealms)
}

func isGranting(name []string) bool { return len(name) == 2 && name[0] == grantingName }

func (k *kdcClient) grantingTicket(ctx context.Context) (*ticket, error) {
	if k.Keytab == nil {
		return k.cachedTicket()
	}
	keys, now := k.Keytab.keys(), k.env.Now()
	if bytes.Equal(keys[0].KeyValue, k.wrongKey) && now.Sub(k.wrongKeyAt).Abs() < k.RenewPause {
		return nil, k.wrongKeyError(keys)
	}
	t, err := k.askWithKeys(ctx, keys)
	if r, ok := errors.AsType[refusal](err); errors.Is(err, errWrongKey) || ok && r.ErrorCode == errorcode.KDC_ERR_PREAUTH_FAILED {
		k.wrongKey, k.wrongKeyAt = keys[0].KeyValue, now
		return nil, k.wrongKeyError(keys)
	}
	return t, err
}

var errWrongKey = errors.New("wrong key")

// wrongKeyError is errWrongKey with its remedy.
type wrongKeyError struct{ error }

func (k *kdcClient) wrongKeyError(keys keys) error {
	return wrongKeyError{fmt.Errorf("the KDC has another key of %s than version %d in %s; install the current keytab", k.Keytab.Principal, keys[0].version, k.Keytab.File)}
}

// askWithKeys is the AS exchange.
func (k *kdcClient) askWithKeys(ctx context.Context, keys keys) (*ticket, error) {
	client := k.Keytab.Principal
	wanted := Principal{[]string{grantingName, client.Realm}, client.Realm}
	request := messages.ASReq{KDCReqFields: k.newRequest(msgtype.KRB_AS_REQ, wanted)}
	request.ReqBody.CName = client.name()
	request.ReqBody.EType = keys.types()
	answer, err := k.ask(ctx, &request, client, wanted)
	if r, ok := errors.AsType[refusal](err); ok && r.ErrorCode == errorcode.KDC_ERR_PREAUTH_REQUIRED {
		if request.PAData, err = timestamp(k.env.Now(), preferredKey(keys, r.EData)); err == nil {
			answer, err = k.ask(ctx, &request, client, wanted)
		}
	}
	if err != nil {
		return nil, err
	}
	var reply messages.ASRep
	if reply.Unmarshal(answer) != nil {
		return nil, errReply
	}
	plain, ok := keys.decrypt(reply.EncPart, keyusage.AS_REP_ENCPART)
	if !ok {
		return nil, errWrongKey
	}
	return newTicket(client, &request.ReqBody, reply.Ticket, plain)
}

// preferredKey returns the key of the first type that the KDC's hints name.
func preferredKey(keys keys, hints []byte) key {
	var all types.PADataSequence
	_ = all.Unmarshal(hints) // without hints any key will do
	for _, hint := range all {
		entries, _ := hint.GetETypeInfo2() // none in other hints
		for _, e := range entries {
			if k, ok := keys.newest(e.EType); ok {
				return k
			}
		}
	}
	return keys[0]
}

// timestamp returns the proof that the client has a key.
func timestamp(now time.Time, k key) (types.PADataSequence, error) {
	plain, err := asn1.Marshal(types.PAEncTSEnc{PATimestamp: now.UTC(), PAUSec: now.Nanosecond() / 1000})
	if err != nil {
		return nil, err
	}
	encrypted, err := crypto.GetEncryptedData(plain, k.EncryptionKey, keyusage.AS_REQ_PA_ENC_TIMESTAMP, 0)
	if err != nil {
		return nil, errWrongKey
	}
	value, err := encrypted.Marshal()
	return types.PADataSequence{{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: value}}, err
}

// askWithTicket is the TGS exchange.
func (k *kdcClient) askWithTicket(ctx context.Context, t *ticket, wanted Principal) (*ticket, error) {
	request := messages.TGSReq{KDCReqFields: k.newRequest(msgtype.KRB_TGS_REQ, wanted)}
	types.SetFlag(&request.ReqBody.KDCOptions, flags.Canonicalize) // the KDC may refer to another realm
	body, err := request.ReqBody.Marshal()
	if err != nil {
		return nil, err
	}
	cipher, _ := crypto.GetEtype(t.key.KeyType) // it is one of aesTypes
	sum, err := cipher.GetChecksumHash(t.key.KeyValue, body, keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR_CHKSUM)
	if err != nil {
		return nil, errMalformed
	}
	proof, err := t.request(t.authenticator(k.env.Now(), types.Checksum{CksumType: cipher.GetHashID(), Checksum: sum}))
	if err != nil {
		return nil, err
	}
	request.PAData = types.PADataSequence{{PADataType: patype.PA_TGS_REQ, PADataValue: proof}}
	answer, err := k.ask(ctx, &request, t.client, wanted)
	if err != nil {
		return nil, err
	}
	var reply messages.TGSRep
	if reply.Unmarshal(answer) != nil {
		return nil, errReply
	}
	plain, _ := decrypt(reply.EncPart, t.key, keyusage.TGS_REP_ENCPART_SESSION_KEY) // newTicket refuses nil
	return newTicket(t.client, &request.ReqBody, reply.Ticket, plain)
}

func (k *kdcClient) newRequest(kind int, wanted Principal) messages.KDCReqFields {
	random, _ := types.NewAuthenticator("", types.PrincipalName{}) // crypto/rand does not fail
	return messages.KDCReqFields{PVNO: 5, MsgType: kind, ReqBody: messages.KDCReqBody{
		KDCOptions: types.NewKrbFlags(), EType: aesTypes, Nonce: int(random.SeqNumber), Till: k.env.Now().Add(askedLifetime).UTC(),
		Realm: wanted.Realm, SName: types.PrincipalName{NameType: nametype.KRB_NT_SRV_INST, NameString: wanted.Components},
	}}
}

// newTicket checks the decrypted part of a reply against the request.
func newTicket(client Principal, request *messages.KDCReqBody, t messages.Ticket, plain []byte) (*ticket, error) {
	var part messages.EncKDCRepPart
	if part.Unmarshal(plain) != nil || part.Nonce != request.Nonce || !part.SName.Equal(t.SName) {
		return nil, errReply
	}
	if !part.SName.Equal(request.SName) && !isGranting(part.SName.NameString) {
		return nil, errReply
	}
	return &ticket{t, client, part.Key, part.EndTime}, checkType("the session key", part.Key.KeyType)
}

// cachedTicket reads the ticket-granting ticket that kinit has stored.
func (k *kdcClient) cachedTicket() (*ticket, error) {
	t, err := k.readCache()
	if err != nil {
		return nil, fmt.Errorf("the ticket cache %s: %w; run kinit, or name a keytab", k.TicketCache, err)
	}
	return t, nil
}

func (k *kdcClient) readCache() (_ *ticket, err error) {
	defer catch(&err)
	content, err := k.env.ReadFile(k.TicketCache)
	if err != nil {
		return nil, err
	}
	var cache credentials.CCache
	if cache.Unmarshal(slices.Clip(content)) != nil {
		return nil, errors.New("it is damaged")
	}
	client := Principal{cache.DefaultPrincipal.PrincipalName.NameString, cache.DefaultPrincipal.Realm}
	if k.Principal.Realm != "" && !client.equal(k.Principal) {
		return nil, fmt.Errorf("it belongs to %.100q, not to %s", client, k.Principal)
	}
	for _, c := range cache.Credentials {
		t := &ticket{client: client, key: c.Key, end: c.EndTime}
		granting := slices.Equal(c.Server.PrincipalName.NameString, []string{grantingName, client.Realm})
		if granting && k.env.Now().Before(t.end) && t.Unmarshal(c.Ticket) == nil {
			return t, checkType("its session key", t.key.KeyType)
		}
	}
	return nil, fmt.Errorf("the ticket of %.100q has expired", client)
}
