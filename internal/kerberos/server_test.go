package kerberos

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"ottla/internal/testkit/kerberostest"
)

const (
	service = "kafka/n1"
	aes256  = etypeID.AES256_CTS_HMAC_SHA1_96
)

// realm is a KDC, and a server whose keytab also has another service.
type realm struct {
	testing.TB
	kdc    *kerberostest.KDC
	files  fstest.MapFS
	env    Env
	server *Server
}

func newRealm(t testing.TB) *realm {
	r := &realm{TB: t, kdc: kerberostest.New(service, "http/n1", "alice"), files: fstest.MapFS{}}
	r.env = Env{ReadFile: r.files.ReadFile, ReadDir: r.files.ReadDir, Now: time.Now}
	r.write("server.keytab", r.kdc.Keytab("http/n1", service))
	r.server = &Server{Keytab: r.keytab("server.keytab", service), Config: new(Config), Replays: new(Replays), Now: time.Now}
	return r
}

func (r *realm) write(name string, content []byte) { r.files[name] = &fstest.MapFile{Data: content} }

func principal(name string) Principal {
	return kerberostest.Must(ParsePrincipal(name, kerberostest.Realm))
}

func (r *realm) keytab(file, name string) *Keytab {
	return kerberostest.Must(OpenKeytab(r.env, file, principal(name)))
}

// expect requires an error with a text, or none for "". No error may have a key.
func (r *realm) expect(what string, err error, want string) {
	r.Helper()
	text := fmt.Sprint(err)
	if (err == nil) != (want == "") || !strings.Contains(text, want) || strings.Contains(text, "hush") || strings.Contains(text, "68757368") {
		r.Errorf("%s: %q, want %q", what, text, want)
	}
}

// attempt is the parts of a first token.
type attempt struct {
	service string
	content messages.EncTicketPart
	auth    types.Authenticator
	// outside changes what is not encrypted.
	outside func(*messages.APReq)
}

func (r *realm) attempt() *attempt {
	t := ticket{client: principal("alice")}
	a := &attempt{service, r.kdc.Content("alice"), t.authenticator(time.Now(), types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: make([]byte, 24)}), func(*messages.APReq) {}}
	a.auth.GenerateSeqNumberAndSubKey(aes256, 32)
	return a
}

func (r *realm) token(a *attempt) []byte {
	request := kerberostest.Must(messages.NewAPReq(r.kdc.Ticket(a.service, a.content), a.content.Key, a.auth))
	a.outside(&request)
	return kerberostest.Must(frame(apRequest, kerberostest.Must(request.Marshal())))
}

// finish logs in with a first token, and returns as whom.
func (r *realm) finish(token []byte, key types.EncryptionKey) (string, error) {
	login := r.server.Begin()
	offer, _, err := login.Step(token)
	if err != nil {
		return "", err
	}
	if !byServer.allowsNoLayer(key, offer) {
		return "", errors.New("the offer has another key")
	}
	_, who, err := login.Step(kerberostest.Must(byClient.wrap(key, 0, noLayer)))
	return fmt.Sprint(who), err
}

func (r *realm) login(a *attempt) error {
	_, err := r.finish(r.token(a), a.auth.SubKey)
	return err
}

