// Package kafka speaks the Kafka protocol to clients, and asks a [backend.Node] for all that it responds.
//
// Each API has a file that is named after its key. The file opens with the API's [declaration]: its versions, ACL
// rule, audit record, route through a gateway and so on. CONTRIBUTING.md shows how to add one. The private tagged
// fields of all APIs are in package client/tagged.
//
// # The wire
//
// A connection carries frames both ways. A frame is a big-endian int32 length
// and so many bytes.
//
//	request  = key int16, version int16, correlation int32, client id nullable string,
//	           tags when the version is flexible, body
//	response = correlation int32, tags when the version is flexible, body
//
// The response header of ApiVersions has no tags in any version: a client
// reads it before it knows what the broker speaks. Bodies are what
// github.com/twmb/franz-go/pkg/kmsg says, except that Fetch responses are
// written by hand so that record batches go from the log to the socket
// without a copy, and Produce responses because that is the hot path.
//
// # A request's way
//
//  1. One reader per connection (reader.go) looks at the beginning of a frame
//     (frame.go) and learns whose it is (owner.go). It waits for the client's
//     quota (throttle_wait.go), and until the connection's pending requests are
//     within their bounds, in count and in bytes. Then it reads the frame, whose
//     memory grows as its bytes arrive (lease.go). Unread bytes in the socket
//     are the back-pressure.
//     On a secured listener the client must have logged in (login.go).
//  2. The body's shape is checked against a schema (shape.go) before kmsg
//     decodes it: kmsg believes array counts and tag counts, and a frame of
//     20 bytes can cost it gigabytes or minutes.
//  3. Requests are started in the order of arrival, each by its handler
//     (handler.go). Produce and Fetch do not wait in the
//     reader: Produce hands its batches over and is answered when they are
//     committed, Fetch parks in the writer, or in a goroutine of its own if other
//     requests are pending, and requests of consumer
//     groups are queued for their coordinator (groups.go), which may keep a
//     JoinGroup for minutes. Other handlers run in
//     the reader, so that a client which creates a topic and writes to it
//     without waiting sees both in this order.
//     A handler authorizes each resource by its API's rule (rules.go) before it does anything
//     with it.
//  4. One writer per connection sends responses in the order of requests,
//     and gathers those that are ready into one write (queue.go, conn.go).
//
// Kafka mutes a connection while a request is being processed. Here later
// requests of the same connection start while earlier ones wait; their
// responses still leave in order, so a parked Fetch delays what follows it by
// its max_wait at most, as it does in Kafka.
//
// # Who owns the bytes
//
// A Produce frame belongs to the garbage collector: its batches, but for those that
// are a small share of it, are aliased by whoever [Partition.Append] gave them to. So
// does that of a request of a group, which its coordinator holds until it is answered.
// Every other frame is pooled and reused once kmsg has decoded it (strings are copied, so handlers may keep
// them; byte slices they must copy). Response buffers are pooled and go back
// after the write. [Data] of a Fetch is released after the write, or when
// the connection has ended.
//
// # Locks
//
// queue.mu, produceOp.mu, gather.mu and Server.mu are leaves: no backend call, no write
// and no other lock is taken under them.
//
// # Without room
//
// Owners share connections (places.go), the memory of requests (lease.go) and of responses (grant.go), and the two
// turns for listings (listings.go) by the rules of package fair.
//
// # Non-obvious
//
//   - Clients look at the advertised ranges to guess what a broker can do:
//     librdkafka compresses with gzip, snappy and lz4 only when Produce 0 and
//     FindCoordinator 0 are advertised. Produce 0-2 and Fetch 2-3 are
//     therefore advertised and refused, partition by partition, with
//     UNSUPPORTED_VERSION: they carry message formats before magic 2.
//   - acks=1 waits for the commit like acks=all. With acks=0 nothing is
//     answered; an error closes the connection, so that the client learns of
//     it and refreshes its metadata.
//   - A leader that is not live is never named in Metadata, and a node never
//     hints at itself as the new leader: clients would come back at once, and
//     again.
//   - What Fetch finds quiet is watched, once: a ring ends the watch. A session of
//     a client that has gone thus costs its partitions nothing after one ring.
//   - A session's partitions belong to whoever holds its token; only Ring comes
//     from elsewhere, under the partition's lock.
//
// # Internal limits
//
// docs/reference/limits.md has those that users can meet.
//
//   - Clients with their own quota state: 100,000; further client ids share one.
//   - Unanswered requests of a connection: 512, and 64 MiB.
//   - A response of more than 1 MiB about groups or transactions closes its connection while unread responses take
//     twice their budget (--kafka-max-response-memory).
//   - Fetch sessions: 1,000, and 64 MiB; further clients fetch without one. A new session ends those that were unused
//     for 15 minutes.
//   - Partitions in a page of DescribeTopicPartitions: 2,000.
package kafka
