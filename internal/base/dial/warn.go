package dial

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"
)

// WarnOfDNS logs a failed look-up at most once a minute. It is for callers that retry silently.
func WarnOfDNS(open Func, log *slog.Logger) Func {
	var warned atomic.Pointer[time.Time]
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := open(ctx, addr)
		if last := warned.Load(); errors.As(err, new(*net.DNSError)) && (last == nil || time.Since(*last) >= time.Minute) && warned.CompareAndSwap(last, new(time.Now())) {
			log.Warn("cannot look up a node in DNS", "addr", addr, "err", err, "do", "check the name and the name servers")
		}
		return conn, err
	}
}
