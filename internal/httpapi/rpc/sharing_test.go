package rpc

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

const (
	fewPlaces   = 16
	producePath = raftsmanv1connect.RecordServiceProduceProcedure
	consumePath = raftsmanv1connect.RecordServiceConsumeProcedure
)

// A port admits requests that do what their query says: end at once, wait harmlessly, or hang.
type port struct {
	*admission
	t *testing.T
}

func onPort(t *testing.T, f func(t *testing.T, p port)) {
	synctest.Test(t, func(t *testing.T) {
		g := newAdmission(Limits{MaxRequestBytes: 1 << 10, MaxRequests: fewPlaces}, fair.NewTable(), func() string { return "" })
		f(t, port{admission: g, t: t})
	})
}

func (p port) call(agent, path, kind string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(p.t.Context(), http.MethodPost, "http://localhost"+path, strings.NewReader("{}"))
	r.Header.Set("Content-Type", kind)
	r.Header.Set("User-Agent", agent)
	w := httptest.NewRecorder()
	p.wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "wait" {
			owner.Of(r.Context()).Waits()
		}
		if r.URL.RawQuery != "" {
			<-r.Context().Done()
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})).ServeHTTP(w, r)
	return w
}

func (p port) status(agent, path string) int { return p.call(agent, path, "application/json").Code }

// fill starts as many requests as a pool has places, and lets them come to rest.
func (p port) fill(agent, path string) (ended chan int) {
	ended = make(chan int, fewPlaces)
	for range fewPlaces {
		go func() { ended <- p.status(agent, path) }()
	}
	time.Sleep(3 * owner.Patience)
	return ended
}

func TestWaitingRequestsKeepNoWorkingPlace(t *testing.T) {
	onPort(t, func(t *testing.T, p port) {
		waiting := p.fill("app", producePath+"?hang")
		expect.That(p.places.working.Stats().Used, p.status("app", producePath)).Is(t, int64(0), 200)

		// These find no waiting place, and give way even to their own owner.
		overstaying := p.fill("app", producePath+"?wait")
		expect.That(p.status("app", producePath), <-overstaying, len(waiting)).Is(t, 200, 503, 0)
	})
}

func TestLargestOwnerIsRefusedAndGivesWay(t *testing.T) {
	onPort(t, func(t *testing.T, p port) {
		p.fill("hog/1.0", producePath+"?hang")
		working := p.fill("hog/1.0", producePath+"?hang")
		refused := p.call("hog/1.1", producePath, "application/json")
		expect.That(refused.Code, refused.Header().Get(HeaderWritten), refused.Header().Values("Retry-After")).Is(t, 429, "no", []string{"1"})
		expect.That(strings.Contains(refused.Body.String(), "hog")).Is(t, false)
		expect.That(p.call("hog", producePath, "application/grpc").Result().Trailer.Get("Grpc-Status")).Is(t, "8")
		p.seesOwners = func(context.Context) bool { return true }
		expect.That(strings.Contains(p.call("hog", producePath, "application/json").Body.String(), "hog")).Is(t, true)

		expect.That(p.status("hog", "/health.json"), p.status("hog", "/grpc.health.v1.Health/Check"), p.status("hog", consumePath)).Is(t, 200, 200, 200)

		// Beyond the reserve, the hog's requests give way, but only after they have had the time to finish.
		for range fewPlaces / 2 {
			go p.status("other", producePath+"?hang")
		}
		synctest.Wait()
		expect.That(p.places.working.Stats().Evictions > 0, len(working)).Is(t, true, 0)
		expect.That(<-working).Is(t, 503)
	})
}

func TestStreamsGiveWayOnlyToSmallerOwners(t *testing.T) {
	onPort(t, func(t *testing.T, p port) {
		hog := p.fill("hog", consumePath+"?hang")
		expect.That(p.status("hog", consumePath), len(hog)).Is(t, 429, 0)
		for range fewPlaces {
			go p.status("other", consumePath+"?hang")
			synctest.Wait() // a stream counts for its owner until it has ended
		}
		time.Sleep(3 * owner.Patience)
		expect.That(len(hog) > 0, len(hog) <= fewPlaces/2).Is(t, true, true)
	})
}

func readerPool(size int64) *fair.Pool { return fair.NewTable().NewPool(fair.HTTPReaders, size) }

// requestOf returns the context of a request that runs until the test ends.
func requestOf(t *testing.T, table *fair.Table, agent string) context.Context {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	r.Header.Set("User-Agent", agent)
	inside := make(chan context.Context)
	go owner.Watch(table, nil, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		owner.Of(r.Context()).Client()
		inside <- r.Context()
		<-t.Context().Done()
	})).ServeHTTP(httptest.NewRecorder(), r)
	return <-inside
}

func TestLargeResponseIsCountedBeforeItIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, large = 32 << 20, 20 << 20
		table := fair.NewTable()
		pool := table.NewPool(fair.HTTPReaders, size)
		first := newShare(requestOf(t, table, "app"), pool)
		second := newShare(requestOf(t, table, "app"), pool)
		other := newShare(requestOf(t, table, "other"), pool)
		expect.That(first.tryFetched(large), first.try(copies*large), second.tryFetched(large), second.tryFetched(modestBytes)).Is(t, true, true, false, true)
		expect.That(other.tryFetched(large), other.try(copies*large)).Is(t, true, true)

		time.AfterFunc(time.Second, func() {
			first.release()
			first.dropFetched()
		})
		expect.NoError(t, second.awaitFetched(t.Context(), large))
		expect.That(second.tryFetched(large+100)).Is(t, true)
		for _, s := range []*share{second, other} {
			s.release()
			s.dropFetched()
		}
		expect.That(pool.Stats().Used).Is(t, int64(0))
	})
}
