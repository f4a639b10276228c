package txn

import (
	"encoding/binary"
	"time"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A backup holds commits back while it reads where partitions end. It asks for that in a tagged
// field of ListTransactions, which reaches every coordinator, and which Kafka ignores.
const (
	maxToken = 64
	leaseLen = 4
	quietLen = 4 + 8 + 8
)

// Hold asks coordinators to decide no commit for a lease. A lease of 0 releases the token's hold.
type Hold struct {
	Token string
	Lease time.Duration
}

// Set puts the hold into a request: the lease in milliseconds as a u32, and the token.
func (h Hold) Set(req *kmsg.ListTransactionsRequest) {
	encoded := appendLease(nil, h.Lease)
	encoded = append(encoded, h.Token...)
	tagged.CommitHold.Set(req, encoded)
}

// HoldOf returns the hold that a request asks for.
func HoldOf(req *kmsg.ListTransactionsRequest) (Hold, bool) {
	encoded, _ := tagged.CommitHold.Get(req)
	if len(encoded) < leaseLen || len(encoded) > leaseLen+maxToken {
		return Hold{}, false
	}
	return Hold{Token: string(encoded[leaseLen:]), Lease: leaseOf(encoded)}, true
}

func appendLease(b []byte, lease time.Duration) []byte {
	return binary.BigEndian.AppendUint32(b, uint32(lease.Milliseconds()))
}

func leaseOf(b []byte) time.Duration {
	return time.Duration(binary.BigEndian.Uint32(b)) * time.Millisecond
}

// Quiet names a moment at which a coordinator had no commit under way. If a hold and its release
// have the same, none of its transactions became visible in between.
type Quiet struct {
	Partition int32 // of __transaction_state
	Term      uint64
	Commits   int64
}

// AddQuiets adds coordinators' responses to a hold to those that a response has.
func AddQuiets(resp *kmsg.ListTransactionsResponse, quiets []Quiet) {
	encoded, _ := tagged.Quiets.Get(resp)
	encoded, _ = binary.Append(encoded, binary.BigEndian, quiets) // their size is fixed
	tagged.Quiets.Set(resp, encoded)
}

// QuietsOf returns the responses to a hold. ok is false if the server does not know holds.
func QuietsOf(resp *kmsg.ListTransactionsResponse) (quiets []Quiet, ok bool) {
	encoded, ok := tagged.Quiets.Get(resp)
	return decodeAll[Quiet](encoded, quietLen), ok
}

// decodeAll decodes big-endian values of a fixed size. It ignores an incomplete one at the end.
func decodeAll[V any](encoded []byte, size int) []V {
	if len(encoded) < size {
		return nil
	}
	values := make([]V, len(encoded)/size)
	_, _ = binary.Decode(encoded, binary.BigEndian, values) // the bytes suffice
	return values
}
