// Package enroll gets a node its certificate and keeps it current, and runs the cluster's
// built-in CA.
//
// # On disk
//
// In security/ of the data directory, readable only by its owner:
//
//	secured              exists once the node has run secured; it then never runs otherwise
//	node.pem             the certificate chain and its key
//	ca.pem               the trusted CAs
//	authority.json       pki.Authority, on the nodes that hold the CA's key
//	authority.next.json  the next one, until etcd has accepted it
//	restore.json         Restore, until the node has secured the cluster with it
//
// With an operator's own certificates, node.pem and ca.pem are checked copies for the embedded
// etcd, which reads its files at each handshake and could meet a half-written pair.
//
// # Trust
//
// The key "security" in etcd says which generation of the CA is current, and which nodes hold its
// key. A node that is behind asks a holder, over mutual TLS under the CAs that it trusts already.
// So no key is in etcd, and no CA is trusted because etcd names it.
//
// # Non-obvious
//
//   - Whether a node is secured is in its flags and the data directory, so etcd cannot switch it off.
//     Both can be lost, so the key security-enforced also stops nodes without a certificate. The key
//     security cannot do that: it exists from the first step of securing a running cluster, and never
//     without --bootstrap.
//   - etcd can check only names, so its certificates carry a marker name.
//   - The old CA signs a new one, so the first step of a rotation does not wait for clients.
//   - Automatically renewed certificates have no start, because a node without the CA's key needs a
//     valid one to request the next. They are never shortened, because the clock may be behind.
//   - A restore claims the key security-restored in an unused etcd, writes denials before grants, and
//     writes the key security last. The claim makes a repetition safe, and carries the deny files to
//     new nodes.
//   - After a restore the operator gets a new user, because a new password for admin would lock clients
//     out. Only --super-users makes it a superuser, so a backup never changes a node's settings.
//   - /cluster.json can require a login, because a joining node has its certificate before it asks.
//
// # What operators see
//
//   - A node without a certificate exits, unless the running nodes have security turned off. One with data from
//     before the cluster was secured exits once most nodes refuse plaintext, or all enforce ACLs. If it cannot reach
//     etcd, it keeps running, cut off from the secured nodes.
//   - Another node gets the CA's key when a holder is decommissioned, or has been down for ten minutes or a shorter
//     --replica-rebuild-delay.
//   - Nodes' certificates are valid from 1970, so a clock that was ahead locks no node out.
package enroll
