package txn

import (
	"bytes"
	"encoding/hex"
	"strings"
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

func TestHoldsAtTheirLimits(t *testing.T) {
	for size, valid := range map[int]bool{0: true, maxToken: true, maxToken + 1: false} {
		var req, cut kmsg.ListTransactionsRequest
		want := Hold{strings.Repeat("t", size), time.Second}
		want.Set(&req)
		CompactionHold{Hold: want}.Set(&req)
		commits, ok := HoldOf(&req)
		if compaction, also := CompactionHoldOf(&req); ok != valid || also != valid || valid && (commits != want || compaction.Hold != want) {
			t.Errorf("%+v became %+v and %+v", want, commits, compaction)
		}
		cut.UnknownTags.Set(tagCompactionHold, tag(&req.UnknownTags, tagCompactionHold)[:4+size])
		_, ok = HoldOf(&cut)
		if _, also := CompactionHoldOf(&cut); ok || also {
			t.Error("a missing or truncated hold was read")
		}
	}
	var resp kmsg.ListTransactionsResponse
	resp.UnknownTags.Set(tagCompactionHold+1, nil)
	for added := range 2 {
		quiets, ok := QuietsOf(&resp)
		if leaders, also := LeadershipsOf(&resp); ok != (added > 0) || also != ok || len(quiets) != added || len(leaders) != added {
			t.Errorf("got %v, %t and %v, %t", quiets, ok, leaders, also)
		}
		AddQuiets(&resp, make([]Quiet, 1))
		AddLeaderships(&resp, make([]Leadership, 1))
	}
}

// The numbers of the tagged fields, as earlier releases send them.
const tagHold, tagCompactionHold = 10000, 10001

func TestGoldenBytesOfHolds(t *testing.T) {
	var req kmsg.ListTransactionsRequest
	var resp kmsg.ListTransactionsResponse
	hold := Hold{Token: "tk", Lease: time.Second}
	id := PartitionID{TopicID: [16]byte{0: 1, 15: 2}, Index: 3}
	hold.Set(&req)
	CompactionHold{Hold: hold, Partitions: []PartitionID{id}}.Set(&req)
	AddQuiets(&resp, []Quiet{{Partition: 1, Term: 2, Commits: 3}})
	AddLeaderships(&resp, []Leadership{{PartitionID: id, Epoch: 4, Compactions: 5}})
	f := func(tags *kmsg.Tags, number uint32, want string) {
		t.Helper()
		if got := hex.EncodeToString(tag(tags, number)); got != strings.ReplaceAll(want, " ", "") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	const encodedID = "01000000000000000000000000000002 00000003"
	f(&req.UnknownTags, tagHold, "000003e8 746b")
	f(&req.UnknownTags, tagCompactionHold, "000003e8 02 746b "+encodedID)
	f(&resp.UnknownTags, tagHold, "00000001 0000000000000002 0000000000000003")
	f(&resp.UnknownTags, tagCompactionHold, encodedID+" 00000004 0000000000000005")
}
