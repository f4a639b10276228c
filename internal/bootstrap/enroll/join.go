package enroll

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// JoinPatience is how long a new node waits for the first one to come up.
const JoinPatience = 30 * time.Second

const (
	requestTimeout = 10 * time.Second
	maxResponse    = 1 << 20
)

// join gets a first certificate with a token.
func (c *Credentials) join(ctx context.Context) error {
	token, err := pki.ParseToken(c.Token)
	if err != nil {
		return fmt.Errorf("%w; raftsman security join-token makes one", err)
	}
	if c.Via == "" {
		return errors.New("--join-token needs --join HOST:PORT, the HTTP address of a secured node")
	}
	key, request, err := pki.NewRequest()
	if err != nil {
		return err
	}
	for deadline, told := time.Now().Add(JoinPatience), false; ; told = true {
		issued, err := c.askWithToken(ctx, token, Enrollment{Token: c.Token, Node: c.Node, Hosts: c.Hosts, Request: request})
		if err == nil {
			// A CA that this node holds is not the cluster's, or is out of date.
			return errors.Join(os.RemoveAll(c.Dir.authority()), c.Dir.Install(key, issued))
		}
		if refused, ok := errors.AsType[*Error](err); ok && refused.Status != http.StatusServiceUnavailable {
			return fmt.Errorf("get a certificate from %s: %w", c.Via, err)
		}
		if !told {
			c.Logger.Info("waiting for a certificate", "from", c.Via, "err", err)
		}
		if time.Now().After(deadline) || pace.Sleep(ctx, 500*time.Millisecond) != nil {
			return fmt.Errorf("get a certificate from %s: %w; check that --join is the HTTP address of a running node", c.Via, err)
		}
	}
}

// askWithToken sends the token only to a node of the CA whose fingerprint is in it.
func (c *Credentials) askWithToken(ctx context.Context, token pki.Token, e Enrollment) (issued Issued, err error) {
	ctx, cancel := dial.WithTimeout(ctx, requestTimeout)
	defer cancel()
	bundle, err := adminclient.Once(dialTLS(c.Dial, nil)).Get(ctx, c.Via, PathCA, maxResponse)
	if errors.As(err, new(tls.RecordHeaderError)) {
		return issued, refuse(http.StatusBadRequest, "that node is not secured: name one that runs with --secure")
	} else if err != nil {
		return issued, err
	}
	cas, err := pki.ParseCertificates(bundle)
	at := slices.IndexFunc(cas, func(ca *x509.Certificate) bool { return pki.Fingerprint(ca) == token.Fingerprint })
	if err != nil || at < 0 {
		return issued, refuse(http.StatusForbidden, "the join token is for another CA than that node's: raftsman security join-token makes a new one")
	}
	verified := dialTLS(c.Dial, func(state tls.ConnectionState) error {
		chain := state.PeerCertificates
		if _, err := chain[0].Verify(x509.VerifyOptions{Roots: pki.Pool(cas[at]), Intermediates: pki.Pool(chain[1:]...)}); err != nil {
			return err
		}
		if pki.IdentityOf(chain[0], c.Cluster).Role != auth.Node {
			return refuse(http.StatusForbidden, "it is not a node of a cluster named %q: check --cluster", c.Cluster)
		}
		return nil
	})
	return issued, post(ctx, adminclient.Once(verified), c.Via, PathEnroll, e, &issued)
}

// dialTLS trusts whom verify accepts, and with nil anybody.
func dialTLS(open dial.Func, verify func(tls.ConnectionState) error) dial.Func {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		raw, err := open(ctx, addr)
		if err != nil {
			return nil, err
		}
		conn := tls.Client(raw, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, VerifyConnection: verify})
		if err := conn.HandshakeContext(ctx); err != nil {
			raw.Close()
			return nil, err
		}
		return conn, nil
	}
}

// post returns a node's refusal as an *Error.
func post(ctx context.Context, client *adminclient.Client, addr, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	ctx, cancel := dial.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := client.Do(ctx, adminclient.Request{Method: http.MethodPost, Addr: addr, Path: path, Body: body}, maxResponse)
	if err != nil {
		return err
	}
	if resp.Code == http.StatusOK {
		return json.Unmarshal(resp.Body, out)
	}
	refused := &Error{Status: resp.Code, Text: resp.Status}
	_ = json.Unmarshal(resp.Body, refused) // else the status has to do
	return refused
}
