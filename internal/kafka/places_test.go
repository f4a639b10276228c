package kafka

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/budget"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// age makes a connection that the server waits for look stalled, once there is one.
func (r *rig) age() {
	testwait.True(r.t, "a connection is awaited", func() bool {
		for _, c := range r.srv.open() {
			if c.awaited.Load() != 0 {
				c.awaited.Store(-int64(time.Hour))
				return true
			}
		}
		return false
	})
}

func TestStalledConnectionGivesWay(t *testing.T) {
	b := budget.New("connections", "--flag", connectionBytes*5/2, slog.New(slog.DiscardHandler), nil)
	r := newRig(t, func(o *Options) { o.Limits.Connections, o.Limits.LoginTimeout = b, time.Hour })
	served := func(c *rawClient) *rawClient {
		ask[*kmsg.ApiVersionsResponse](c, kmsg.NewPtrApiVersionsRequest(), 0)
		return c
	}
	idle, stalled := served(r.dial()), served(r.dial())
	r.refused()
	stalled.write(frameOf(kmsg.NewPtrMetadataRequest(), 9, 1)[:10])
	r.age()
	served(r.dial()).nc.Close()
	stalled.closed()
	served(idle).nc.Close()
	testwait.True(t, "the budget is free", func() bool { return b.Used() == 0 })
}

func TestStalledLoginGivesWay(t *testing.T) {
	r := newRig(t, func(o *Options) {
		patientWithStrangers(o)
		o.Limits.MaxConnections = 3
	})
	stalled := r.dial()
	ask[*kmsg.ApiVersionsResponse](stalled, kmsg.NewPtrApiVersionsRequest(), 0)
	r.age()
	r.dialAsAlice().served()
	stalled.closed()
}

func TestCompleteRequestsPassStalledOnes(t *testing.T) {
	r := newRig(t, func(o *Options) {
		o.Limits.MaxRequestMemory, o.Limits.ContendedTimeout, o.Limits.StallTimeout = 8<<20, time.Hour, time.Hour
	})
	r.back.mustCreate("t", 1)
	r.announce(8 << 20)
	r.announce(8 << 20)
	testwait.True(t, "one has all memory, and the other waits", r.srv.requests.contended)
	r.srv.requests.mu.Lock()
	r.srv.requests.waiting[0].since = time.Now().Add(-time.Hour)
	r.srv.requests.mu.Unlock()
	stalled := r.announce(1 << 20)
	c := r.dial()
	for _, size := range []int{20_000, 1_000_000, 300_000} {
		resp := ask[*kmsg.ProduceResponse](c, produceReq("t", [16]byte{}, 0, -1, testBatch(size)), 9)
		wantCode(t, "produce", resp.Topics[0].Partitions[0].ErrorCode, nil)
	}
	stalled.Close()
	testwait.True(t, "the bypass is free", func() bool {
		used, _ := r.srv.bypass.produce.inUse()
		return used == 0 && r.srv.bypass.reading.Load() == 0
	})
}

func TestSlowRequestKeepsItsPlace(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Limits.MaxConnections, o.Limits.LoginTimeout = 1, time.Hour })
	slow := r.announce(1 << 20)
	r.age()
	if _, err := slow.Write(make([]byte, minProgress)); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "the bytes are read", func() bool { return r.srv.open()[0].awaited.Load() > 0 })
	r.refused()
}

func TestSlowLoginKeepsItsPlace(t *testing.T) {
	r := newRig(t, func(o *Options) {
		patientWithStrangers(o)
		o.Limits.MaxConnections = 1
	})
	slow := r.dial()
	r.age()
	ask[*kmsg.ApiVersionsResponse](slow, kmsg.NewPtrApiVersionsRequest(), 0)
	r.refused()
}
