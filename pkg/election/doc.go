// Package election lets the instances of a service share one etcd lease each,
// register themselves under it, and elect one of them, the winner, whose
// commands can be fenced end to end.
//
// # Session
//
// A [Session] is a lease that this process keeps alive itself: every third of
// its TTL it asks the Healthy function and, if that agrees, renews. So an
// instance which is alive but useless loses its keys like a dead one. The
// session's deadline counts from before the renewal was sent, on the local
// monotonic clock, and is therefore never later than etcd's own. When it
// passes without a renewal the session is over, whatever etcd may answer
// afterwards. The lease's keys may outlive the session for a moment; the
// session never outlives them, except while the process itself is stopped.
// Renewals share a stream, so they cause no logins.
//
// # Register
//
// [Session.Register] writes a key under the lease and refuses one that exists
// under another lease, with a [HeldError] that says what is in it: that is how
// a second instance with the same name learns the address of the first.
//
// # Campaign
//
// [Campaign] uses etcd's concurrency.Election, so that the keys are those
// which etcdctl elect understands: <name>/<lease in hex>, and the lowest
// create revision is the winner. Three things that have happened to its users
// are guarded against:
//
//   - Election.Campaign reports success without a key when the lease expired
//     while it waited. The campaign is raced against the end of the session,
//     and the own key and its create revision are read back before the victory
//     is believed.
//   - A winner whose key was deleted by hand goes on leading beside the next
//     one. The own key is watched; without it there is no leadership.
//   - Election.Resign forgets that it led even when it failed, and the key
//     stays. Here a resignation is repeated until the key or the lease is gone.
//
// # Fencing
//
// A [Leadership] ends (its context is cancelled) with the session, with its
// key, or by resignation, and [Leadership.Valid] compares the deadline with
// the clock. Neither can stop a process which is paused between the check and
// the act. What makes it safe is the [Token]: every command of the winner is
// an etcd transaction which also compares the create revision of the
// winner's key (Token.Compare), and etcd refuses it once the key is gone. The
// local clock makes a loser stop early; etcd makes it stop for certain.
//
// # Client settings
//
// etcd's client uses its endpoints in turn, including a member that has no
// leader, lags or hangs. For a session to survive such a member:
//
//   - List each member as an endpoint. A name with several addresses, or a
//     load balancer, gives the client only one connection.
//   - Set DialKeepAliveTime and DialKeepAliveTimeout to at most TTL/3, so that
//     the connection to a member that hangs is closed. grpc-go raises the
//     former to 10 s.
//   - Keep the TTL at 10 s or more, which leaves time for etcd's own election.
//
// A renewal without a response is then repeated at the next member after TTL/12,
// and this package's watches leave a member that hangs or has no leader. Your own
// requests still reach that member: give them a timeout and repeat them, and
// watch with [OwnStream]. A watch stays with a member that only lags, so a
// candidate there wins late.
//
// DialEtcd in pkg/node returns a client without these limits, except that of
// the load balancer. It probes the members, and uses those that work.
//
// # Goroutines
//
// A Session owns every goroutine which was started on its behalf, campaigns
// and leaderships included; [Session.Close] waits for them. [Run] owns its
// sessions.
package election
