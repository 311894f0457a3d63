package api

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
)

// saslAuthenticate answers SaslAuthenticate, versions 0–2, outside of a login. It is
// an error, except for ActAs and ChargeTo.
func (h *Handler) saslAuthenticate(_ context.Context, r *Request, req *kmsg.SASLAuthenticateRequest) (kmsg.Response, error) {
	if principal, ok := strings.CutPrefix(string(req.SASLAuthBytes), chargeTo); ok && h.mayChargeTo(r, principal) {
		r.Session.charged = principal
		return kmsg.NewPtrSASLAuthenticateResponse(), nil
	}
	wish, ok := strings.CutPrefix(string(req.SASLAuthBytes), actAs)
	if !ok || h.Authorizer == nil || !h.betweenBrokers(r) || r.Session.ActingAs != "" {
		return refusal(r.Meter, req, protocol.Errorf(protocol.IllegalSaslState, "SaslAuthenticate request received after successful authentication")), nil
	}
	host, principal, _ := strings.Cut(wish, " ")
	if !h.mayActAs(r, principal) {
		return refusal(r.Meter, req, protocol.ClusterAuthorizationFailed), nil
	}
	addr, _ := netip.ParseAddr(host) // the zero address matches only ACLs for all hosts
	r.Session.ActingAs, r.Session.Peer = principal, netip.AddrPortFrom(addr, 0)
	return kmsg.NewPtrSASLAuthenticateResponse(), nil
}

func (h *Handler) betweenBrokers(r *Request) bool {
	return !r.Session.Controller && r.Listener == h.Static.InterBrokerListener
}

func (h *Handler) mayChargeTo(r *Request, principal string) bool {
	name, user := strings.CutPrefix(principal, "User:")
	valid := principal == acl.Internal || user && name != "" && len(name) <= maxChargedUser
	return valid && h.betweenBrokers(r) && h.Authorizer == nil
}

// mayActAs allows only super users, so nobody gains a right. The audit log gets it
// as CreateTokens on the user, which is Kafka's right to become somebody else.
func (h *Handler) mayActAs(r *Request, principal string) bool {
	if r.ByToken || !h.Authorizer.IsSuperUser(r.Principal) {
		return false
	}
	name, user := strings.CutPrefix(principal, "User:")
	return principal == acl.Internal || user && name != "" && h.allows(r, acl.CreateTokens, acl.User, principal)
}

const (
	actAs, chargeTo = "ottla-act-as ", "ottla-charge-to "
	maxChargedUser  = 4096 // bytes
)

// ChargeTo is ActAs for a broker without an authorizer, where any client may change quotas. It
// concerns only those: the controller may have an authorizer, and trusts a forwarded principal.
// A broker that refuses it charges the node.
func ChargeTo(ctx context.Context, conn kmsg.Requestor, principal string) error {
	_, err := (&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(chargeTo + principal)}).RequestWith(ctx, conn)
	return err
}

// ActAs gives a connection to an inter-broker listener the rights of a principal at
// an address, for the rest of its life. A node does this for the users of its HTTP
// listener. The node must be in super.users. The principal is a user or acl.Internal.
func ActAs(ctx context.Context, conn kmsg.Requestor, principal string, peer netip.Addr) error {
	req := &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: append(peer.AppendTo([]byte(actAs)), " "+principal...)}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return err
	}
	switch code := protocol.Code(resp.ErrorCode); {
	case code == protocol.None:
		return nil
	case code != protocol.IllegalSaslState:
		return fmt.Errorf("acting as %s: %w", principal, code)
	case principal == acl.Internal:
		return nil // the node's own clients go on with the node's rights
	default:
		return fmt.Errorf("a broker that runs Apache Kafka cannot be asked in the name of %s; run 'ottla console' with that user's login instead: %w", principal, code)
	}
}
