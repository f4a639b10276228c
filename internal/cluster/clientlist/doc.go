// Package clientlist shows operators the clients and pools of package fair, and closes connections for them.
//
// A [Process] describes the table of one node or gateway. A [Cluster] asks all nodes over the peer port, and
// adds up their rows. A standalone gateway forwards the request to a node, and then adds its own part to the
// response ([Process.Amend]). So a node authorizes and audits every request.
//
// # Non-obvious
//
//   - A gateway's rows stay apart from the nodes' rows, because both count the same requests.
//   - Each process samples its counters every 10 s, and rates count from the oldest sample that it keeps. The
//     window is at least as long as a quota's longest delay, so a throttled client always shows as such.
//   - A node filters and groups before it cuts its list, so a client that is cut off can still be found.
package clientlist
