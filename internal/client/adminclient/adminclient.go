// Package adminclient sends requests to the administrative HTTP routes of a node.
package adminclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/security/guard"
)

// Client is safe for concurrent use.
type Client struct {
	http *http.Client
	// Of Secured.
	https         bool
	authorization func() (string, error)
}

// New returns a client for nodes at their own addresses. It follows no redirects.
func New(transport *http.Transport) *Client {
	return &Client{http: &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// Once is New for rare requests. It keeps no connection open.
func Once(open dial.Func) *Client {
	transport := dial.HTTP(open)
	transport.DisableKeepAlives = true
	return New(transport)
}

// Proxied returns a client for addresses that people give. It uses the proxy that the
// environment names, and follows redirects.
func Proxied(open dial.Func) *Client {
	transport := dial.HTTP(open)
	transport.Proxy = http.ProxyFromEnvironment
	return &Client{http: &http.Client{Transport: transport}}
}

// Secured is Proxied with TLS for addresses that name no scheme. It follows no redirects, and sends
// the Authorization header, if that is not empty, only over TLS.
func Secured(open dial.Func, cfg *tls.Config, authorization func() (string, error)) *Client {
	transport := dial.HTTP(open)
	transport.Proxy, transport.TLSClientConfig = http.ProxyFromEnvironment, cfg
	c := New(transport)
	c.https, c.authorization = true, authorization
	return c
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Request goes to one node.
type Request struct {
	Method      string // default GET
	Addr, Path  string // see dial.URL
	ContentType string // default application/json, unless the method is GET
	Header      http.Header
	Body        []byte
}

// AddressError is a Request whose address or path is malformed.
type AddressError struct{ error }

// Open sends a request. The caller closes the response's body.
func (c *Client) Open(ctx context.Context, r Request) (*http.Response, error) {
	if c.https && !strings.Contains(r.Addr, "://") {
		r.Addr = "https://" + r.Addr
	}
	u, err := dial.URL(r.Addr, r.Path)
	if err != nil {
		return nil, AddressError{err}
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, u, bytes.NewReader(r.Body))
	if err != nil {
		return nil, AddressError{err}
	}
	maps.Copy(req.Header, r.Header)
	if c.authorization != nil && req.URL.Scheme == "https" {
		value, err := c.authorization()
		if err != nil {
			return nil, err
		}
		if value != "" {
			req.Header.Set("Authorization", value)
		}
	}
	req.Header.Set(guard.HeaderProgram, "raftsman")
	req.Header.Set("User-Agent", "raftsman") // its client id
	if r.ContentType != "" {
		req.Header.Set("Content-Type", r.ContentType)
	} else if req.Method != http.MethodGet {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := c.http.Do(req)
	if why := (*url.Error)(nil); errors.As(err, &why) {
		err = why.Err // callers name the address
	}
	return resp, err
}

// Response is a response with its whole body.
type Response struct {
	Code   int
	Status string // such as "404 Not Found"
	Header http.Header
	Body   []byte
}

// HeaderMinority marks the responses of a node that has no contact with half of the cluster or more.
const HeaderMinority = "Raftsman-Minority"

// FromMinority reports whether another node may give a better response.
func (r Response) FromMinority() bool { return r.Header.Get(HeaderMinority) != "" }

// Do sends a request and reads the response. A body above limit bytes is an error.
func (c *Client) Do(ctx context.Context, r Request, limit int64) (Response, error) {
	resp, err := c.Open(ctx, r)
	if err != nil {
		return Response{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err == nil && int64(len(body)) > limit {
		err = fmt.Errorf("it answered with more than %d bytes", limit)
	}
	return Response{resp.StatusCode, resp.Status, resp.Header, body}, err
}

// Get returns the body of a path. Any status but 200 is an error.
func (c *Client) Get(ctx context.Context, addr, path string, limit int64) ([]byte, error) {
	resp, err := c.Do(ctx, Request{Addr: addr, Path: path}, limit)
	if err == nil && resp.Code != http.StatusOK {
		err = fmt.Errorf("GET %s: %s", path, resp.Status)
	}
	return resp.Body, err
}
