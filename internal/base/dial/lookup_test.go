package dial

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdns"
)

// withSlowDNS runs a test in simulated time, where vm.test takes 5 s. Its dialer connects to 127.0.0.1,
// hangs at 127.0.0.2, and is refused elsewhere.
func withSlowDNS(t *testing.T, test func(t *testing.T, dns *testdns.Server, connect func(context.Context) (time.Duration, error))) {
	testdns.Start(t)
	_, _ = net.DefaultResolver.LookupHost(t.Context(), "vm.test") // package net must make its channels outside the bubble
	synctest.Test(t, func(t *testing.T) {
		clear(names.latest)
		dns := testdns.Start(t)
		dns.Set("vm.test", "127.0.0.1")
		dns.Delay(5 * time.Second)
		open := Resolving(func(ctx context.Context, addr string) (net.Conn, error) {
			switch addr {
			case "127.0.0.1:1":
				conn, _ := net.Pipe()
				return conn, nil
			case "127.0.0.2:1":
				<-ctx.Done()
			}
			return nil, syscall.ECONNREFUSED
		}, LookupAllowance)
		test(t, dns, func(ctx context.Context) (time.Duration, error) {
			began := time.Now()
			_, err := open(ctx, "vm.test:1")
			return time.Since(began), err
		})
	})
}

func TestLookupDoesNotCount(t *testing.T) {
	withSlowDNS(t, func(t *testing.T, _ *testdns.Server, connect func(context.Context) (time.Duration, error)) {
		for _, want := range []struct{ connect, expire time.Duration }{{5 * time.Second, 6 * time.Second}, {slowLookup, time.Second}} {
			began := time.Now()
			ctx, cancel := WithTimeout(t.Context(), time.Second)
			derived, release := context.WithCancel(ctx)
			expect.That(connect(derived)).Is(t, want.connect, nil)
			<-derived.Done()
			expect.That(time.Since(began), ctx.Err(), derived.Err()).Is(t, want.expire, context.DeadlineExceeded, context.DeadlineExceeded)
			release()
			cancel()
		}
	})
}

func TestLookupOutlastsShortTimeout(t *testing.T) {
	withSlowDNS(t, func(t *testing.T, _ *testdns.Server, connect func(context.Context) (time.Duration, error)) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		expect.That(connect(ctx)).Is(t, 2*time.Second, context.DeadlineExceeded)
		expect.That(connect(t.Context())).Is(t, 3*time.Second, nil)
	})
}

func TestChangedAddress(t *testing.T) {
	withSlowDNS(t, func(t *testing.T, dns *testdns.Server, connect func(context.Context) (time.Duration, error)) {
		expect.That(connect(t.Context())).Is(t, 5*time.Second, nil)
		dns.Set("vm.test", "127.0.0.3")
		expect.That(connect(t.Context())).Is(t, slowLookup, nil)
		time.Sleep(5 * time.Second)
		expect.That(connect(t.Context())).Is(t, slowLookup, syscall.ECONNREFUSED)

		dns.Set("vm.test", "127.0.0.1")
		time.Sleep(2 * keepAnswer)
		expect.That(connect(t.Context())).Is(t, 5*time.Second, nil)

		dns.Delay(0) // a quick resolver is always believed
		dns.Set("vm.test", "127.0.0.3", "127.0.0.2", "127.0.0.1")
		expect.That(connect(t.Context())).Is(t, headStart, nil)
	})
}

func TestErrorNamesDNS(t *testing.T) {
	withSlowDNS(t, func(t *testing.T, dns *testdns.Server, connect func(context.Context) (time.Duration, error)) {
		dns.Delay(time.Hour)
		ctx, cancel := WithTimeout(t.Context(), time.Second)
		defer cancel()
		took, err := connect(ctx)
		if took != LookupAllowance || !errors.As(err, new(*net.DNSError)) || !strings.Contains(err.Error(), "DNS lookup vm.test") {
			t.Errorf("after %s: %v", took, err)
		}
	})
}

func TestWarnOfDNS(t *testing.T) {
	withSlowDNS(t, func(t *testing.T, _ *testdns.Server, _ func(context.Context) (time.Duration, error)) {
		var log strings.Builder
		open := WarnOfDNS(TCP(0), slog.New(slog.NewTextHandler(&log, nil)))
		for _, want := range []int{1, 1, 2} {
			_, err := open(t.Context(), "missing.test:1")
			expect.That(err != nil, strings.Count(log.String(), "\n")).Is(t, true, want)
			time.Sleep(40 * time.Second)
		}
	})
}

func TestOtherFamilySecond(t *testing.T) {
	expect.That(otherFamilySecond(strings.Fields("::1 ::2 ::3 127.0.0.1 127.0.0.2"))).Is(t, strings.Fields("::1 127.0.0.1 ::2 ::3 127.0.0.2"))
	expect.That(otherFamilySecond(strings.Fields("::1 ::2"))).Is(t, strings.Fields("::1 ::2"))
}
