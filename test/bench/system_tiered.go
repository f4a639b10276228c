package main

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/testminio"
)

// tiered is raftsman with a topic that is tiered to MinIO.
const tiered = "raftsman-tiered"

func startTiered(ctx context.Context, cfg *config, ps *processes) (*kafkaClient, error) {
	server, err := testminio.Start(ctx, cfg.minio, ps.dir)
	if err != nil {
		return nil, err
	}
	ps.all = append(ps.all, &process{Process: server.Process, role: "store"})
	ps.store, ps.env = newStoreProxy(server.Addr, cfg.storeDelay), testminio.NodeEnv()
	k, err := startNodes(ctx, cfg, ps, cfg.binary("raftsman"), 0, slices.Concat(testminio.NodeFlags(ps.store.addr()), cfg.raftsmanFlags))
	if err == nil {
		k.tiered = true
	}
	return k, err
}

// A storeProxy delays and counts the requests to an object store. Its CPU time counts as the client's.
type storeProxy struct {
	*httptest.Server
	puts, others atomic.Int64 // requests
	uploaded     atomic.Int64 // bytes
}

func newStoreProxy(target string, delay time.Duration) *storeProxy {
	forward := &httputil.ReverseProxy{
		Rewrite:    func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", target }, // the signed Host header stays
		Transport:  &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true},
		BufferPool: new(copyBuffers),
		ErrorLog:   log.New(io.Discard, "", 0), // killed nodes abort their requests
	}
	p := new(storeProxy)
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			p.puts.Add(1)
			defer p.uploaded.Add(r.ContentLength)
		} else {
			p.others.Add(1)
		}
		if pass(r.Context(), delay) == nil {
			forward.ServeHTTP(w, r)
		}
	}))
	return p
}

func (p *storeProxy) addr() string { return p.Listener.Addr().String() }

type copyBuffer [256 << 10]byte

// copyBuffers is an httputil.BufferPool.
type copyBuffers struct{ pool sync.Pool }

func (c *copyBuffers) Get() []byte {
	if b, ok := c.pool.Get().(*copyBuffer); ok {
		return b[:]
	}
	return new(copyBuffer)[:]
}

func (c *copyBuffers) Put(b []byte) { c.pool.Put((*copyBuffer)(b)) }