func TestFirstTokens(t *testing.T) {
	r := newRealm(t)
	rename := func(q *messages.APReq) { q.Ticket.SName = kerberostest.Name(service) }
	for name, c := range map[string]struct {
		change func(*attempt)
		want   string
	}{
		"usual":           {func(*attempt) {}, ""},
		"within the skew": {func(a *attempt) { a.content.EndTime = time.Now().UTC().Add(-time.Minute) }, ""},
		"expired":         {func(a *attempt) { a.content.EndTime = time.Now().UTC().Add(-6 * time.Minute) }, "the ticket expired"},
		"postdated":       {func(a *attempt) { a.content.StartTime = time.Now().UTC().Add(time.Hour) }, "not valid yet"},
		"invalid":         {func(a *attempt) { types.SetFlag(&a.content.Flags, flags.Invalid) }, "not valid yet"},
		"slow clock":      {func(a *attempt) { a.auth.CTime = a.auth.CTime.Add(-6 * time.Minute) }, "synchronize the clocks"},
		"fast clock":      {func(a *attempt) { a.auth.CTime = a.auth.CTime.Add(time.Hour) }, "synchronize the clocks"},
		"another service": {func(a *attempt) { a.service = "http/n1" }, `is for "http/n1@TEST", but this listener is kafka/n1@TEST`},
		"renamed service": {func(a *attempt) { a.service, a.outside = "http/n1", rename }, "does not decrypt"},
		"second name": {func(a *attempt) {
			a.outside = func(q *messages.APReq) { q.Ticket.SName = kerberostest.Name("kafka/lb") }
		}, ""},
		"another user":    {func(a *attempt) { a.auth.CName = kerberostest.Name("admin") }, `names "admin@TEST"`},
		"another realm":   {func(a *attempt) { a.content.CRealm = "OTHER" }, `"alice@OTHER": the authenticator names`},
		"no realm":        {func(a *attempt) { a.auth.CRealm = "" }, `names "alice@"`},
		"not for GSSAPI":  {func(a *attempt) { a.auth.Cksum = types.Checksum{} }, "not made for this ticket"},
		"RC4 ticket":      {func(a *attempt) { a.outside = func(q *messages.APReq) { q.Ticket.EncPart.EType = etypeID.RC4_HMAC } }, "the ticket has RC4"},
		"RC4 session key": {func(a *attempt) { a.content.Key = kerberostest.NewKey(etypeID.RC4_HMAC) }, "session key has RC4"},
		"RC4 subkey":      {func(a *attempt) { a.auth.SubKey = kerberostest.NewKey(etypeID.RC4_HMAC) }, "subkey has RC4"},
		"short ticket":    {func(a *attempt) { a.outside = func(q *messages.APReq) { q.Ticket.EncPart.Cipher = []byte{1, 2, 3} } }, "does not decrypt"},
		"short proof": {func(a *attempt) {
			a.outside = func(q *messages.APReq) { q.EncryptedAuthenticator.Cipher = []byte{1, 2, 3} }
		}, "is damaged"},
		"wrong key version": {func(a *attempt) { a.outside = func(q *messages.APReq) { q.Ticket.EncPart.KVNO = 7 } }, ""},
		"unencrypted content": {func(a *attempt) {
			a.outside = func(q *messages.APReq) {
				q.Ticket.DecryptedEncPart, q.Ticket.EncPart.Cipher = a.content, make([]byte, 99)
			}
		}, "does not decrypt"},
	} {
		a := r.attempt()
		c.change(a)
		r.expect(name, r.login(a), c.want)
	}
	foreign := newRealm(t)
	_, err := r.finish(foreign.token(foreign.attempt()), types.EncryptionKey{})
	r.expect("another KDC", err, "another KDC made it")

	a := r.attempt()
	a.auth.CRealm, a.auth.CName = "test", kerberostest.Name("ALICE")
	if who, err := r.finish(r.token(a), a.auth.SubKey); who != "alice@TEST" {
		t.Errorf("a claim in another case gives %s, %v", who, err)
	}
}

func TestAESTypes(t *testing.T) {
	r := newRealm(t)
	for _, etype := range aesTypes {
		r.kdc.Rekey(service, etype)
		r.write("server.keytab", r.kdc.Keytab(service))
		a := r.attempt()
		a.content.Key, a.auth.SubKey = kerberostest.NewKey(etype), types.EncryptionKey{} // as franz-go
		_, err := r.finish(r.token(a), a.content.Key)
		r.expect(typeName(etype), err, "")
	}
}

func TestMutualAuthentication(t *testing.T) {
	r := newRealm(t)
	a, login := r.attempt(), r.server.Begin()
	a.auth.CTime = a.auth.CTime.Add(-time.Minute).Truncate(time.Second)
	a.outside = func(q *messages.APReq) { types.SetFlag(&q.APOptions, flags.APOptionMutualRequired) }
	token, _, err := login.Step(r.token(a))
	message, _ := unframe(apReply, token)
	var reply messages.APRep
	if err := errors.Join(err, reply.Unmarshal(message)); err != nil {
		t.Fatal(err)
	}
	part := &reply.DecryptedEncPart
	if err := reply.DecryptEncPart(a.content.Key); err != nil || !part.CTime.Equal(a.auth.CTime) || part.Cusec != a.auth.Cusec {
		t.Errorf("the reply has not the client's time: %v, %v", part.CTime, err)
	}
	offer, who, err := login.Step(nil)
	if who != nil || !byServer.allowsNoLayer(a.auth.SubKey, offer) || int64(binary.BigEndian.Uint64(offer[8:])) != part.SequenceNumber {
		t.Errorf("after the reply: %x, %v, %v", offer, who, err)
	}
}

