// Package proxy shows a cluster to Kafka clients as one broker, and forwards
// each part of a request to the node that leads or coordinates it.
//
// # Who is there
//
// The gateway asks each node that it knows every 300 ms for the nodes that this one
// knows (member.go). A node is there while it answers: one that takes no new connection,
// or says nothing for 2 s, is lost until it answers again, and the connections
// of clients to it are cut, so that what they have under way there goes elsewhere.
// Who leads what is asked when somebody wants it, and again when it turns out to be
// wrong (leaders.go). No etcd is needed for any of it. Nodes of another cluster than the
// first that answered are ignored.
//
// # A request's way
//
// internal/kafka reads and checks requests and answers them in order, with the same
// bounds as on a node. A client's connection has a session (session.go) with
// connections of its own to nodes (link.go), per kind of request: its requests reach
// a node in the order in which it sent them, and a client that goes takes what is its
// own with it.
//
// routes.go chooses the way of each request, by the route that its API declares:
//
//	Produce                           produce.go, lanes.go      by leader, in lanes
//	Fetch                             fetch.go, fetch_answer.go, fetch_turns.go, pending_fetch.go
//	                                                            by leader, waiting at all
//	ShareFetch, ShareAcknowledge      share.go, share_node.go   by leader, in sessions
//	other requests about partitions   split.go                  by leader
//	one group or transactional id     coordinator.go            to the coordinator
//	many of them                      groups.go, share_groups.go, transactions.go
//	                                                            by coordinator, or to all
//	log directories, settings         logdirs.go, configs.go    to all, or to the one that is named
//	the rest                          anynode.go, rewrite.go    to the home node
//
// Record batches pass as they came, both ways, without being copied.
//
// # Neighbours
//
// Each link of a session begins with the client's id, software and address (identity.go), so nodes share their
// resources by the same owners as the gateway does (ADR 85). Answers take their memory from the server's pool
// (answers.go), and batches that wait give way with an error that clients retry (giveway.go). Nodes enforce
// quotas: a delay in an answer moves the deadlines of its link, and reaches the client.
//
// # Security
//
// The gateway logs its clients in, and nodes authorize: each of a session's links says whom it
// speaks for (identity.go). The gateway's own links only find nodes, leaders and coordinators.
//
// # Non-obvious
//
//   - The number of the gateway is 0, which is no node's, and the same for all
//     gateways: a balancer may move a client from one to another.
//   - Replicas and in-sync replicas in Metadata are the gateway alone, since clients
//     look replicas up among the brokers. Reassignments, log directories and
//     configurations name the nodes.
//   - A batch is sent twice only if it has a producer id, or if it certainly did not
//     reach the first node.
//   - A node's address may be another node's or another cluster's by now: each new
//     connection names the two that it expects (identity.go).
//   - A request of a group is never sent twice: an old OffsetCommit must not overtake
//     a new one.
//   - The answer to a Fetch has no session: nodes are asked without one too, since the
//     partitions of a client may change nodes at any time.
//   - The gateway holds no records of share groups, whose locks could expire here. It fetches from one
//     node at a time without waiting, and parks a request for no records at each empty node to learn of
//     changes.
package proxy
