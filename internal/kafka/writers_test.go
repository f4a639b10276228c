package kafka

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestWritersAreBounded(t *testing.T) {
	var ws Writers
	for i := range 5 * maxWriters {
		ws.Note([16]byte{'l'}, &auth.Caller{}, fmt.Sprint("once-", i), time.Now())
		ws.Note([16]byte{'o'}, &auth.Caller{Principal: "User:shop"}, "checkout", time.Now())
	}
	found := map[string]int{}
	for _, topic := range []string{"logs", "orders"} {
		ws.Each([16]byte{topic[0]}, func(principal, _ string, _ netip.Addr, _ time.Duration) { found[topic+principal]++ })
	}
	if len(found) != 2 || found["logs"] > 2*maxWriters || found["ordersUser:shop"] == 0 {
		t.Errorf("found %v", found)
	}
}
