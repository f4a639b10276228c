// Package owner counts the connections and requests of an HTTP port for their owners, and makes them
// holders of the pools of package fair.
//
// # Whose a request is
//
// After a login it is the user's. Otherwise it belongs to its address and its client id, which is the first
// product in its User-Agent. Gateways and nodes pass both on in [Header]. That header decides only how a node is
// shared and what it lists: ACLs, quotas and the audit log never see it.
//
// A connection belongs to the owner of its latest request, and before that to its address. An HTTP/2
// connection from a gateway or node stays with its address, and each of its requests counts as a connection.
//
// # Giving way
//
// A request gives way by the end of its context, whose cause [Interruption] returns. A request that may change
// something first gets settleTime from its start, so that a busy client is not left with unknown outcomes.
// Only [Request.Interruptible] ones give way, so an operator's disconnect does not end itself.
//
// A connection gives way by ending its requests, and closes once their responses are out.
//
// # A full port
//
// A new connection replaces a stalled one. If there is none it is a newcomer, until its request shows
// whose it is. It then takes the place of a larger owner's connection, or of an idle one of its own. If it gets none,
// it is served as a newcomer: it may carry no stream, and gives way to anybody as soon as it waits.
//
// # Locks
//
// conn.binding, then a pool's, then conn.mu, then Request.mu. Request.control comes before Request.mu too.
package owner
