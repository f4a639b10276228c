package objstore

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// issuer is a container's and a machine's role, whose key ids count the requests for them.
// It runs outside a test's bubble, so the test says when keys expire.
type issuer struct {
	down     atomic.Bool
	expires  atomic.Int64
	requests atomic.Int64
}

const machineRole = "AWS_CONTAINER_CREDENTIALS_FULL_URI= AWS_EC2_METADATA_DISABLED=false"

func startIssuer(t *testing.T, env string) *issuer {
	i := new(issuer)
	server := httptest.NewServer(i)
	t.Cleanup(server.Close)
	setAWSEnv(t, server.URL, strings.Fields(env)...)
	return i
}

func (i *issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method == http.MethodPut: // no IMDSv2, of which the SDK warns
		w.WriteHeader(http.StatusNotFound)
	case strings.HasSuffix(r.URL.Path, "/"):
		fmt.Fprint(w, "role")
	case i.down.Load():
		i.requests.Add(1)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(w, `{"code":"Outage","message":"status 400"}`)
	default:
		fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"%d","SecretAccessKey":"s","Expiration":%q}`,
			i.requests.Add(1), time.Unix(i.expires.Load(), 0).UTC().Format(time.RFC3339))
	}
}

func (i *issuer) issueFor(d time.Duration) { i.expires.Store(time.Now().Add(d).Unix()) }

func loadS3Credentials(t *testing.T) *awsCredentials {
	t.Helper()
	found, err := loadAWS("", 0)
	noError(t, err)
	return newS3Credentials(found)
}

func TestCredentialsOutlastAFailedRenewal(t *testing.T) {
	for _, env := range []string{"", machineRole} {
		role := startIssuer(t, env)
		synctest.Test(t, func(t *testing.T) {
			c := loadS3Credentials(t)
			after := func(d time.Duration, id string, fails bool, requests int64) {
				t.Helper()
				time.Sleep(d)
				v, err := c.Retrieve()
				expect.That(env, v.AccessKeyID, err != nil, role.requests.Load()).Is(t, env, id, fails, requests)
			}
			role.issueFor(time.Hour)
			after(0, "1", false, 1)
			role.down.Store(true)
			after(40*time.Minute, "1", false, 1)
			after(16*time.Minute, "1", false, 2)
			after(30*time.Second, "1", false, 2)
			after(208*time.Second, "1", false, 3)
			after(time.Second, "1", false, 3)
			after(time.Second, "1", true, 4)
			if said := c.refused(); !strings.Contains(said, " 400") {
				t.Errorf("not the issuer's error: %s", said)
			}
			role.down.Store(false)
			role.issueFor(time.Hour)
			after(time.Second, "1", true, 4)
			after(searchPause, "5", false, 5)
		})
	}
}

func TestShortLivedKeysSpareTheIssuer(t *testing.T) {
	for life, want := range map[time.Duration]int64{4 * time.Minute: 2, 30 * time.Second: 2, -time.Hour: 3} {
		role := startIssuer(t, "")
		synctest.Test(t, func(t *testing.T) {
			c := loadS3Credentials(t)
			role.issueFor(life)
			for range 100 {
				_, err := c.Retrieve()
				noError(t, err)
				time.Sleep(searchPause / 50)
			}
			expect.That(life, role.requests.Load()).Is(t, life, want)
		})
	}
}

func TestARefusalEndsAnonymousRequests(t *testing.T) {
	role := startIssuer(t, machineRole)
	synctest.Test(t, func(t *testing.T) {
		c := loadS3Credentials(t)
		role.issueFor(time.Hour)
		role.down.Store(true)
		for range 2 {
			v, err := c.Retrieve()
			expect.That(v.SignerType.IsAnonymous(), err, role.requests.Load()).Is(t, true, nil, int64(1))
			role.down.Store(false)
			time.Sleep(searchPause)
		}
		expect.That(strings.HasPrefix(c.refused(), "no credentials were found")).Is(t, true)
		v, err := c.Retrieve()
		expect.That(v.AccessKeyID, err).Is(t, "2", nil)
	})
}

func TestARefusalBringsTheFilesNewKeys(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	role := startIssuer(t, "AWS_SHARED_CREDENTIALS_FILE="+file)
	const keys = "[default]\naws_secret_access_key = s\naws_access_key_id = "
	for code, status := range map[string]int{"InvalidAccessKeyId": http.StatusForbidden, "ExpiredToken": http.StatusBadRequest} {
		synctest.Test(t, func(t *testing.T) {
			noError(t, os.WriteFile(file, []byte(keys+"old"), 0o600))
			s, err := Open("s3://backups", Options{Endpoint: scriptedEndpoint, Region: "north", Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
				response := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, Request: r}
				if strings.Contains(r.Header.Get("Authorization"), "Credential=old/") {
					refuse(response, status, code)
				}
				return response, nil
			})})
			noError(t, err)
			f := func(text string, want any) {
				t.Helper()
				noError(t, os.WriteFile(file, []byte(text), 0o600))
				time.Sleep(searchPause)
				expect.That(code, s.Put(t.Context(), "a", nil), role.requests.Load()).Is(t, code, want, int64(0))
			}
			f(keys+"old", expect.Error)
			f("", expect.Error)
			f(keys+"new", nil)
		})
	}
}

func TestTheSDKWritesNoLog(t *testing.T) {
	role := startIssuer(t, machineRole)
	role.issueFor(time.Hour)
	log, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	noError(t, err)
	defer log.Close()
	defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
	os.Stderr = log
	keys, err := loadS3Credentials(t).get()
	noError(t, err)
	written, err := os.ReadFile(log.Name())
	expect.That(keys.AccessKeyID, string(written), err).Is(t, "1", "", nil)
}
