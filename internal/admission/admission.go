// Package admission lets a listener get through a burst of new connections, as after a restart.
//
// A listener has a limited number of places for connections that have not logged in. When all are
// taken, further clients wait in the kernel's backlog, where they cost the node nothing. The
// listener finishes the logins that it has begun, and closes only connections whose clients keep
// it waiting.
//
// Handshakes decides which TLS handshake may compute. Grace decides when a client has kept the
// listener waiting for too long. ReadProxyHeader finds the client behind a load balancer.
package admission
