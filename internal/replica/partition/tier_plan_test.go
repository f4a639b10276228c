package partition

import (
	"context"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// oneRecordStore is tiered storage whose searches know only the record at offset 0.
type oneRecordStore struct {
	id        string
	timestamp int64
	err       error
	scheduled bool
}

func (s *oneRecordStore) StoreID() string                    { return s.id }
func (s *oneRecordStore) Schedule(Tier)                      { s.scheduled = true }
func (s *oneRecordStore) Fetch(Tier, Fetch) (Fetched, error) { return Fetched{Pending: true}, s.err }

func (s *oneRecordStore) FindTimestamp(_ context.Context, _ Tier, ts int64) (int64, int64, error) {
	if ts > s.timestamp {
		return -1, 0, s.err
	}
	return 0, s.timestamp, s.err
}

func (s *oneRecordStore) MaxTimestamp(_ context.Context, _ Tier, floor int64) (int64, error) {
	return max(floor, s.timestamp), s.err
}

func TestTierPlan(t *testing.T) {
	// The offsets from 0 to 20 are uploaded, and those from 10 to 30 are local.
	f := func(change func(*tierLayout, *RemoteSettings), scheduled bool, evict remote.Evict, want ...string) {
		t.Helper()
		p, store := checker(time.Now()), &oneRecordStore{id: "a"}
		l := tierLayout{now: time.UnixMilli(1000), copies: true, settings: Settings{Remote: RemoteSettings{LocalTime: -1, LocalBytes: -1}},
			tiers: remote.State{Local: 10, Store: "a", Epoch: 2, Runs: []remote.Run{{Extent: remote.Extent{Next: 20, MaxTimestamp: 7}, Oldest: remote.Extent{Next: 10}}}},
			log:   seglog.State{Start: 10, Segments: []seglog.SegmentInfo{{Base: 10, LastOffset: 19, Bytes: smallSegment, MaxTimestamp: 7}, {Base: 20, LastOffset: 29, Bytes: smallSegment}}}}
		change(&l, &l.settings.Remote)
		p.cfg.Remote = store
		p.SetSettings(l.settings)
		got := commandTexts(p.Tier().plan(l, active{since: 900}, 30))
		expect{t}.prints(want, scheduled, scheduled)(got, store.scheduled, p.tierScheduled.Load())
		expect{t}.prints(evict, evict.Offset > 0)(p.Tier().DueEviction())
		p.SetSettings(Settings{})
		expect{t}.prints(remote.Evict{}, false)(p.Tier().DueEviction())
	}
	type (
		L = *tierLayout
		S = *RemoteSettings
	)
	none, ms := remote.Evict{}, time.Millisecond
	f(func(L, S) {}, false, none)
	f(func(l L, _ S) { l.log.Sealed = true }, true, none)
	f(func(l L, s S) { l.log.Sealed, s.LagTime = true, -1 }, true, none)
	f(func(l L, s S) { l.log.Sealed, s.LagTime, s.LagBytes = true, time.Hour, -1 }, false, none)
	f(func(l L, _ S) { l.log.Sealed, l.log.Segments[1].LastOffset = true, 30 }, false, none)
	f(func(l L, _ S) { l.log.Sealed, l.lowSpace, l.copies = true, true, false }, false, none)
	f(func(l L, s S) { l.tiers.Runs[0].Next, s.LagTime, s.LagBytes = 19, time.Hour, -1 }, false, none)
	f(func(l L, _ S) { l.tiers.Pending.ID = 1 }, true, none)
	f(func(l L, _ S) { l.tiers.Abandoned = []remote.Abandoned{{}} }, true, none)
	f(func(l L, _ S) { l.tiers.Start = 10 }, true, none)
	f(func(_ L, s S) { s.LocalBytes = 0 }, true, remote.Evict{Offset: 20, MaxTimestamp: 7})
	f(func(l L, s S) { l.now, s.LocalTime = time.UnixMilli(0), 0 }, true, remote.Evict{Offset: 20, MaxTimestamp: 7})
	f(func(_ L, s S) { s.LocalTime = 993 * ms }, false, none)
	f(func(l L, _ S) { l.lowSpace = true }, true, remote.Evict{Offset: 20, MaxTimestamp: 7, Urgent: true})
	f(func(l L, _ S) { l.lowSpace, l.tiers.Store = true, "b" }, false, none)
	f(func(l L, _ S) { l.lowSpace, l.tiers.Local = true, 20 }, false, none)
	f(func(l L, _ S) { l.lowSpace, l.tiers.Runs[0].Next = true, 19 }, true, none)

	f(func(_ L, s S) { s.Discard, s.Epoch = true, 2 }, false, none, `tiered storage {"discard":true}`)
	f(func(_ L, s S) { s.Discard, s.Epoch = true, 1 }, false, none)
	f(func(_ L, s S) { s.Epoch = 2 }, false, none)
	f(func(l L, s S) { s.Discard, l.tiers = true, remote.State{Start: 10, Local: 10} }, true, none)
	f(func(l L, s S) { s.Discard, s.Epoch, l.tiers.Discarded = true, 2, true }, true, none)

	// A recovered follower has removed segments ahead of its entries.
	follow := `tiered storage {"evict":{"offset":20,"max_ts":7}}`
	f(func(l L, _ S) { l.log.Start = 25 }, false, none, follow)
	f(func(l L, _ S) { l.log.Start, l.tiers.Pending.ID = 20, 1 }, true, none, follow)
	f(func(l L, _ S) { l.log.Start, l.tiers.Pending.ID = 25, 1 }, false, none, `tiered storage {"forget":{"base":0,"id":"1"}}`)
	f(func(l L, _ S) { l.log.Start, l.tiers.Abandoned = 25, []remote.Abandoned{{Name: remote.Name{Base: 20}}} }, false, none, `tiered storage {"forget":{"base":20,"id":"0"}}`)

	onlyActive := func(l L) L { l.log.Segments = l.log.Segments[1:]; return l }
	f(func(l L, _ S) { onlyActive(l) }, false, none)
	f(func(l L, _ S) { onlyActive(l).lowSpace = true }, false, none, "roll[20]")
	f(func(l L, s S) { onlyActive(l); s.LocalBytes = 0 }, false, none, "roll[20]")
	f(func(l L, s S) { onlyActive(l).log.Segments[0].Bytes--; s.LocalBytes = 0 }, false, none)
	f(func(l L, s S) { onlyActive(l).log.Sealed, s.LocalBytes = true, 0 }, true, none)
	f(func(l L, s S) { onlyActive(l); s.LocalTime = 100 * ms }, false, none, "roll[20]")
	f(func(l L, s S) { onlyActive(l); s.LocalTime = 101 * ms }, false, none)
}

func TestRecoveredLeaderKeepsItsOwnUpload(t *testing.T) {
	p := checker(time.Now())
	p.tierScheduled.Store(true)
	l := tierLayout{log: seglog.State{Start: 5}, tiers: remote.State{Pending: remote.Name{ID: 1}}}
	expect{t}.prints("[log start[5]]")(commandTexts(p.Tier().plan(l, active{}, 0)))
}
