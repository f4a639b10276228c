package group

import (
	"testing"
	"time"
)

func TestOffsetsFromTheFutureExpire(t *testing.T) {
	r := newRig(t, ConsumerConfig{}) // offsets are kept for an hour
	var monotonic time.Time
	mirror, held := true, false
	r.cfg.Monotonic = func() time.Time { return monotonic }
	r.cfg.Followed = func(string) (time.Time, bool) { return r.now, mirror }
	r.cfg.Reached = func() time.Time { return map[bool]time.Time{false: r.now, true: time.UnixMilli(0)}[held] }
	after := func(minutes, want int) {
		t.Helper()
		for range minutes {
			monotonic = monotonic.Add(time.Minute)
			r.pass(time.Minute)
		}
		if got := r.m.Positions(); len(got) != want {
			t.Fatalf("offsets %+v, want %d", got, want)
		}
	}
	r.send(mirrored("", 1))
	r.now = r.now.AddDate(0, 0, -200)
	r.reloadFrom(epoch)
	after(200, 1)
	mirror = false
	after(30, 1)
	r.pass(24 * time.Hour) // a jump of the clock is no age
	after(29, 1)
	held = true
	after(60, 1)
	held = false
	after(15, 0)
}

func TestClientsDateOfAnOffsetStands(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	r.cfg.Monotonic = func() time.Time { return r.now }
	r.reload()
	req := mirrored("", 1).OffsetCommitRequest
	req.Version, req.Generation = 1, -1
	req.Topics[0].Partitions[0].Timestamp = epoch.Add(10 * time.Hour).UnixMilli()
	r.send(req)
	for hour := 1; hour <= 11; hour++ {
		if r.pass(time.Hour); (len(r.m.Positions()) == 0) != (hour == 11) {
			t.Fatalf("after %d hours: %+v", hour, r.m.Positions())
		}
		if hour == 5 {
			r.reloadFrom(epoch)
		}
	}
}
