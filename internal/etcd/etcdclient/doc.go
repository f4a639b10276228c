// Package etcdclient connects to etcd, with TLS, authentication and DNS discovery, and keeps requests away
// from members that do not work.
//
// A gRPC balancer (balancer.go) connects to each IP address of each endpoint (resolve.go). If there are
// several, it sends all of them a linearizable read at an interval (probe.go). Only a member that has a
// leader and has applied what is committed can answer that. One that falls behind the others is set aside:
// it gets no requests, and its reads, renewals and watches are moved (calls.go).
//
// A member falls behind if it takes a second longer than twice the fastest, and is used again after three good probes.
//
// # What a node asks of etcd
//
// An idle node logs in only when its token has expired. It keeps one lease, three watches and one stream for
// renewals, and makes about one request a second, plus a probe of each member every 2 s (counted in the metrics of
// etcd 3.7 over a minute). Nodes halve their transactions when etcd refuses one, but a merge of shards needs up to
// 40 conditions. An etcd leader that was frozen for longer than the session's TTL can revoke leases when it
// continues. Those nodes register again at once.
//
// # Non-obvious
//
//   - Members are only compared with each other. If none passes, all are used.
//   - A write is never moved, because it may still take effect. So a new client holds its writes back
//     until a member has passed, or the first round of probes has ended. So does one that was unused for a minute.
//   - etcd checks the user after it has caught up, so a probe that is denied has passed.
//   - Client.Endpoints and the connection's state ignore all this. The connection is ready while any member is connected.
//   - SetEndpoints cannot replace the balancer: open watches stay on a removed member, and a name with
//     several addresses is one endpoint. Closing the connection would leave writes with an unknown
//     result.
package etcdclient
