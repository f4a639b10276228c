package txn

import (
	"bytes"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// FuzzCompactionHold checks that whatever decodes is encoded in the same way again.
func FuzzCompactionHold(f *testing.F) {
	var seed kmsg.ListTransactionsRequest
	CompactionHold{Hold{"token", time.Second}, []PartitionID{{[16]byte{1}, 2}, {[16]byte{3}, 4}}}.Set(&seed)
	if h, ok := CompactionHoldOf(&seed); !ok || len(h.Partitions) != 2 {
		f.Fatalf("%+v, %v", h, ok)
	}
	f.Add(tag(&seed.UnknownTags, tagCompactionHold))
	f.Fuzz(func(t *testing.T, b []byte) {
		var req, again kmsg.ListTransactionsRequest
		req.UnknownTags.Set(tagCompactionHold, b)
		if h, ok := CompactionHoldOf(&req); ok {
			if h.Set(&again); !bytes.Equal(tag(&again.UnknownTags, tagCompactionHold), b) {
				t.Errorf("%+v is encoded differently", h)
			}
		}
		var resp kmsg.ListTransactionsResponse
		all, _ := LeadershipsOf(&kmsg.ListTransactionsResponse{UnknownTags: req.UnknownTags})
		if AddLeaderships(&resp, all); !bytes.Equal(tag(&resp.UnknownTags, tagCompactionHold), b[:len(b)-len(b)%leadershipLen]) {
			t.Errorf("%+v are encoded differently", all)
		}
	})
}
