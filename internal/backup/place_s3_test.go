package backup

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// troubled puts a proxy before a store. trouble may take over a request.
func troubled(t *testing.T, store S3Options, trouble func(w http.ResponseWriter, r *http.Request, proxy http.Handler) bool) Place {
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
	store.Endpoint, store.Stall = server.URL, 300*time.Millisecond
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
		if _, err := p.Get(t.Context(), "data/a", 99_999); !errors.Is(err, errTooLong) {
			t.Errorf("stalls %t: beyond the limit: %v", stalls, err)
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
	refusal := func() string {
		t.Helper()
		p, err := Open("s3://backups", S3Options{})
		if err != nil || Endpoint(p) != refusing.URL {
			t.Fatalf("endpoint %q, %v", Endpoint(p), err)
		}
		if _, err = p.Get(t.Context(), "a", 1); err == nil || !strings.Contains(err.Error(), refusing.URL) {
			t.Fatalf("%v", err)
		}
		return err.Error()
	}
	if said := refusal(); !strings.Contains(said, "profile p of "+config) || !strings.Contains(signed.Load().(string), "/north/s3/") {
		t.Errorf("%s; signed %q", said, signed.Load())
	}
	t.Setenv("AWS_PROFILE", "broken")
	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1")
	t.Setenv("AWS_ENDPOINT_URL_S3", refusing.URL)
	if said := refusal(); !strings.Contains(said, "no credentials were found") || !strings.Contains(said, "exit status 1") {
		t.Error(said)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "me")
	if _, err := Open("s3://backups", S3Options{}); err == nil || !strings.Contains(err.Error(), "AWS_SECRET_ACCESS_KEY") {
		t.Errorf("half of the credentials: %v", err)
	}
}
