package etcdmember

import (
	"net/http"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestWebPagesCannotUseAMember(t *testing.T) {
	o := first(t)
	client := o.clientURLText()
	peer := o.peerURLText()
	f := func(method, url, header string, want int) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(`{"key":"YQ=="}`))
		expect.NoError(t, err)
		if name, value, _ := strings.Cut(header, ": "); name == "Host" {
			req.Host = value
		} else if name != "" {
			req.Header.Set(name, value)
		}
		transport := new(http.Transport)
		defer transport.CloseIdleConnections()
		resp, err := transport.RoundTrip(req)
		expect.NoError(t, err)
		resp.Body.Close()
		if allowed := resp.Header.Get("Access-Control-Allow-Origin"); resp.StatusCode != want || allowed != "" {
			t.Errorf("%s, readable by %q; want %d", resp.Status, allowed, want)
		}
	}
	const page = "Origin: https://blog.example"
	f("POST", client+"/v3/kv/put", page, http.StatusNotFound)
	f("POST", client+"/v3beta/kv/range", page, http.StatusNotFound)
	f("GET", client+"/v3/watch", "Upgrade: websocket", http.StatusNotFound)
	f("GET", client+"/debug/vars", "", http.StatusNotFound)
	f("GET", client+"/metrics", "Host: rebound.example", http.StatusMisdirectedRequest)
	f("GET", client+"/version", page, http.StatusOK)
	f("POST", peer+"/raft", page, http.StatusBadRequest)
	f("GET", peer+"/members", "Connection: keep-alive", http.StatusBadRequest)
	f("GET", peer+"/members", "", http.StatusOK)
}
