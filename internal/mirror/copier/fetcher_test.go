package copier

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

// feedOf returns a feed without a local partition, which therefore must store nothing.
func feedOf(topic string, index int32) *feed {
	id := uuid.UUID{topic[0]}
	p := &progress{identity: identity{topic: topic, index: index, sourceCluster: "source", sourceTopic: id.String()}, now: time.Now}
	return &feed{progress: p, route: route{topicID: id}, router: new(router)}
}

func connectTo(t *testing.T, respond func(kmsg.Request, kmsg.Response)) *connection {
	r := &router{copier: New(Options{Now: time.Now})}
	r.copier.fetchers.Add(1)
	return &connection{fetcher: &fetcher{router: r}, broker: testkafka.Client(t, respond).SeedBrokers()[0]}
}

func TestFetchersShareMemoryAndRate(t *testing.T) {
	for rate, want := range map[int64]int32{0: 1 << 20, 1 << 30: 1 << 20, 1 << 20: 1 << 19, 1: minFetchBytes} {
		var asked atomic.Int32
		c := connectTo(t, func(req kmsg.Request, resp kmsg.Response) {
			switch resp := resp.(type) {
			case *kmsg.ApiVersionsResponse:
				resp.ApiKeys[kmsg.Fetch].MaxVersion = fetchByID
			case *kmsg.FetchResponse:
				asked.Store(req.(*kmsg.FetchRequest).MaxBytes)
				resp.ErrorCode = kerr.UnknownServerError.Code
			}
		})
		c.router.copier.opts.Memory, c.router.rate = 12<<20, pace.NewLimiter(rate)
		c.router.copier.fetchers.Add(1)
		if _, err := c.fetchAll(t.Context(), []*feed{feedOf("a", 0)}, nil); asked.Load() != want || !errors.Is(err, kerr.UnknownServerError) {
			t.Errorf("rate %d: asked for %d bytes, want %d: %v", rate, asked.Load(), want, err)
		}
	}
}

// A partition that such a response leaves out may have changed.
func TestEmptyResponsesThatShowNoProgress(t *testing.T) {
	for epoch, empty := range []kmsg.FetchResponse{{}, {ThrottleMillis: 1}, {ErrorCode: kerr.FetchSessionIDNotFound.Code}} {
		f, c := feedOf("a", 0), connectTo(t, func(_ kmsg.Request, resp kmsg.Response) {
			if resp, ok := resp.(*kmsg.FetchResponse); ok {
				resp.ThrottleMillis, resp.ErrorCode = empty.ThrottleMillis, empty.ErrorCode
			}
		})
		f.stage, c.session = copying, session{epoch: int32(epoch), asked: map[sourceKey]*question{}}
		if _, err := c.fetchAll(t.Context(), []*feed{f}, nil); err != nil || f.responded {
			t.Errorf("%+v: responded %t, %v", empty, f.responded, err)
		}
	}
}

func TestProofOfAFinalGap(t *testing.T) {
	type part = kmsg.FetchResponseTopicPartition
	f := func(localStart int64, code int16, atGap, earlier part, want bool) {
		t.Helper()
		stuck := feedOf("a", 0)
		stuck.sourceEnd = 9
		got, err := connectTo(t, func(req kmsg.Request, resp kmsg.Response) {
			switch resp := resp.(type) {
			case *kmsg.ListOffsetsResponse:
				if localStart >= 0 {
					testkafka.ListOffsets(req, resp, func(string, kmsg.ListOffsetsRequestTopicPartition) (int64, int16) { return localStart, code })
				}
			case *kmsg.FetchResponse:
				if req := req.(*kmsg.FetchRequest); req.MaxBytes == 1 && req.MinBytes == 1 && req.SessionEpoch == -1 {
					resp.Topics = []kmsg.FetchResponseTopic{{Partitions: []part{atGap, earlier}}}
				}
			}
		}).provesGap(t.Context(), stuck, 5)
		if got != want || err != nil {
			t.Errorf("got %t, %v", got, err)
		}
	}
	empty, batch := part{HighWatermark: 9}, part{HighWatermark: 9, RecordBatches: record.Empty(0)}
	f(5, 0, empty, batch, true)
	f(0, kerr.UnsupportedVersion.Code, empty, batch, true)
	f(0, kerr.UnknownServerError.Code, empty, batch, false)
	f(6, 0, empty, batch, false)
	f(-1, 0, empty, batch, false)
	f(0, 0, empty, empty, false)
	f(0, 0, batch, batch, false)
	f(0, 0, part{HighWatermark: 8}, batch, false)
	f(0, 0, part{HighWatermark: 9, ErrorCode: -1}, batch, false)
}

func TestOnlyStuckFeedsAreProbed(t *testing.T) {
	var probes atomic.Int32
	c := connectTo(t, func(req kmsg.Request, _ kmsg.Response) {
		if req.Key() == kmsg.Fetch.Int16() {
			probes.Add(1)
		}
	})
	long, recent := time.Time{}, time.Now().Add(time.Hour)
	f := func(stage stage, lag int64, served, probed time.Time, idle bool, want int32) {
		t.Helper()
		one := feedOf("a", 0)
		one.stage, one.sourceEnd, one.servedAt, c.probedAt = stage, lag, served, probed
		if err := c.probeStuck(t.Context(), []*feed{feedOf("b", 0), one}, idle, nil); err != nil || probes.Swap(0) != want || want > 0 && one.servedAt.IsZero() {
			t.Errorf("want %d probes: %v", want, err)
		}
	}
	f(copying, 1, long, long, false, 1)
	f(copying, 1, long, recent, true, 1)
	f(copying, 1, long, recent, false, 0)
	f(copying, 1, recent, long, true, 0)
	f(copying, 0, long, long, true, 0)
	f(unverified, 1, long, long, true, 0)
}
