package objstore

import (
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// scriptedEndpoint is never dialled.
const scriptedEndpoint = "https://store.invalid"

func refuse(r *http.Response, status int, code string) {
	r.StatusCode, r.Body = status, bodyThen("<Error><Code>"+code+"</Code></Error>", io.EOF)
}

func TestS3RequestsReachTheirRegion(t *testing.T) {
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_DEFAULT_REGION", "")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	f := func(o Options, region, want string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) { // the signatures have one time
			var sent *http.Request
			s, _ := scripted(t, o, func(_ int, r *http.Response) {
				if sent = r.Request; sent.URL.Query().Has("location") {
					r.Body = bodyThen("<LocationConstraint>"+region+"</LocationConstraint>", io.EOF)
				}
			})
			noError(t, s.Put(t.Context(), "a", []byte{1}))
			signed := signer.SignV4(*sent.Clone(t.Context()), "someone", "something", "", region)
			expect.That(sent.URL.Host+sent.URL.Path, sent.Host, sent.Header["Authorization"]).Is(t, want, sent.URL.Host, signed.Header["Authorization"])
		})
	}
	const amazon = "https://s3.amazonaws.com"
	for _, region := range []string{"us-east-1", "eu-west-1", "xx-new-9"} {
		host := "s3.dualstack." + region + ".amazonaws.com"
		f(Options{Endpoint: amazon, Region: region}, region, "backups."+host+"/a")
		f(Options{Endpoint: amazon}, region, "backups."+host+"/a")
		f(Options{Endpoint: "http://s3." + region + ".amazonaws.com", Addressing: "path"}, region, host+"/backups/a")
	}
	f(Options{Endpoint: amazon, Region: "eusc-de-east-1"}, "eusc-de-east-1", "backups.s3.eusc-de-east-1.amazonaws.eu/a")
	f(Options{Endpoint: scriptedEndpoint}, "north", "store.invalid/backups/a")
	f(Options{Endpoint: scriptedEndpoint, Addressing: "virtual"}, "north", "backups.store.invalid/a")
	synctest.Test(t, func(t *testing.T) {
		s, requests := scripted(t, Options{Endpoint: amazon, Region: "EU West"}, func(int, *http.Response) {})
		err := s.Put(t.Context(), "a", nil)
		expect.That(strings.Contains(fmt.Sprint(err), "--s3-region"), *requests).Is(t, true, 0)
	})
}

func TestS3RequestsEncryptionOnlyForWrites(t *testing.T) {
	for want, o := range map[string]Options{"": {}, "AES256": {SSE: "AES256"}, "aws:kms": {SSE: "aws:kms"}, "aws:kmskey": {SSEKey: "key"}} {
		var got []string
		o.Endpoint, o.Region = scriptedEndpoint, "north"
		s, _ := scripted(t, o, func(_ int, r *http.Response) {
			got = append(got, r.Request.Header.Get("X-Amz-Server-Side-Encryption")+r.Request.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"))
		})
		expect.NoError(t, s.Put(t.Context(), "a", nil), s.Upload(t.Context(), "a", section(nil), md5.Sum(nil)))
		wantObject(t, s, "a", nil)
		expect.That(got).Is(t, []string{want, want, ""})
	}
}

func TestS3RefusesInvalidOptions(t *testing.T) {
	for want, o := range map[string]Options{
		"use AES256": {SSE: "aes"}, "takes no key": {SSE: "AES256", SSEKey: "k"}, "use auto": {Addressing: "dns"}, "IP address": {Addressing: "virtual"},
	} {
		o.Endpoint = "http://127.0.0.1:1"
		if _, err := Open("s3://backups", o); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestOnlyNoSuchKeyIsAMissingObject(t *testing.T) {
	for _, body := range []string{"", "404 page not found", "<html>Not Found</html>", "<Error><Code>NoSuchBucket</Code></Error>"} {
		s, _ := scripted(t, Options{Endpoint: scriptedEndpoint, Region: "north"}, func(_ int, r *http.Response) {
			r.StatusCode, r.Body = http.StatusNotFound, bodyThen(body, io.EOF)
		})
		for _, call := range calls(t.Context(), s) {
			err := call()
			expect.That(body, err, errors.Is(err, fs.ErrNotExist)).Is(t, body, expect.Error, false)
		}
	}
}

func TestS3IsFull(t *testing.T) {
	for code, status := range map[string]int{"XMinioStorageFull": 507, "XMinioAdminBucketQuotaExceeded": 400, "QuotaExceeded": 403, "AccessDenied": 403} {
		s, _ := scripted(t, Options{Endpoint: scriptedEndpoint, Region: "north"}, func(_ int, r *http.Response) {
			r.StatusCode, r.Body = status, bodyThen("<Error><Code>"+code+"</Code></Error>", io.EOF)
		})
		expect.That(code, IsFull(s.Put(t.Context(), "a", nil))).Is(t, code, code != "AccessDenied")
	}
}

func TestS3OutlastsThrottling(t *testing.T) {
	for limit, want := range map[time.Duration]any{0: expect.Error, 30 * time.Second: expect.Error, 2 * time.Minute: nil} {
		synctest.Test(t, func(t *testing.T) {
			var began time.Time
			s, _ := scripted(t, Options{Endpoint: scriptedEndpoint, Region: "north", ThrottleTimeout: limit}, func(_ int, r *http.Response) {
				switch {
				case time.Since(began) < time.Minute:
					refuse(r, http.StatusServiceUnavailable, "SlowDown")
				case r.Request.Method == http.MethodDelete:
					r.StatusCode = http.StatusNoContent
				case r.Request.URL.Query().Has("list-type"):
					r.Body = bodyThen("<ListBucketResult/>", io.EOF)
				default:
					r.Body = bodyThen("1", io.EOF)
				}
			})
			for i, call := range calls(t.Context(), s) {
				began = time.Now()
				expect.That(i, call()).Is(t, i, want)
			}
		})
	}
}
