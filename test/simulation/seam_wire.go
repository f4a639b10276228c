//go:build simulation

package simulation

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"net"
	"strconv"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Both protocols are filtered at the end that has dialled, which sends the requests.
const peerSeam, clientSeam = "peer-message", "client-request"

var (
	dropped = effect{"dropped", errors.New("dropped")}
	refused = effect{"refused", errors.New("refused")}
)

const (
	unknownKind = 255 // of peer message; it has no handler
	helloHeader = 10  // bytes
)

// peerFaults names messages by their kind: see package raftnet and peercall/kinds.go.
func peerFaults() []fault {
	var kinds []string
	for kind := range unknownKind {
		kinds = append(kinds, strconv.Itoa(kind))
	}
	return combine(peerSeam, []string{"to", "from"}, kinds, dropped, refused)
}

// vitalMessages are those without which a node cannot lead or coordinate. A network loses them only with the
// rest of their connection, which is what nodes detect. So their loss alone is judged only after it ends (doc.go).
var vitalMessages = []operation{
	{peerSeam, "from", "1"}, {peerSeam, "from", "7"}, // appends and heartbeats
	{peerSeam, "from", "80"}, {peerSeam, "to", "80"}, // who leads
	{peerSeam, "from", "105"}, {peerSeam, "to", "105"}, {peerSeam, "from", "106"}, // transactions
	{peerSeam, "from", "113"}, {peerSeam, "to", "114"}, // share groups
	{peerSeam, "from", "119"}, // votes on evictions
}

func clientFaults() []fault {
	var keys []string
	for key := range int16(kmsg.MaxKey + 1) {
		keys = append(keys, kmsg.NameForKey(key))
	}
	return combine(clientSeam, []string{"request", "response"}, keys, dropped, refused)
}

// A filter passes the messages that are written to a connection, or drops them.
type filter struct {
	net.Conn
	// headerBytes is the length of the next header. judge may change that header, and returns the length of the rest.
	headerBytes int
	judge       func(header []byte) (rest int, keep bool)

	header []byte // so far
	rest   int    // of the current message
	keep   bool
}

func (f *filter) Write(p []byte) (int, error) {
	out := make([]byte, 0, len(p))
	for in := p; len(in) > 0; {
		if n := min(f.rest, len(in)); n > 0 {
			if f.keep {
				out = append(out, in[:n]...)
			}
			in, f.rest = in[n:], f.rest-n
			continue
		}
		n := min(f.headerBytes-len(f.header), len(in))
		if f.header, in = append(f.header, in[:n]...), in[n:]; len(f.header) == f.headerBytes {
			if f.rest, f.keep = f.judge(f.header); f.keep {
				out = append(out, f.header...)
			}
			f.header = f.header[:0]
		}
	}
	if _, err := f.Conn.Write(out); err != nil {
		return 0, err
	}
	return len(p), nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// peerSeam filters a connection to a peer. A refused message arrives as one that the receiver does not know.
func (m *member) peerSeam(conn net.Conn) net.Conn {
	const frameHeader, checksum = 40, 4
	peer := m.c.memberAt(conn.RemoteAddr())
	if peer == nil || conn.RemoteAddr().String() != peer.at.Addr(7070).String() {
		return conn
	}
	f := &filter{Conn: newPeerConn(conn, m, peer), headerBytes: helloHeader}
	f.judge = func(header []byte) (int, bool) {
		if len(header) == helloHeader {
			f.headerBytes = frameHeader
			return int(binary.BigEndian.Uint16(header[8:])) + checksum, true
		}
		kind, keep := strconv.Itoa(int(header[4])), true
		for _, hit := range []*activeFault{m.hit(operation{peerSeam, "from", kind}), peer.hit(operation{peerSeam, "to", kind})} {
			if hit != nil {
				header[4], keep = unknownKind, hit.outcome == refused
				binary.BigEndian.PutUint32(header[frameHeader-checksum:], crc32.Checksum(header[:frameHeader-checksum], castagnoli))
			}
		}
		return int(binary.BigEndian.Uint32(header)), keep
	}
	return f
}

// clientConn is a connection to a Kafka port. Responses come in order, so none follows a lost one.
type clientConn struct {
	filter
	lost atomic.Pointer[activeFault]
}

// clientSeam filters a client's connection. A refusal closes it, before the request or before its response.
func (c *cluster) clientSeam(conn net.Conn) net.Conn {
	m := c.memberAt(conn.RemoteAddr())
	if m == nil || conn.RemoteAddr().String() != m.at.Addr(9092).String() {
		return conn
	}
	const sizeBytes, keyBytes = 4, 2
	client := &clientConn{filter: filter{Conn: conn, headerBytes: sizeBytes + keyBytes}}
	mute := false
	client.judge = func(header []byte) (int, bool) {
		key := kmsg.NameForKey(int16(binary.BigEndian.Uint16(header[sizeBytes:])))
		if hit := m.hit(operation{clientSeam, "request", key}); hit != nil {
			if mute = true; hit.outcome == refused {
				conn.Close()
			}
		}
		if hit := m.hit(operation{clientSeam, "response", key}); hit != nil {
			client.lost.Store(hit)
		}
		return int(binary.BigEndian.Uint32(header)) - keyBytes, !mute
	}
	return client
}

func (c *clientConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		switch lost := c.lost.Load(); {
		case lost == nil:
			return n, err
		case err != nil:
			return 0, err
		case lost.outcome == refused:
			c.Close()
		}
	}
}