func TestLastTokens(t *testing.T) {
	r := newRealm(t)
	wrap := func(key types.EncryptionKey, payload string) []byte {
		return kerberostest.Must(byClient.wrap(key, 0, payload))
	}
	rotated := func(token []byte, n int) []byte {
		binary.BigEndian.PutUint16(token[6:], uint16(n))
		cut := len(token) - n%(len(token)-16)
		return slices.Concat(token[:16], token[cut:], token[16:cut])
	}
	for name, c := range map[string]struct {
		token func(a *attempt, offer []byte) []byte
		works bool
	}{
		"authorization id": {func(a *attempt, _ []byte) []byte { return wrap(a.auth.SubKey, noLayer+"admin@TEST") }, true},
		"rotated":          {func(a *attempt, _ []byte) []byte { return rotated(wrap(a.auth.SubKey, noLayer), 12) }, true},
		"rotated twice":    {func(a *attempt, _ []byte) []byte { return rotated(wrap(a.auth.SubKey, noLayer), 28) }, true},
		"session key":      {func(a *attempt, _ []byte) []byte { return wrap(a.content.Key, noLayer) }, false},
		"encryption":       {func(a *attempt, _ []byte) []byte { return wrap(a.auth.SubKey, "\x04\x01\x00\x00") }, false},
		"no payload":       {func(a *attempt, _ []byte) []byte { return wrap(a.auth.SubKey, "") }, false},
		"reflected":        {func(_ *attempt, offer []byte) []byte { return offer }, false},
		"unsigned":         {func(*attempt, []byte) []byte { return []byte("\x05\x04\x00\xff" + string(make([]byte, 12)) + noLayer) }, false},
		"empty":            {func(*attempt, []byte) []byte { return nil }, false},
	} {
		a, login := r.attempt(), r.server.Begin()
		offer, _, _ := login.Step(r.token(a))
		if _, who, err := login.Step(c.token(a, offer)); (fmt.Sprint(who) == "alice@TEST") != c.works || (err == nil) != c.works {
			t.Errorf("%s: %v, %v", name, who, err)
		}
	}
}

func TestReplay(t *testing.T) {
	r := newRealm(t)
	a := r.attempt()
	token := r.token(a)
	var admitted atomic.Int32
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if _, err := r.finish(token, a.auth.SubKey); err == nil {
				admitted.Add(1)
			}
		})
	}
	all.Wait()
	if admitted.Load() != 1 {
		t.Errorf("one token was admitted %d times", admitted.Load())
	}
	_, err := r.finish(bytes.Replace(token, []byte("kafka"), []byte("KAFKA"), 1), a.auth.SubKey)
	r.expect("renamed", err, "replay")
	if !errors.As(err, new(Retriable)) {
		t.Error("a client must try again after a replay")
	}
}

func TestReplayAfterARestart(t *testing.T) {
	r := newRealm(t)
	a := r.attempt()
	made := a.auth.CTime.Add(time.Duration(a.auth.Cusec) * time.Microsecond)
	r.server.Now = func() time.Time { return made.Add(time.Minute) }
	for since, want := range map[time.Duration]string{-time.Second: "", time.Second: "before this node started", time.Hour: ""} {
		r.server.Replays = &Replays{Since: made.Add(since)}
		r.expect(fmt.Sprint("a start after ", since), r.login(a), want)
	}
}

func TestReplaysAreBounded(t *testing.T) {
	var r Replays
	alice, mallory, now := principal("alice"), principal("mallory"), time.Unix(1e9, 0)
	r.add(alice, []byte("first"), now, now)
	for i := range maxAccepted + 1 {
		r.add(mallory, binary.AppendUvarint(nil, uint64(i)), now.Add(time.Minute), now)
	}
	if len(r.seen) != maxAccepted || r.add(alice, []byte("first"), now, now) || !r.add(alice, []byte("second"), now.Add(time.Second), now) {
		t.Errorf("after a flood: %d entries, or a replay is admitted, or its victim is not", len(r.seen))
	}
	later := now.Add(time.Hour)
	r.add(alice, []byte("third"), later, later)
	if len(r.seen) != 1 || r.add(alice, []byte("second"), now.Add(time.Second), now) {
		t.Errorf("after an hour: %d entries, or a clock that is set back admits a replay", len(r.seen))
	}
}

func TestNewKeytab(t *testing.T) {
	r := newRealm(t)
	old, first, second := r.kdc.Keytab(service), r.attempt(), r.attempt()
	oldTokens := [][]byte{r.token(first), r.token(second)}
	r.kdc.Rekey(service, aes256)
	r.expect("old keytab", r.login(r.attempt()), "key version 2, the keytab only 1; install the current keytab")
	r.write("server.keytab", slices.Concat(old, r.kdc.Keytab(service)[2:]))
	_, err := r.finish(oldTokens[0], first.auth.SubKey)
	r.expect("both versions", errors.Join(err, r.login(r.attempt())), "")
	r.write("server.keytab", r.kdc.Keytab(service))
	_, err = r.finish(oldTokens[1], second.auth.SubKey)
	r.expect("old ticket", err, "old key version 1")
	r.write("server.keytab", old[:len(old)-5])
	r.expect("half a file", r.login(r.attempt()), "")
}

