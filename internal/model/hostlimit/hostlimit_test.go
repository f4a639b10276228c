package hostlimit

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := []netip.Addr{netip.MustParseAddr("::ffff:10.0.0.8"), netip.MustParseAddr("10.0.0.7")}
		var failure error
		limits := Limits{Lookup: func(context.Context, string, string) ([]netip.Addr, error) { return db, failure }}
		update := func(s Settings) { limits.Update(t.Context(), s, slog.New(slog.DiscardHandler)) }
		want := func(addr string, limit int) {
			t.Helper()
			if got := limits.Max(netip.MustParseAddr(addr)); got != limit {
				t.Errorf("%s may have %d connections, want %d", addr, got, limit)
			}
		}
		want("10.0.0.7", math.MaxInt32)

		set := Settings{Default: "5", Overrides: "10.0.0.7:0,db:20,fe80::1:3"}
		update(set)
		want("10.0.0.1", 5)
		want("::ffff:10.0.0.7", 0)
		want("10.0.0.8", 20)
		want("fe80::1%eth0", 3)

		db = []netip.Addr{netip.MustParseAddr("10.0.0.9")}
		failure = errors.New("no DNS")
		time.Sleep(Refresh)
		update(set)
		want("10.0.0.8", 20)
		failure = nil
		time.Sleep(Refresh)
		update(set)
		want("10.0.0.8", 5)
		want("10.0.0.9", 20)

		update(Settings{})
		want("10.0.0.7", math.MaxInt32)
	})
}
