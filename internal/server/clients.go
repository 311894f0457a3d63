package server

import (
	"errors"
	"net/netip"

	"ottla/internal/api"
)

// Client is what the connections of one program have in common.
type Client struct {
	Listener, Principal, ID string
	// Software and Version are "unknown" unless the client has sent them (KIP-511).
	Software, Version string
	Addr              netip.Addr
}

// introductions is the number of a connection's first requests after which Clients
// learns who it is. A login takes fewer.
const introductions = 8

// introduce publishes who the client is. Only the connection's goroutine may read
// the fields that it comes from.
func (c *conn) introduce() {
	c.introduced++
	who := Client{c.listener.config.Name, c.principal, c.header.ClientID, c.session.ClientSoftwareName, c.session.ClientSoftwareVersion, c.peer.Addr()}
	if known := c.who.Load(); known == nil || *known != who {
		c.who.Store(new(who))
	}
}

// Clients counts the open connections that have sent a request.
func (s *Server) Clients() map[Client]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	clients := map[Client]int{}
	for c := range s.conns {
		if who := c.who.Load(); who != nil {
			clients[*who]++
		}
	}
	return clients
}

var errSentAway = errors.New("the broker sends its clients to other brokers")

// CloseClients closes the connections of all listeners but the controller's. New ones are accepted.
func (s *Server) CloseClients() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if c.listener.kind != api.OnController {
			c.kill(errSentAway)
		}
	}
}
