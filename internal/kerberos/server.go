package kerberos

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// Server accepts tickets for the keys of its principal, under any service name. It never
// asks a KDC. Any goroutine may use it.
//
//  1. The client sends a ticket and an authenticator.
//  2. If it asks for mutual authentication, it gets an AP-REP and sends an empty message.
//  3. The server sends a wrap token, and the client answers with one.
type Server struct {
	Keytab  *Keytab
	Config  *Config
	Replays *Replays
	Now     func() time.Time

	doubt atomic.Pointer[doubt]
}

// Retriable is a refusal after which the client should simply try again.
type Retriable struct{ error }

var errMalformed = errors.New("the message is not a Kerberos 5 token, or it is damaged")

// Login is the server's side of one login.
type Login struct {
	server  *Server
	client  Principal
	key     types.EncryptionKey // of the wrap tokens; empty before step 1
	offer   []byte              // the server's wrap token
	offered bool
}

// Begin starts a login.
func (s *Server) Begin() *Login { return &Login{server: s} }

// Step takes the client's next message. It returns the answer, or who has logged in.
// It must not be called after a principal or an error.
func (l *Login) Step(message []byte) (answer []byte, client *Principal, err error) {
	defer catch(&err)
	if l.offer == nil {
		if answer, err = l.accept(message); answer != nil || err != nil {
			return answer, nil, err
		}
	}
	if !l.offered {
		l.offered = true
		return l.offer, nil, nil
	}
	if !byClient.allowsNoLayer(l.key, message) {
		return nil, nil, fmt.Errorf("the last token of %.100q has a wrong signature, or asks for a security layer; use TLS for that", l.client)
	}
	return nil, &l.client, nil
}

// accept is step 1. It returns the AP-REP, or nil if the client wants none.
func (l *Login) accept(token []byte) ([]byte, error) {
	var request messages.APReq
	if message, ok := unframe(apRequest, token); !ok || request.Unmarshal(message) != nil {
		return nil, errMalformed
	}
	ticket, err := l.server.openTicket(&request.Ticket)
	if err != nil {
		return nil, err
	}
	// The name in the authenticator is only the client's claim.
	l.client = Principal{ticket.CName.NameString, ticket.CRealm}
	auth, err := l.server.verify(l.client, ticket, request.EncryptedAuthenticator)
	if err != nil {
		return nil, fmt.Errorf("%.100q: %w", l.client, err)
	}
	if l.key = ticket.Key; auth.SubKey.KeyType != 0 {
		l.key = auth.SubKey
	}
	if err := checkType("the client's subkey", l.key.KeyType); err != nil {
		return nil, err
	}
	sequence := int64(uint32(auth.SeqNumber)) // some clients send it with a sign
	if l.offer, err = byServer.wrap(l.key, sequence, noLayer); err != nil || request.APOptions.At(flags.APOptionMutualRequired) == 0 {
		return nil, err
	}
	return mutualReply(ticket.Key, messages.EncAPRepPart{CTime: auth.CTime, Cusec: auth.Cusec, SequenceNumber: sequence})
}

func mutualReply(sessionKey types.EncryptionKey, part messages.EncAPRepPart) ([]byte, error) {
	reply, err := messages.NewAPRep(sessionKey, part)
	if err != nil {
		return nil, errMalformed
	}
	message, err := reply.Marshal()
	if err != nil {
		return nil, errMalformed
	}
	return frame(apReply, message)
}

// openTicket decrypts a ticket. The service's name in it is not protected, so it only
// chooses the error. What counts is that no other principal's key is tried.
func (s *Server) openTicket(t *messages.Ticket) (*messages.EncTicketPart, error) {
	keys := s.Keytab.keys()
	plain, ok := keys.decrypt(t.EncPart, keyusage.KDC_REP_TICKET)
	if !ok {
		s.doubt.Store(&doubt{s.Now(), keys})
		return nil, s.whyNot(keys, t)
	}
	var ticket messages.EncTicketPart
	if ticket.Unmarshal(plain) != nil {
		return nil, errMalformed
	}
	s.settleDoubt(&ticket)
	return &ticket, checkType("the ticket's session key", ticket.Key.KeyType)
}

// whyNot says why no key decrypts a ticket.
func (s *Server) whyNot(keys keys, t *messages.Ticket) error {
	if err := checkType("the ticket", t.EncPart.EType); err != nil {
		return err
	}
	own, cause := s.Keytab.Principal, keys.whyNot(t.EncPart)
	if service := (Principal{t.SName.NameString, t.Realm}); !service.equalFold(own) {
		return fmt.Errorf("the ticket is for %.100q, but this listener is %s. Clients must connect by that host name, "+
			"with that sasl.kerberos.service.name. If both names belong to one account: %s", service, own, cause)
	}
	return fmt.Errorf("%s in %s: %s", own, s.Keytab.File, cause)
}

// verify returns the authenticator if it is of the ticket's owner, recent and new.
func (s *Server) verify(client Principal, ticket *messages.EncTicketPart, encrypted types.EncryptedData) (*types.Authenticator, error) {
	var auth types.Authenticator
	plain, ok := decrypt(encrypted, ticket.Key, keyusage.AP_REQ_AUTHENTICATOR)
	if !ok || auth.Unmarshal(plain) != nil || auth.Cksum.CksumType != chksumtype.GSSAPI {
		return nil, errors.New("the authenticator is damaged, or not made for this ticket")
	}
	if claimed := (Principal{auth.CName.NameString, auth.CRealm}); !claimed.equalFold(client) {
		return nil, fmt.Errorf("the authenticator names %.100q", claimed)
	}
	if err := s.checkTransited(ticket); err != nil {
		return nil, err
	}
	now, skew := s.Now(), s.Config.clockSkew()
	made := auth.CTime.Add(time.Duration(auth.Cusec) * time.Microsecond)
	switch {
	case now.Sub(made).Abs() > skew:
		return nil, clockError("the client", made, now, skew)
	case now.Sub(ticket.EndTime) > skew:
		return nil, fmt.Errorf("the ticket expired at %s; the client needs a new one", ticket.EndTime.Format(time.RFC3339))
	case ticket.StartTime.Sub(now) > skew, ticket.Flags.At(flags.Invalid) != 0:
		return nil, Retriable{errors.New("the ticket is not valid yet; compare the clocks of this node and of the KDC")}
	case s.Replays.misses(made, now):
		return nil, Retriable{fmt.Errorf("the authenticator was made %v before this node started; it is a replay, or the client's clock is behind",
			s.Replays.Since.Sub(made).Round(time.Millisecond))}
	case !s.Replays.add(client, plain, made, now.Add(-skew)):
		return nil, Retriable{errors.New("the authenticator is a replay, or older than those that the node remembers")}
	}
	return &auth, nil
}

func clockError(whose string, theirs, now time.Time, skew time.Duration) error {
	return fmt.Errorf("the clock of %s differs by %v from this machine's, and clockskew allows %v; synchronize the clocks",
		whose, now.Sub(theirs).Abs().Round(time.Second), skew)
}
