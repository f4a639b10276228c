package kafka

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/share"
)

func TestShareHeldRecordsLimitTheWait(t *testing.T) {
	f := func(age time.Duration, want int32, acks ...share.Ack) {
		t.Helper()
		var h heldRecords
		h.add(&ShareCall{results: map[SharePartition]*ShareResult{{}: {Ranges: []share.Range{{First: 5, End: 7}}}}})
		c := &ShareCall{Request: shareFetchReq("m", 1, [16]byte{}), Acks: map[SharePartition][]share.Ack{{}: acks}, arrived: h.since.Add(age)}
		c.Request.MaxWaitMillis = 5000
		if h.limitWait(c); c.Request.MaxWaitMillis != want {
			t.Errorf("waits %d ms, want %d", c.Request.MaxWaitMillis, want)
		}
	}
	f(0, 5)
	f(time.Second, 1000)
	f(10*time.Second, 5000)
	f(0, 5, share.Ack{First: 5, Last: 5, Types: []int8{share.Accept}})
	f(0, 5, share.Ack{First: 5, Last: 6, Types: []int8{share.Renew}})
	f(0, 5000, share.Ack{First: 5, Last: 6, Types: []int8{share.Accept}})
}

func TestShareFetchAheadReturns(t *testing.T) {
	shares := new(endlessShares)
	r := newRig(t, shares.serve)
	r.back.mustCreate("t", 1)
	c := r.dial()
	c.shareFetch(shareFetchReq("m", 0, topicID(r, "t"), 0))
	shares.empty.Store(true)
	ahead := shareFetchReq("m", 1, topicID(r, "t"))
	ahead.MaxWaitMillis = 300_000
	wantCode(t, "the fetch ahead", c.shareFetch(ahead).ErrorCode, nil)
}
