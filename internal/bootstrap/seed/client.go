package seed

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const (
	statusTimeout = 3 * time.Second
	issueTimeout  = 15 * time.Second // the node may have to ask several holders of the CA's key
	maxResponse   = 1 << 20
)

// Client asks seeds. It authenticates them by Secret or by Keyring, and uses plaintext with neither.
type Client struct {
	Seeds   []string
	Cluster string
	Dial    dial.Func
	Secret  Secret
	Keyring *tlsnet.Keyring
}

// Answer is a seed's Status, or why there is none.
type Answer struct {
	Addr string
	Status
	Err error
}

// Ask returns an answer for each seed, in their order.
func (c *Client) Ask(ctx context.Context) []Answer {
	ctx, cancel := dial.WithTimeout(ctx, statusTimeout)
	defer cancel()
	answers := make([]Answer, len(c.Seeds))
	var wg sync.WaitGroup
	for i, addr := range c.Seeds {
		wg.Go(func() {
			var s Status
			err := c.call(ctx, addr, PathStatus, nil, &s)
			if err == nil && s.Cluster != c.Cluster {
				err = fmt.Errorf("its cluster is named %q, and --cluster is %q", s.Cluster, c.Cluster)
			}
			if answers[i] = (Answer{Addr: addr, Err: err}); err == nil {
				answers[i].Status = s
			}
		})
	}
	wg.Wait()
	return answers
}

// Token exchanges the secret for a join token.
func (c *Client) Token(ctx context.Context, addr string) (string, error) {
	var token enroll.JoinToken
	if err := c.call(ctx, addr, PathToken, struct{}{}, &token); err != nil {
		return "", fmt.Errorf("get a certificate from %s: %w", addr, err)
	}
	return token.Token, nil
}

// FetchCA returns the CAs of a node that proves the join secret, in PEM.
func FetchCA(ctx context.Context, httpAddr, joinSecretFile string) ([]byte, error) {
	c := Client{Dial: dial.TCP(statusTimeout), Secret: Secret(joinSecretFile)}
	if err := c.Secret.Check(); err != nil {
		return nil, err
	}
	var s Status
	if err := c.call(ctx, httpAddr, PathStatus, nil, &s); err != nil {
		return nil, fmt.Errorf("%s: %w", httpAddr, err)
	}
	if s.CA == "" {
		return nil, fmt.Errorf("%s has not joined a cluster yet", httpAddr)
	}
	return []byte(s.CA), nil
}

// call sends a GET, or a POST if there is a body. The body must not be confidential, because the
// node proves the secret only in its response.
func (c *Client) call(ctx context.Context, addr, path string, in, out any) (err error) {
	ctx, cancel := dial.WithTimeout(ctx, issueTimeout)
	defer cancel()
	req := adminclient.Request{Addr: addr, Path: path, Header: make(http.Header)}
	if in != nil {
		req.Method = http.MethodPost
		if req.Body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	conn, err := c.Keyring.Dial(c.Dial, tlsnet.Target{})(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	var expected []string
	if c.Secret != "" {
		session := tls.Client(conn, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}) // the proof authenticates the node
		if err := session.HandshakeContext(ctx); err != nil {
			return fmt.Errorf("%w; check that this is the HTTP port of a secured node", err)
		}
		if req.Header[headerProof], expected, err = c.Secret.proofs(session.ConnectionState()); err != nil {
			return err
		}
		conn = session
	}
	resp, err := adminclient.Once(func(context.Context, string) (net.Conn, error) { return conn, nil }).Do(ctx, req, maxResponse)
	switch {
	case err != nil:
		return fmt.Errorf("%w; check that this is a node's HTTP port", err)
	case resp.Code != http.StatusOK:
		return refusal(resp)
	case c.Secret != "" && match(expected, resp.Header) < 0:
		return ErrNoProof
	}
	if err := json.Unmarshal(resp.Body, out); err != nil {
		return fmt.Errorf("the response is not from a node: %w", err)
	}
	return nil
}

func refusal(resp adminclient.Response) error {
	text := strings.TrimSpace(string(resp.Body))
	switch {
	case resp.Code == http.StatusNotFound:
		return errors.New("it is not a node: give a node's HTTP address")
	case text == tlsnet.PlaintextRefusal:
		return errors.New("it is secured: give this node --join-secret-file or --tls-cert")
	}
	var e enroll.Error
	_ = json.Unmarshal(resp.Body, &e) // a starting node answers in plain text
	return fmt.Errorf("%.300s", cmp.Or(e.Text, text, resp.Status))
}
