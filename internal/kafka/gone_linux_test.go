package kafka

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// throttledRig has a client id "job" with a quota of 1,000 bytes a second, and a connection that is deep in debt.
func throttledRig(t *testing.T) (*rig, *rawClient) {
	r := newRig(t, withQuotas)
	r.back.mustCreate("t", 1)
	setJobQuota(t, r, quotaOp{Key: auth.ProducerByteRate, Value: 1000})
	c := r.dial()
	c.sendFrom("job", produceReq("t", [16]byte{}, 0, -1, testBatch(200_000)), 9)
	c.frame()
	return r, c
}

func setJobQuota(t *testing.T, r *rig, op quotaOp) {
	c := r.dial()
	defer c.nc.Close()
	wantCode(t, "quota", alterQuota(c, false, []entityPart{{Type: "client-id", Name: new("job")}}, op), nil)
}

func (r *rig) awaitUnread(bytes int) {
	r.t.Helper()
	testwait.True(r.t, "the request waits", func() bool {
		return slices.ContainsFunc(r.srv.open(), func(c *conn) bool {
			_, unread := inspectSocket(c.nc.(syscall.Conn))
			return unread >= bytes
		})
	})
}

func TestThrottledRequestHoldsNothingAndEndsWithItsClient(t *testing.T) {
	r, c := throttledRig(t)
	c.sendFrom("job", produceReq("t", [16]byte{}, 0, -1, testBatch(readBuffer+5000)), 9)
	r.awaitUnread(1)
	testwait.True(t, "nothing is held", func() bool { return r.known("job").Held(r.srv.requests) == 0 })
	c.nc.Close()
	testwait.True(t, "the connection has ended", func() bool { return len(r.srv.open()) == 0 })
	if n := r.known("job").Requests.Load(); n != 1 {
		t.Errorf("%d requests were carried out", n)
	}
}

// The end of a connection can be hidden behind requests that fill the socket.
func TestProbeFindsOutWhetherTheClientHasGone(t *testing.T) {
	for _, gone := range []bool{false, true} {
		r, c := throttledRig(t)
		began := time.Now()
		c.sendFrom("job", produceReq("t", [16]byte{}, 0, -1, testBatch(900_000)), 9)
		r.awaitUnread(fullSocket)
		testwait.True(t, "the client may have given up", func() bool { return time.Since(began) > probeAfter*3/2 })
		want := int64(2)
		if gone {
			c.nc.Close()
			want = 1
		}
		setJobQuota(t, r, quotaOp{Key: auth.ProducerByteRate, Remove: true})
		if !gone {
			resp := kmsg.ProduceResponse{Version: 9}
			_, body := c.frame()
			if err := resp.ReadFrom(body[1:]); err != nil || resp.Topics[0].Partitions[0].BaseOffset <= 0 {
				t.Errorf("%v: %+v", err, resp)
			}
			c.nc.Close()
		}
		testwait.True(t, "the connection has ended", func() bool { return len(r.srv.open()) == 0 })
		if n := r.known("job").Requests.Load(); n != want {
			t.Errorf("gone: %t: %d requests were carried out", gone, n)
		}
	}
}

func (r *rig) known(clientID string) *fair.Client {
	all := r.srv.opts.Clients.Clients()
	return all[slices.IndexFunc(all, func(c *fair.Client) bool { return c.ClientID == clientID })]
}
