package txn

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A backup holds commits back while it reads where partitions end. It asks for that in a tagged
// field of ListTransactions, which reaches every coordinator, and which Kafka ignores.
const (
	tagHold = 10000 // of the request: u32 lease in ms, token; of the response: Quiets

	maxToken = 64
	quietLen = 4 + 8 + 8
)

// Hold asks coordinators to decide no commit for a lease. A lease of 0 releases the token's hold.
type Hold struct {
	Token string
	Lease time.Duration
}

// Set puts the hold into a request.
func (h Hold) Set(req *kmsg.ListTransactionsRequest) {
	req.UnknownTags.Set(tagHold, append(binary.BigEndian.AppendUint32(nil, uint32(h.Lease.Milliseconds())), h.Token...))
}

// HoldOf returns the hold that a request asks for.
func HoldOf(req *kmsg.ListTransactionsRequest) (h Hold, ok bool) {
	b := tag(&req.UnknownTags, tagHold)
	if len(b) < 4 || len(b) > 4+maxToken {
		return h, false
	}
	return Hold{string(b[4:]), time.Duration(binary.BigEndian.Uint32(b)) * time.Millisecond}, true
}

// Quiet names a moment at which a coordinator had no commit under way. If a hold and its release
// have the same, none of its transactions became visible in between.
type Quiet struct {
	Partition int32 // of __transaction_state
	Term      uint64
	Commits   int64
}

// AddQuiets puts coordinators' answers to a hold into a response.
func AddQuiets(resp *kmsg.ListTransactionsResponse, quiets []Quiet) {
	be, b := binary.BigEndian, tag(&resp.UnknownTags, tagHold)
	for _, q := range quiets {
		b = be.AppendUint64(be.AppendUint64(be.AppendUint32(b, uint32(q.Partition)), q.Term), uint64(q.Commits))
	}
	resp.UnknownTags.Set(tagHold, b)
}

// QuietsOf returns the answers to a hold. ok is false if the server does not know holds.
func QuietsOf(resp *kmsg.ListTransactionsResponse) (quiets []Quiet, ok bool) {
	be := binary.BigEndian
	resp.UnknownTags.Each(func(n uint32, _ []byte) { ok = ok || n == tagHold })
	for b := tag(&resp.UnknownTags, tagHold); len(b) >= quietLen; b = b[quietLen:] {
		quiets = append(quiets, Quiet{int32(be.Uint32(b)), be.Uint64(b[4:]), int64(be.Uint64(b[12:]))})
	}
	return quiets, ok
}
