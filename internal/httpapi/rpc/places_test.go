package rpc

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// serveOne admits one request of each kind at a time.
func serveOne(t *testing.T, http2 bool, readTimeout time.Duration, handler http.HandlerFunc) *httptest.Server {
	g := newAdmission(Limits{MaxRequestBytes: 1 << 10, MaxRequests: 1}, fair.NewTable(), func() string { return "" })
	srv := httptest.NewUnstartedServer(g.wrap(handler))
	srv.EnableHTTP2, srv.Config.ReadTimeout = http2, readTimeout
	srv.StartTLS()
	t.Cleanup(srv.Close)
	t.Cleanup(srv.CloseClientConnections)
	return srv
}

// stall sends a request, with a body that never ends if body is empty, and does not read the response.
func stall(t *testing.T, srv *httptest.Server, path, body string) {
	var from io.Reader = strings.NewReader(body)
	if body == "" {
		r, w := io.Pipe()
		t.Cleanup(func() { w.Close() })
		from = r
	}
	go func() {
		if resp, err := srv.Client().Post(srv.URL+path, "application/json", from); err == nil {
			<-t.Context().Done()
			resp.Body.Close()
		}
	}()
}

// crowd sends more requests at once than a pool of one place and its reserve hold.
func crowd(srv *httptest.Server, path string) {
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			if resp, err := srv.Client().Get(srv.URL + path); err == nil {
				resp.Body.Close()
			}
		})
	}
	all.Wait()
}

func TestStalledRequestLosesItsPlace(t *testing.T) {
	t.Parallel()
	var checks []func()
	for _, http2 := range []bool{false, true} {
		for _, path := range []string{"/raftsman.v1.RecordService/Fetch", "/raftsman.v1.RecordService/Consume"} {
			for _, body := range []string{"", "{}"} {
				inside, ended := make(chan struct{}), make(chan struct{})
				srv := serveOne(t, http2, 0, func(w http.ResponseWriter, r *http.Request) {
					if r.Method == http.MethodGet {
						time.Sleep(2 * owner.Patience) // so that it needs a waiting place too
						return
					}
					close(inside)
					defer close(ended)
					for _, err := io.ReadAll(r.Body); err == nil; {
						_, err = w.Write(make([]byte, 1<<20))
					}
				})
				stall(t, srv, path, body)
				checks = append(checks, func() {
					<-inside
					testwait.True(t, "the end of "+path+" with the body "+body, func() bool {
						crowd(srv, path)
						select {
						case <-ended:
							return true
						default:
							return false
						}
					})
				})
			}
		}
	}
	for _, check := range checks {
		check()
	}
}

// The server's read timeout ends a stream whose body is missing, and not an older one whose body has arrived.
func TestReadTimeoutOfStreams(t *testing.T) {
	t.Parallel()
	for _, http2 := range []bool{false, true} {
		read := make(chan *http.Request)
		handler := func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			read <- r
			<-t.Context().Done()
		}
		stall(t, serveOne(t, http2, 3*time.Second, handler), "/raftsman.v1.RecordService/Consume", "{}")
		complete := <-read
		stall(t, serveOne(t, http2, 3*time.Second, handler), "/raftsman.v1.RecordService/Consume", "")
		<-read
		if err := complete.Context().Err(); err != nil {
			t.Errorf("HTTP/2 %t: the complete stream has ended: %v", http2, err)
		}
	}
}
