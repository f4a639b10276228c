package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/auth/quota"
)

// A client that exceeds a quota gets its response at once, with the time that it should wait
// (KIP-219). If it does not wait, its next request waits in the connection's reader.

func (x *exchange) account(name string) quota.Account {
	if x.caller == nil || x.conn.session != nil { // a forwarded request is charged by the node that serves it
		return quota.Account{}
	}
	return x.conn.srv.opts.Quotas.Account(name, x.caller, x.clientID)
}

func (x *exchange) throttleMillis() int32 { return int32(x.throttle.Milliseconds()) }

// throttled starts a request once its client's debts are paid.
func (x *exchange) throttled(ctx context.Context, start func()) {
	var bytes, work quota.Account
	switch kmsg.Key(x.api.key) {
	case kmsg.Produce:
		bytes, work = x.account(auth.ProducerByteRate), x.account(auth.RequestPercentage)
	case kmsg.Fetch, kmsg.ShareFetch:
		bytes, work = x.account(auth.ConsumerByteRate), x.account(auth.RequestPercentage)
	}
	if bytes.Rate == 0 && work.Rate == 0 {
		start()
		return
	}
	x.conn.pause(ctx, max(bytes.Charge(0), work.Charge(0)))
	if x.api.key == produceKey {
		x.throttle = max(bytes.Charge(float64(x.size)), work.Charge(0))
		x.conn.srv.metrics.throttled.Add(x.throttle.Seconds())
	} else {
		x.throttle = work.Charge(0) // a fetch is charged when its size is known
	}
	began := x.conn.srv.now()
	start()
	work.Charge(100 * x.conn.srv.now().Sub(began).Seconds())
}

func (c *conn) pause(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	over := time.NewTimer(d)
	defer over.Stop()
	select {
	case <-over.C:
	case <-c.stop:
	case <-ctx.Done():
	}
}

// throttleConnection delays a new connection by up to a second, and refuses it beyond that, as Kafka does.
func (c *conn) throttleConnection(ctx context.Context) error {
	delay, err := c.srv.opts.Quotas.AdmitConnection(c.login.from.Host)
	if err != nil {
		c.srv.metrics.rejected.WithLabelValues("quota").Inc()
		return kerr.ThrottlingQuotaExceeded
	}
	c.pause(ctx, delay)
	return nil
}

func (x *exchange) mutations() quota.Account { return x.account(auth.ControllerMutationRate) }

// mutate charges for partitions that are created or deleted (KIP-599). While the client is in
// debt it refuses, if the request's version knows that error.
func (x *exchange) mutate(partitions int, mayRefuse bool) error {
	account := x.mutations()
	if x.throttle = account.Charge(0); x.throttle > 0 && mayRefuse {
		return kerr.ThrottlingQuotaExceeded
	}
	x.throttle = account.Charge(float64(partitions))
	return nil
}
