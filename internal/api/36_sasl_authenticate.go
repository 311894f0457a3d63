package api

import (
	"context"
	"encoding/hex"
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
	user, ok := parseActAs(string(req.SASLAuthBytes))
	if !ok || h.Authorizer == nil || !h.betweenBrokers(r) || r.Session.ActingAs != "" {
		return refusal(r.Meter, req, protocol.Errorf(protocol.IllegalSaslState, "SaslAuthenticate request received after successful authentication")), nil
	}
	if !h.mayActAs(r, user.Principal) {
		return refusal(r.Meter, req, protocol.ClusterAuthorizationFailed), nil
	}
	r.Session.ActingAs, r.Session.Groups, r.Session.Peer = user.Principal, user.Groups, netip.AddrPortFrom(user.Host, 0)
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
	// inGroups comes before actAs. So a release that knows no groups refuses the whole message.
	inGroups = "ottla-in-groups "
)

func formatActAs(user acl.Caller) (message []byte) {
	if user.Groups != "" {
		message = fmt.Appendf(nil, "%s%x ", inGroups, user.Groups)
	}
	message = user.Host.AppendTo(append(message, actAs...))
	return append(message, " "+user.Principal...)
}

func parseActAs(message string) (user acl.Caller, ok bool) {
	if rest, found := strings.CutPrefix(message, inGroups); found {
		encoded, rest, _ := strings.Cut(rest, " ")
		groups, err := hex.DecodeString(encoded)
		if err != nil {
			return user, false
		}
		user.Groups, message = acl.Groups(groups), rest
	}
	message, ok = strings.CutPrefix(message, actAs)
	host, principal, _ := strings.Cut(message, " ")
	user.Principal = principal
	user.Host, _ = netip.ParseAddr(host) // the zero address matches only ACLs for all hosts
	return user, ok
}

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
func ActAs(ctx context.Context, conn kmsg.Requestor, user acl.Caller) error {
	principal := user.Principal
	req := &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: formatActAs(user)}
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
		return fmt.Errorf("a broker that runs Apache Kafka cannot be asked in the name of %s. Run 'ottla console' with that user's login instead: %w", principal, code)
	}
}
