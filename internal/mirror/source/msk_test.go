package source

import (
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

// These names are never resolved: the connector dials the test's broker.
const mskHost, customHost = "b-1.test.c2.kafka.eu-west-3.amazonaws.com", "kafka.test"

// verifyLogin checks a login as a presigned request of Signature Version 4, and returns its key id. The key
// ID has the secret ID-secret, and if it begins with ASIA, the session token ID+/=.
func verifyLogin(message []byte, host string) (id string, _ error) {
	var got map[string]string
	if err := json.Unmarshal(message, &got); err != nil {
		return "", err
	}
	signed, err := time.Parse("20060102T150405Z", got["x-amz-date"])
	if err != nil || time.Since(signed).Abs() > 15*time.Minute || got["version"] != "2020_10_22" || got["host"] != host {
		return "", errors.New("malformed login")
	}
	id, _, _ = strings.Cut(got["x-amz-credential"], "/")
	scope := signed.Format("20060102") + "/eu-west-3/kafka-cluster/aws4_request"
	query := url.Values{
		"Action": {"kafka-cluster:Connect"}, "X-Amz-Algorithm": {"AWS4-HMAC-SHA256"}, "X-Amz-Credential": {id + "/" + scope},
		"X-Amz-Date": {got["x-amz-date"]}, "X-Amz-Expires": {got["x-amz-expires"]}, "X-Amz-SignedHeaders": {"host"},
	}
	if strings.HasPrefix(id, "ASIA") {
		query.Set("X-Amz-Security-Token", id+"+/=")
	}
	for name := range query {
		if got[strings.ToLower(name)] != query.Get(name) {
			return "", errors.New("wrong " + name)
		}
	}
	request := fmt.Appendf(nil, "GET\n/\n%s\nhost:%s\n\nhost\n%x", query.Encode(), host, sha256.Sum256(nil))
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", got["x-amz-date"], scope, sha256.Sum256(request))
	sum := []byte("AWS4" + id + "-secret")
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(part))
		sum = mac.Sum(nil)
	}
	if fmt.Sprintf("%x", sum) != got["x-amz-signature"] {
		return "", errors.New("wrong signature")
	}
	return id, nil
}

// mskBroker requires the IAM login, and reports the key id of a connection as its cluster id.
func mskBroker(t *testing.T, host string) string {
	return testkafka.Listen(t, func() testkafka.Handler {
		var id string
		return func(req kmsg.Request, response kmsg.Response) bool {
			switch resp := response.(type) {
			case *kmsg.SASLHandshakeResponse:
				return req.(*kmsg.SASLHandshakeRequest).Mechanism == "AWS_MSK_IAM"
			case *kmsg.SASLAuthenticateResponse:
				var err error
				if id, err = verifyLogin(req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes, host); err != nil {
					resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(err.Error())
				}
				resp.SASLAuthBytes = []byte(`{"version":"2020_10_22","request-id":"1"}`)
			case *kmsg.MetadataResponse:
				resp.ClusterID, resp.Brokers[0].Host = &id, host
				return id != ""
			}
			return true
		}
	})
}

// connectMSK returns a client of an mskBroker behind TLS. env replaces all AWS settings of the machine.
func connectMSK(t *testing.T, host, settings, env string) (*kgo.Client, error) {
	dir := t.TempDir()
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", dir)
	for entry := range strings.FieldsSeq("AWS_EC2_METADATA_DISABLED=true " + env) {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
	key, cert := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), &x509.Certificate{DNSNames: []string{host}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "ca.pem"), pki.EncodeCertificates(&x509.Certificate{Raw: der}), 0o600),
		os.WriteFile(filepath.Join(dir, "msk.yaml"), []byte("brokers: "+host+":9098\nmechanism: aws_msk_iam\n"+settings), 0o600)); err != nil {
		t.Fatal(err)
	}
	addr := mskBroker(t, host)
	open := func(context.Context, string) (net.Conn, error) {
		broker, err := net.Dial("tcp", addr)
		if err != nil {
			return nil, err
		}
		near, far := net.Pipe()
		server := tls.Server(far, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}})
		go func() { _, _ = io.Copy(broker, server); broker.Close() }()
		go func() { _, _ = io.Copy(server, broker); far.Close() }()
		return near, nil
	}
	client, err := Connector{CredentialsDir: dir, Dial: open}.Connect(cluster.Mirror{From: []string{host + ":9098"}, Credentials: "msk"}, kgo.RequestRetries(0))
	if err == nil {
		t.Cleanup(client.Close)
	}
	return client, err
}

func TestMSKLogin(t *testing.T) {
	f := func(host, settings, env, want string) {
		t.Helper()
		var id string
		client, err := connectMSK(t, host, settings, env)
		if err == nil {
			id, err = Identify(t.Context(), client)
		}
		if got := fmt.Sprintln(id, err); !strings.Contains(got, want) || strings.Contains(got, "-secret") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	const ca, keys, temporary = "ca: ca.pem", "AWS_ACCESS_KEY_ID=AKIA AWS_SECRET_ACCESS_KEY=AKIA-secret", "AWS_ACCESS_KEY_ID=ASIA AWS_SECRET_ACCESS_KEY=ASIA-secret"
	f(mskHost, ca, keys, "AKIA <nil>")
	f(mskHost, ca, keys+"2", "wrong signature")
	f(mskHost, ca, temporary+" AWS_SESSION_TOKEN=ASIA+/=", "ASIA <nil>")
	f(mskHost, ca, temporary, "wrong X-Amz-Security-Token")
	f(mskHost, ca, keys+" AWS_REGION=us-east-1", "AKIA <nil>")
	f(customHost, ca, keys+" AWS_REGION=eu-west-3", "AKIA <nil>")
	f(customHost, ca, keys+" AWS_REGION=us-east-1", "wrong X-Amz-Credential")
	f(customHost, ca, keys, "set AWS_REGION")
	f(mskHost, ca, "", "no credentials were found")
	f(mskHost, ca, "AWS_ACCESS_KEY_ID=AKIA", "set both")
	f(mskHost, "", keys, "needs TLS")
	f(mskHost, ca+"\nuser: u", keys, "remove the user")
}

func TestMSKLoginRenewsKeys(t *testing.T) {
	var issued atomic.Int64
	role := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		n := issued.Add(1)
		expires := time.Now().Add(time.Duration(2*n-3) * time.Hour) // the first have expired
		fmt.Fprintf(w, `{"AccessKeyId":"ASIA%d","SecretAccessKey":"ASIA%[1]d-secret","Token":"ASIA%[1]d+/=","Expiration":%q}`, n, expires.Format(time.RFC3339))
	}))
	defer role.Close()
	client, err := connectMSK(t, mskHost, "ca: ca.pem", "AWS_CONTAINER_CREDENTIALS_FULL_URI="+role.URL)
	if err != nil {
		t.Fatal(err)
	}
	for i, connection := range []kmsg.Requestor{client.SeedBrokers()[0], client.Broker(0)} {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), connection)
		if err != nil || *resp.ClusterID != fmt.Sprint("ASIA", i+1) {
			t.Fatalf("connection %d: %+v, %v", i, resp, err)
		}
	}
	if _, err := kmsg.NewPtrFetchRequest().RequestWith(t.Context(), client.Broker(0)); err != nil || issued.Load() != 2 { // a third connection
		t.Errorf("keys were issued %d times: %v", issued.Load(), err)
	}
}
