package kerberos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
	"github.com/twmb/franz-go/pkg/sasl"
)

// ClientOptions say who a Client is, and whom it calls.
type ClientOptions struct {
	Config *Config
	// Keytab has the client's keys. If it is nil, the file TicketCache has what kinit got,
	// and Principal, unless it is zero, says for whom.
	Keytab      *Keytab
	TicketCache string
	Principal   Principal
	// Service is the first component of the servers' principals.
	Service string
	// RenewFactor is the part of a ticket's lifetime after which a login asks for a new one.
	RenewFactor float64
	// RenewPause is the least time between two attempts to replace a ticket that is still valid.
	RenewPause time.Duration
}

// Client is the sasl.Mechanism. Any goroutine may use it.
//
// It keeps one ticket for each host, and has no goroutine. A login replaces a ticket that is old,
// or that the server did not accept the last time. While no KDC answers, the old one is used.
type Client struct {
	options ClientOptions
	env     Env

	asking chan struct{} // full while a login uses kdc
	kdc    kdcClient

	mu    sync.Mutex
	hosts map[string]*host
}

// host is what a Client knows of one server.
type host struct {
	ticket     *ticket // nil before the first
	renew      time.Time
	unanswered bool // the server has not accepted the last login yet
	asked      time.Time
	failure    error // of the last attempt
}

// ticket is a ticket with what its owner knows about it.
type ticket struct {
	messages.Ticket
	client Principal
	key    types.EncryptionKey
	end    time.Time
}

const (
	maxHosts = 10_000
	// failurePause is how long logins without a ticket get the last error again.
	failurePause = time.Second
)

// NewClient does not ask a KDC yet, so a node can start while that is away.
func NewClient(env Env, o ClientOptions) (*Client, error) {
	c := &Client{options: o, env: env, asking: make(chan struct{}, 1), kdc: kdcClient{ClientOptions: o, env: env}, hosts: map[string]*host{}}
	if o.Keytab == nil {
		_, err := c.kdc.cachedTicket()
		return c, err
	}
	if realm := o.Keytab.Principal.Realm; len(o.Config.kdcs(realm)) == 0 && !o.Config.looksUpKDCs() {
		return nil, noKDC(realm)
	}
	return c, nil
}

// Name implements sasl.Mechanism.
func (*Client) Name() string { return Mechanism }

// Authenticate implements sasl.Mechanism.
func (c *Client) Authenticate(ctx context.Context, addr string) (sasl.Session, []byte, error) {
	name, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, nil, err
	}
	name = hostName(name)
	h := c.host(name)
	t, err := c.ticket(ctx, name, h)
	if err != nil {
		return nil, nil, Error{fmt.Errorf("no Kerberos ticket for %s/%s: %w", c.options.Service, name, err)}
	}
	// RFC 4121, section 4.1.1: no channel binding, and the flag for integrity.
	checksum := types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: []byte{0: 16, 20: 32, 23: 0}}
	auth := t.authenticator(c.env.Now(), checksum)
	// With a new key the server's token proves that it is no replay.
	if err := auth.GenerateSeqNumberAndSubKey(t.key.KeyType, len(t.key.KeyValue)); err != nil {
		return nil, nil, err
	}
	message, err := t.request(auth)
	if err != nil {
		return nil, nil, err
	}
	token, err := frame(apRequest, message)
	c.setUnanswered(h, true)
	return &session{c, h, auth}, token, err
}

// Error says why a Client has no ticket, and what to do.
type Error struct{ error }

func hostName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

func (c *Client) host(name string) *host {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hosts[name] == nil {
		if len(c.hosts) >= maxHosts {
			clear(c.hosts)
		}
		c.hosts[name] = new(host)
	}
	return c.hosts[name]
}

func (c *Client) setUnanswered(h *host, unanswered bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h.unanswered = unanswered
}

func (c *Client) ticket(ctx context.Context, name string, h *host) (*ticket, error) {
	t, ask, err := c.known(h)
	if !ask {
		return t, err
	}
	select {
	case c.asking <- struct{}{}:
	default:
		if t != nil { // a valid ticket does not wait for the KDC
			return t, nil
		}
		select {
		case c.asking <- struct{}{}:
		case <-ctx.Done():
			return nil, fmt.Errorf("waiting for the KDC: %w", ctx.Err())
		}
	}
	defer func() { <-c.asking }()
	if t, ask, err = c.known(h); !ask {
		return t, err
	}
	next, err := c.kdc.serviceTicket(ctx, name)
	c.mu.Lock()
	defer c.mu.Unlock()
	h.asked, h.failure = c.env.Now(), err
	switch {
	case err == nil:
		h.ticket, h.renew = next, h.asked.Add(time.Duration(c.options.RenewFactor*float64(next.end.Sub(h.asked))))
		return next, nil
	case t != nil:
		return t, nil
	}
	return nil, err
}

// known returns a host's ticket if that is valid, and whether the KDC is to be asked.
func (c *Client) known(h *host) (t *ticket, ask bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.env.Now()
	since := now.Sub(h.asked).Abs() // the clock may have been set back
	if h.ticket != nil && now.Before(h.ticket.end) {
		return h.ticket, (h.unanswered || now.After(h.renew)) && since >= c.options.RenewPause, nil
	}
	return nil, h.failure == nil || since >= failurePause, h.failure
}

func (t *ticket) authenticator(now time.Time, checksum types.Checksum) types.Authenticator {
	return types.Authenticator{
		AVNO: 5, CRealm: t.client.Realm, CName: t.client.name(), Cksum: checksum, CTime: now.UTC(), Cusec: now.Nanosecond() / 1000,
	}
}

// request returns an AP-REQ.
func (t *ticket) request(auth types.Authenticator) ([]byte, error) {
	request, err := messages.NewAPReq(t.Ticket, t.key, auth)
	if err != nil {
		return nil, errMalformed
	}
	return request.Marshal()
}

// session is the client's side of one login.
type session struct {
	client *Client
	host   *host
	auth   types.Authenticator
}

// Challenge implements sasl.Session. The caller must still send the answer.
func (s *session) Challenge(offer []byte) (done bool, answer []byte, err error) {
	if !byServer.allowsNoLayer(s.auth.SubKey, offer) {
		return false, nil, errors.New("the server's Kerberos token has a wrong signature, or demands a security layer")
	}
	s.client.setUnanswered(s.host, false)
	answer, err = byClient.wrap(s.auth.SubKey, s.auth.SeqNumber, noLayer)
	return true, answer, err
}
