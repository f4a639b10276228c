package seed

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const (
	askEvery     = 250 * time.Millisecond
	firstWarning = 2 * time.Second
	warnEvery    = 30 * time.Second
)

// WaitOptions describe a node that cannot start without the seeds.
type WaitOptions struct {
	Listener  net.Listener // its HTTP port, which Wait closes
	Empty     bool         // see Status
	Restore   bool         // see Status
	Name      string       // see Status
	ClusterID string       // the only cluster that it may join, if any
	Logger    *slog.Logger
}

// Found is the result of Wait.
type Found struct {
	Create    bool   // this node is to create the cluster; the other fields are empty
	Via       string // a seed that serves the cluster
	ClusterID string
	Token     string // a join token, if the client has a Secret
}

// Wait asks the seeds until one serves the cluster, this node may create it, or ctx ends. Meanwhile
// it answers probes and the other nodes.
func (c *Client) Wait(ctx context.Context, o WaitOptions) (found Found, err error) {
	defer o.Listener.Close()
	keyring := c.Keyring
	if c.Secret != "" {
		if keyring, err = tlsnet.SelfSigned(); err != nil {
			return found, err
		}
	}
	self := Status{Cluster: c.Cluster, Empty: o.Empty, Restore: o.Restore, Name: o.Name, Process: rand.Text()}
	w := &waiter{secured: keyring != nil, secret: c.Secret, status: self, reason: errors.New("none has answered yet")}
	server := http.Server{
		Handler: w, ConnContext: tlsnet.WithConn, ReadTimeout: statusTimeout, WriteTimeout: statusTimeout,
		ErrorLog: slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	defer server.Close()
	serving.Go(func() { _ = server.Serve(keyring.Listen(o.Listener, tlsnet.Port{Plaintext: true})) }) // it ends at Close

	err = retry(ctx, o.Logger, "waiting for the seeds", func() (err error) {
		answers := c.Ask(ctx)
		found, err = c.choose(ctx, self, o.ClusterID, answers)
		w.update(answers[0].Process, err)
		return err
	})
	return found, err
}

func (c *Client) choose(ctx context.Context, self Status, clusterID string, answers []Answer) (Found, error) {
	member, err := Member(answers, clusterID)
	if err != nil {
		return Found{}, err
	}
	if member.Addr == "" {
		err := mayCreate(self, answers)
		return Found{Create: err == nil}, err
	}
	found := Found{Via: member.Addr, ClusterID: member.ClusterID}
	if c.Secret != "" {
		found.Token, err = c.Token(ctx, member.Addr)
	}
	return found, err
}

// retry calls try until it succeeds or ctx ends, and logs an error that lasts.
func retry(ctx context.Context, log *slog.Logger, message string, try func() error) error {
	for warn := time.Now().Add(firstWarning); ; {
		err := try()
		if err == nil {
			return nil
		}
		if time.Now().After(warn) && ctx.Err() == nil {
			warn = time.Now().Add(warnEvery)
			log.Warn(message, "err", err)
		}
		if err := pace.Sleep(ctx, askEvery); err != nil {
			return err
		}
	}
}

// waiter is the HTTP handler of a waiting node.
type waiter struct {
	secured bool
	secret  Secret

	mu     sync.Mutex
	status Status
	reason error
}

func (h *waiter) update(first string, reason error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if reason != nil {
		h.status.First, h.reason = first, reason
	}
}

func (h *waiter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	status, reason := h.status, h.reason
	h.mu.Unlock()
	w.Header().Set("Cache-Control", "no-store")
	switch {
	case r.URL.Path == "/healthz":
		fmt.Fprintln(w, "ok")
	case r.URL.Path != PathStatus:
		http.Error(w, "not ready: waiting for the seeds: "+reason.Error(), http.StatusServiceUnavailable)
	case h.secured && Admit(w, r, h.secret) != nil:
		http.Error(w, "it waits for the seeds, and answers only nodes with its --join-secret-file or CA", http.StatusForbidden)
	default:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(status) // the client has gone
	}
}
