// Package dashboard is the page on a node's HTTP port that shows the cluster to
// people, and the data beneath it.
//
//	GET /                        the page
//	GET /ui/...                  its views: the same page, which looks at the path
//	GET /ui/static/...           its parts
//	GET /api/dashboard/events    all that the page shows, as it changes: server-sent events
//	GET /api/dashboard/state     the same, once
//	GET /api/dashboard/figures   what this node measures of itself, for the other nodes
//	GET /api/dashboard/offsets   ?topic=NAME: where its partitions begin and end
//	GET /api/dashboard/groups    a page of the groups and queues, the most urgent first: see group_query.go
//	GET /api/dashboard/group     ?name=NAME: one of them, with members and partitions
//	GET /api/dashboard/records   ?topic=NAME&partition=N&count=N&isolation=read_uncommitted: a topic's last records
//	                             ?topic=NAME&count=N&dead_letters_of=GROUP: a group's last dead letters in it
//	GET /api/dashboard/history   this node's figures of the last 15 minutes, for the other nodes
//	GET /api/dashboard/hour      the same for the last hour, with fewer samples
//	GET /api/dashboard/rates     records and bytes a second of the topics that are in use
//	GET /api/dashboard/traffic   ?topic=NAME: its rates in the last hour, and who writes to it
//	GET /api/dashboard/node-traffic  this node's part of those two, for the other nodes
//	GET /api/dashboard/letters   ?topic=NAME&group=NAME: what a redrive of the group's letters in the topic would do
//	GET /api/dashboard/permissions   ?kind=topic&name=NAME: what the viewer may do with a topic, group or transaction
//	GET /api/dashboard/place     ?from=time&at=TEXT&zone=NAME: how a typed time, or with from=offset an offset, is understood
//	GET /api/dashboard/settings  ?topic=NAME: all its settings
//	GET /api/dashboard/subjects  ?topic=NAME: whether the registry has schemas for its keys and values
//	GET /api/dashboard/session   who the viewer is, and whether actions are offered
//	GET /api/dashboard/access    users and ACLs
//	GET /api/dashboard/topics    the state of the viewer's topics, without the cluster's; ?topic=NAME: its partitions
//	GET /api/dashboard/counts    how many records each topic holds
//	GET /api/dashboard/clients   the same as GET /clients
//	GET /api/dashboard/quotas    all quotas
//	GET /api/dashboard/transactions  open transactions; with ?all, every transactional id
//	POST /api/dashboard/login    with /api/dashboard/logout and GET /ui/forget-password: see login.go
//	POST /api/dashboard/search   records that match or their export, and the progress, as JSON lines
//	POST /api/dashboard/ACTION   see actions.go
//
// # What it costs
//
// The state is put together once for all who watch, at most each 250 ms, in a
// twentieth of the time if that makes one each 2.5 s possible, and not at all while nobody watches. It is made of
// items with a key each: a message holds those that have changed since the one
// before. Who does not take the messages in time gets the whole state with the
// next one. While somebody watches, each other node is asked for its figures once
// a second. What needs the Kafka protocol (offsets, groups, records) is asked
// for when a page wants it, bounded, and shared for a second by all that want the
// same.
//
// # What it claims
//
// Each message says when it was made, each node's figures say when they were
// measured, and why there are none since. Nothing that is old is shown as new. A table follows the source of its rows
// (static/table.js), and calls a list empty only if that source was read just now, and whole.
//
// # Non-obvious
//
//   - One function creates all elements from text, and the Content-Security-Policy requires trusted
//     types, so records cannot become markup.
//   - Tables are paged, so that the browser's search and screen readers work. The node pages the groups, because
//     their lag is costly.
//   - A search uses single Fetch requests, because a consumer would buffer a response from every
//     leader. It ends with its HTTP request.
//   - Each node keeps its own history for the charts. Constant polling would cost the square of the
//     number of nodes.
package dashboard