func TestLetterCaseInTheKeytab(t *testing.T) {
	r := newRealm(t)
	r.server.Keytab = r.keytab("server.keytab", "KAFKA/N1")
	r.expect("only another case", r.login(r.attempt()), "")
	r.kdc.Rekey("KAFKA/N1", aes256)
	r.write("server.keytab", r.kdc.Keytab(service, "KAFKA/N1"))
	r.expect("two principals", r.login(r.attempt()), "does not decrypt")
}

func TestTransitedRealms(t *testing.T) {
	r := newRealm(t)
	r.server.Config.Add("EDU MIT.EDU", "capaths", "FAR", kerberostest.Realm)
	const refused = "which the KDC has not checked"
	for path, want := range map[string]string{"": "", "EDU": "", "EDU,MIT.": "", "PARTNER": refused, "EDU,PARTNER.": refused, "EDU,": refused} {
		a := r.attempt()
		a.content.CRealm, a.auth.CRealm = "FAR", "FAR"
		a.content.Transited = messages.TransitedEncoding{TRType: 1, Contents: []byte(path)}
		r.expect(path, r.login(a), want)
		a.auth.SeqNumber++
		types.SetFlag(&a.content.Flags, flags.TransitedPolicyChecked)
		r.expect(path+", checked", r.login(a), "")
	}
}

func TestBadKeytabs(t *testing.T) {
	r := newRealm(t)
	open := func(content []byte) error {
		r.write("bad", content)
		_, err := OpenKeytab(r.env, "bad", principal(service))
		return err
	}
	whole := r.kdc.Keytab("alice", service)
	for n := range whole {
		r.expect(fmt.Sprint(n, " bytes"), open(whole[:n]), "the keytab bad: it ")
	}
	r.expect("another host", open(r.kdc.Keytab("alice", "http/n1")), `no key of kafka/n1@TEST, only of ["alice@TEST" "http/n1@TEST"]`)
	r.kdc.Rekey(service, etypeID.RC4_HMAC)
	r.expect("RC4", open(r.kdc.Keytab(service)), "has RC4 (arcfour-hmac); Ottla takes only AES")
	if _, err := OpenKeytab(r.env, "missing", principal(service)); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

// FuzzFirstToken replaces a range of bytes in a valid token, in one of its ciphertexts, or in the
// authenticator before its encryption. The inputs are no whole tokens, because each process has other keys.
func FuzzFirstToken(f *testing.F) {
	r := newRealm(f)
	a := r.attempt()
	valid := kerberostest.Must(messages.NewAPReq(r.kdc.Ticket(service, a.content), a.content.Key, a.auth))
	types.SetFlag(&valid.APOptions, flags.APOptionMutualRequired)
	for part := range uint8(4) {
		f.Add(part, uint16(0), uint16(999), []byte{1, 2, 3})
		f.Add(part, uint16(40), uint16(1), []byte{0})
	}
	f.Fuzz(func(t *testing.T, part uint8, at, size uint16, with []byte) {
		change := func(which uint8, b []byte) []byte {
			if part%4 != which {
				return b
			}
			from := int(at) % len(b)
			return slices.Concat(b[:from], with, b[min(from+int(size), len(b)):])
		}
		request := valid
		request.Ticket.EncPart.Cipher = change(1, valid.Ticket.EncPart.Cipher)
		request.EncryptedAuthenticator.Cipher = change(2, valid.EncryptedAuthenticator.Cipher)
		if part%4 == 3 {
			plain := change(3, kerberostest.Must(a.auth.Marshal()))
			request.EncryptedAuthenticator = kerberostest.Must(crypto.GetEncryptedData(plain, a.content.Key, keyusage.AP_REQ_AUTHENTICATOR, 0))
		}
		r.server.Replays = new(Replays)
		login := r.server.Begin()
		_, who, err := login.Step(change(0, kerberostest.Must(frame(apRequest, kerberostest.Must(request.Marshal())))))
		if who != nil || errors.Is(err, errPanic) || err == nil && login.client.String() != "alice@TEST" {
			t.Errorf("%v, %v, %v", who, login.client, err)
		}
	})
}
