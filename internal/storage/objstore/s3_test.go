package objstore

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// troubled puts a proxy before a store. trouble may take over a request.
func troubled(t *testing.T, store Options, trouble func(w http.ResponseWriter, r *http.Request, proxy http.Handler) bool) Store {
	t.Helper()
	target, err := url.Parse(store.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !trouble(w, r, proxy) {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	store.Endpoint, store.Stall = server.URL, cmp.Or(store.Stall, 300*time.Millisecond)
	p, err := Open("s3://backups", store)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestS3GetsOverCutsAndStalls(t *testing.T) {
	t.Parallel()
	data := make([]byte, 100_000)
	rand.Read(data)
	for _, stalls := range []bool{false, true} {
		var puts, lists atomic.Int32
		p := troubled(t, s3Server(t, "backups"), func(w http.ResponseWriter, r *http.Request, proxy http.Handler) bool {
			if r.Method == http.MethodPut && puts.Add(1) > 1 || r.URL.Query().Has("list-type") && lists.Add(1) > 1 {
				return false
			}
			whole := httptest.NewRecorder()
			proxy.ServeHTTP(whole, r)
			if r.Method == http.MethodGet { // no download gets beyond 40,000 bytes
				for key, values := range whole.Header() {
					w.Header()[key] = values
				}
				w.WriteHeader(whole.Code)
				part := min(40_000, whole.Body.Len())
				if r.URL.Query().Has("list-type") {
					part = 50
				}
				_, _ = io.CopyN(w, whole.Body, int64(part))
				if w.(http.Flusher).Flush(); whole.Body.Len() == 0 {
					return true
				}
			}
			if stalls {
				<-r.Context().Done()
			}
			panic(http.ErrAbortHandler)
		})
		if err := p.Put(t.Context(), "data/a", data); err != nil {
			t.Fatalf("stalls %t: %v", stalls, err)
		}
		if got, err := p.Get(t.Context(), "data/a", 1<<20); err != nil || !bytes.Equal(got, data) {
			t.Errorf("stalls %t: %d bytes, %v", stalls, len(got), err)
		}
		if _, err := p.Get(t.Context(), "data/a", 99_999); !errors.Is(err, ErrTooLong) {
			t.Errorf("stalls %t: beyond the limit: %v", stalls, err)
		}
		buf := make([]byte, 90_000)
		if err := p.ReadRange(t.Context(), "data/a", buf, 7); err != nil || !bytes.Equal(buf, data[7:90_007]) {
			t.Errorf("stalls %t: the range differs: %v", stalls, err)
		}
		names := 0
		if err := p.List(t.Context(), "data/", func(string, int64) error { names++; return nil }); err != nil || names != 1 {
			t.Errorf("stalls %t: %d names, %v", stalls, names, err)
		}
	}
}

func TestAWSConventions(t *testing.T) {
	var signed atomic.Value
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signed.Store(r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusForbidden)
	}))
	defer refusing.Close()
	config := filepath.Join(t.TempDir(), "config")
	err := os.WriteFile(config, []byte("[profile p]\nregion = north\nservices = local\naws_access_key_id = me\naws_secret_access_key = s\n"+
		"[profile hung]\nregion = north\nservices = local\ncredential_process = sleep 60\n"+
		"[profile broken]\nregion = north\ncredential_process = false now\n[services local]\ns3 =\n  endpoint_url = "+refusing.URL+"\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"AWS_CONFIG_FILE": config, "AWS_SHARED_CREDENTIALS_FILE": config + ".none", "AWS_PROFILE": "p", "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "",
		"AWS_ENDPOINT_URL": "", "AWS_ENDPOINT_URL_S3": "", "AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "",
		"AWS_WEB_IDENTITY_TOKEN_FILE": "", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "", "AWS_CONTAINER_CREDENTIALS_FULL_URI": "", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	t.Run("a hung process", func(t *testing.T) {
		t.Setenv("AWS_PROFILE", "hung")
		store, err := Open("s3://backups", Options{ProcessTimeout: 100 * time.Millisecond})
		if err == nil {
			err = store.Put(t.Context(), "a", nil)
		}
		if !strings.Contains(fmt.Sprint(err), "timed out") {
			t.Error(err)
		}
	})
	refusal := func() string {
		t.Helper()
		p, err := Open("s3://backups", Options{})
		if err != nil || Endpoint(p) != refusing.URL {
			t.Fatalf("endpoint %q, %v", Endpoint(p), err)
		}
		if _, err = p.Get(t.Context(), "a", 1); err == nil || !strings.Contains(err.Error(), refusing.URL) {
			t.Fatalf("%v", err)
		}
		return err.Error()
	}
	if said := refusal(); !strings.Contains(said, config) || !strings.Contains(signed.Load().(string), "/north/s3/") {
		t.Errorf("%s; signed %q", said, signed.Load())
	}
	t.Setenv("AWS_PROFILE", "broken")
	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1")
	t.Setenv("AWS_ENDPOINT_URL_S3", refusing.URL)
	if said := refusal(); !strings.Contains(said, "no credentials were found") || !strings.Contains(said, "exit status 1") {
		t.Error(said)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "me")
	if _, err := Open("s3://backups", Options{}); err == nil || !strings.Contains(err.Error(), "AWS_SECRET_ACCESS_KEY") {
		t.Errorf("half of the credentials: %v", err)
	}
}

func TestS3UploadIsRetriedFromTheStart(t *testing.T) {
	t.Parallel()
	data := random(8 << 20)
	var puts atomic.Int32
	options := s3Server(t, "backups")
	options.Stall = time.Minute
	s := troubled(t, options, func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if r.Method == http.MethodGet {
			return false
		}
		if r.URL.RawQuery != "" || r.ContentLength != int64(len(data)) || r.Header.Get("X-Amz-Content-Sha256") != "UNSIGNED-PAYLOAD" ||
			!strings.Contains(r.Header.Get("Authorization"), "content-md5") {
			t.Errorf("not one plain PUT with a signed sum: %s %v", r.URL, r.Header)
		}
		switch puts.Add(1) {
		case 1:
			_, _ = io.CopyN(io.Discard, r.Body, 1<<20)
			panic(http.ErrAbortHandler)
		case 2: // while the client is still sending
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		}
		return false
	})
	noError(t, s.Upload(t.Context(), "a", section(data), md5.Sum(data)))
	wantObject(t, s, "a", data)
}

func TestS3NoticesAnIgnoredRange(t *testing.T) {
	for _, instead := range [][]string{nil, {"bytes=1-2"}} {
		s := troubled(t, s3Server(t, "backups"), func(_ http.ResponseWriter, r *http.Request, _ http.Handler) bool {
			r.Header["Range"] = instead
			return false
		})
		noError(t, s.Put(t.Context(), "a", random(10)))
		if err := s.ReadRange(t.Context(), "a", make([]byte, 2), 3); err == nil || !strings.Contains(err.Error(), "Range header") {
			t.Errorf("%q: %v", instead, err)
		}
	}
}

func TestS3KeepsConnections(t *testing.T) {
	const parallel = 64
	var arrived [2]sync.WaitGroup
	var requests, connections atomic.Int32
	var clients sync.Map
	options := s3Server(t, "backups")
	options.Stall = time.Minute
	s := troubled(t, options, func(_ http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		if _, known := clients.LoadOrStore(r.RemoteAddr, true); !known {
			connections.Add(1)
		}
		if r.Method == http.MethodGet {
			round := &arrived[(requests.Add(1)-1)/parallel]
			round.Done()
			round.Wait()
		}
		return false
	})
	noError(t, s.Put(t.Context(), "a", random(10)))
	for round := range arrived {
		arrived[round].Add(parallel)
		var readers sync.WaitGroup
		for range parallel {
			readers.Go(func() { wantError(t, s.ReadRange(t.Context(), "a", make([]byte, 2), 3), nil) })
		}
		readers.Wait()
	}
	if n := connections.Load(); n > parallel*3/2 {
		t.Errorf("%d connections", n)
	}
}

func TestS3ErrorsHideCredentials(t *testing.T) {
	t.Setenv("AWS_SESSION_TOKEN", "the-session-token")
	s := troubled(t, s3Server(t, "backups"), func(w http.ResponseWriter, r *http.Request, _ http.Handler) bool {
		http.Error(w, "bad header "+r.Header.Get("X-Amz-Security-Token"), http.StatusBadRequest)
		return true
	})
	for _, call := range calls(t.Context(), s) {
		if err := call(); err == nil || !strings.Contains(err.Error(), "bad header [redacted]") {
			t.Error(err)
		}
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// endless is a reader that leaves the buffer as it is.
type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestStallGuardWaitsForDigestion(t *testing.T) {
	for _, c := range []struct {
		size, taken int64
		silence     time.Duration
		ok          bool
	}{
		{1 << 30, 1 << 30, 4 * time.Minute, true},
		{1 << 30, 1 << 30, 5 * time.Minute, false},
		{1 << 30, 1 << 20, time.Minute, false},
		{1 << 20, 1 << 20, time.Minute, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			guard := stallGuard{roundTripper(func(r *http.Request) (*http.Response, error) {
				_, _ = io.CopyN(io.Discard, r.Body, c.taken)
				time.Sleep(c.silence)
				return &http.Response{Body: http.NoBody}, r.Context().Err()
			}), 30 * time.Second}
			if _, err := guard.RoundTrip(&http.Request{Body: io.NopCloser(endless{}), ContentLength: c.size}); (err == nil) != c.ok {
				t.Errorf("%+v: %v", c, err)
			}
		})
	}
}
