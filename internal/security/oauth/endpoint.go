package oauth

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/publicca"
)

const (
	maxRedirects = 10
	maxResponse  = 1 << 20
)

// CheckURL refuses an endpoint whose keys could be forged on the way.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	if err == nil {
		addr, _ := netip.ParseAddr(u.Hostname())
		local := u.Hostname() == "localhost" || addr.IsLoopback()
		if u.Scheme == "https" && u.Host != "" || u.Scheme == "http" && local || u.Scheme == "file" && u.Path != "" {
			return nil
		}
	}
	return errors.New("use https://HOST/PATH or file:///PATH; http is only for loopback")
}

// CheckWebURL is CheckURL for an endpoint that cannot be a file.
func CheckWebURL(text string) error {
	if CheckURL(text) != nil || !strings.HasPrefix(strings.ToLower(text), "http") {
		return errors.New("single sign-on needs the provider at https://HOST/PATH; http is only for loopback")
	}
	return nil
}

// newHTTPClient returns a client for the issuer, which trusts the CAs in a file, or else the system's.
func newHTTPClient(ca string) (*http.Client, error) {
	transport := &http.Transport{DialContext: dial.WithNetwork(dial.TCP(fetchTimeout)), Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if ca == "" {
		transport.TLSClientConfig = &tls.Config{RootCAs: publicca.System()}
	} else {
		pool, err := pki.ReadPool(ca)
		if err != nil {
			return nil, fmt.Errorf("--oauth-ca: %w", err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool}
	}
	return &http.Client{Transport: bounded{transport}, CheckRedirect: func(r *http.Request, via []*http.Request) error {
		if len(via) > maxRedirects {
			return fmt.Errorf("the endpoint redirects more than %d times", maxRedirects)
		}
		return CheckURL(r.URL.String())
	}}, nil
}

// bounded cuts responses off after maxResponse bytes.
type bounded struct{ next http.RoundTripper }

func (b bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.next.RoundTrip(r)
	if err == nil {
		resp.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(resp.Body, maxResponse), resp.Body}
	}
	return resp, err
}
