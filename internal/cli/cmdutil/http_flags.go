package cmdutil

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/httpapi"
)

// HTTPFlags say how to reach a node through HTTP.
type HTTPFlags struct {
	found      resolved
	namedBy    string // where the addresses come from, if not from the usual flags
	preferred  int    // the one that answered last, to be asked first
	noMajority bool   // a search has found only nodes in a minority, and is not repeated
	inDoubt    bool   // a node may have carried out the last request without saying so
	// SkipNotFound makes Call ask the next node after a 404, for objects that a lagging node may not know.
	SkipNotFound bool
	// NodeTimeout, unless it is 0, is how long each node may take to respond.
	NodeTimeout time.Duration
}

// HTTPAt reaches the node at one address, whatever the command line says.
func HTTPAt(addr string) *HTTPFlags { return &HTTPFlags{found: resolved{addrs: []string{addr}}} }

func (h *HTTPFlags) Bind(cmd *cobra.Command) { bindAddresses(cmd, httpPort) }

const (
	// MaxResponse bounds what is read from a node: cluster.json of a large cluster.
	MaxResponse = 64 << 20
	// nextTimeout is how long a node may take while there is another one to ask.
	nextTimeout = 5 * time.Second
)

// UnreachableError says that no node answered.
type UnreachableError struct{ error }

func (e UnreachableError) Unwrap() error { return e.error }

// responseError is an answer that is none.
type responseError struct {
	status       int
	request      string // "GET /ops"
	said         httpapi.Error
	unknownRoute bool // a 404 without a reason
}

func (e *responseError) Error() string {
	if e.said.Remedy != "" {
		return e.said.Error()
	}
	if e.unknownRoute {
		return e.request + ": 404, the server has no such route; give --http the address of a node of this version, and not of a gateway"
	}
	return fmt.Sprintf("%s: %d %s", e.request, e.status, e.said.Text)
}

// HasStatus says whether a node gave an answer with this status.
func HasStatus(err error, status int) bool {
	var e *responseError
	return errors.As(err, &e) && e.status == status
}

// Addresses are those that were given, or else those of the given brokers.
func (h *HTTPFlags) Addresses(cmd *cobra.Command) ([]string, error) {
	return h.found.addresses(cmd, httpPort)
}

// OneNode makes the flags mean a single node, which is the local one unless its HTTP address or
// exactly one broker was given. It suits a probe that inherits the variables of a whole cluster.
func (h *HTTPFlags) OneNode(cmd *cobra.Command) {
	if addrs, of, _ := givenAddresses(cmd, httpPort); of == kafkaPort && len(addrs) > 1 && !flagAddresses(cmd).any() && !ProfileOnCommandLine(cmd) {
		h.found.addrs = []string{ports[httpPort].standard}
	}
}

// IsRefusal reports whether a node gave an answer that a retry will not change.
func IsRefusal(err error) bool {
	e, ok := errors.AsType[*responseError](err)
	return ok && e.status/100 == 4 && e.status != http.StatusRequestTimeout && e.status != http.StatusTooManyRequests
}

// Get asks the first node that answers for a path and returns the answer's
// status and body.
func (h *HTTPFlags) Get(cmd *cobra.Command, path string, timeout time.Duration) (status int, body []byte, err error) {
	return h.request(cmd, http.MethodGet, path, nil, timeout, false, func(int) bool { return true })
}

// request tries the addresses in turn until one gives an answer that is good enough,
// and returns the last answer if none was. With majority, a node in a minority counts only if no other
// answers, so the request must be safe to repeat.
func (h *HTTPFlags) request(cmd *cobra.Command, method, path string, send []byte, timeout time.Duration, majority bool, enough func(status int) bool) (status int, body []byte, err error) {
	addrs, err := h.Addresses(cmd)
	if err != nil {
		return 0, nil, err
	}
	defer output.Waiting(cmd, "a node's answer")()
	var failed []string
	var fallback *adminclient.Response
	first := h.preferred
	h.inDoubt = false
	for i := range addrs {
		at := (first + i) % len(addrs)
		limit := timeout
		if i < len(addrs)-1 {
			limit = min(timeout, nextTimeout)
		}
		if limit = cmp.Or(h.NodeTimeout, limit); fallback != nil {
			limit = min(limit, nextTimeout)
		}
		resp, err := respond(cmd.Context(), adminclient.Request{Method: method, Addr: addrs[at], Path: path, Body: send}, limit)
		s, b := resp.Code, resp.Body
		h.inDoubt = h.inDoubt || mayHaveActed(method, s, err)
		var usage exitcode.UsageError
		switch {
		case err == nil && enough(s) && majority && resp.FromMinority() && !h.noMajority:
			if fallback == nil {
				fallback, h.preferred = &resp, at
			}
		case err == nil && enough(s):
			h.preferred, h.noMajority = at, h.noMajority && resp.FromMinority()
			return s, b, nil
		case err == nil:
			status, body = s, b
		case fallback != nil:
		case errors.As(err, &usage) || cmd.Context().Err() != nil:
			return 0, nil, err
		case securityHint(cmd.Context(), err) != "" && !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET):
			return 0, nil, fmt.Errorf("%s: %w; %s", addrs[at], err, securityHint(cmd.Context(), err))
		default:
			failed = append(failed, fmt.Sprintf("%s: %v", addrs[at], err))
		}
	}
	if fallback != nil {
		h.noMajority = true
		return fallback.Code, fallback.Body, nil
	}
	if status != 0 {
		return status, body, nil
	}
	namedBy := cmp.Or(h.namedBy, "--http or RAFTSMAN_HTTP")
	if len(failed) == 1 {
		return 0, nil, UnreachableError{fmt.Errorf("can't reach the node at %s; is it running? %s name the nodes' HTTP addresses", failed[0], namedBy)}
	}
	return 0, nil, UnreachableError{fmt.Errorf("no node responds:\n  %s\nare they running? %s name the nodes' HTTP addresses", strings.Join(failed, "\n  "), namedBy)}
}

// mayHaveActed reports whether a change has reached a node, and its result is unknown.
func mayHaveActed(method string, status int, err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); method == http.MethodGet || ok && op.Op == "dial" {
		return false
	}
	return err != nil || status == http.StatusServiceUnavailable
}

func RequestOne(cmd *cobra.Command, method, addr, path string, send []byte, timeout time.Duration) (status int, body []byte, err error) {
	return RequestNode(cmd.Context(), method, addr, path, "", send, timeout)
}

// RequestNode sends a request to one node. kind is its content type, by default JSON.
func RequestNode(parent context.Context, method, addr, path, kind string, send []byte, timeout time.Duration) (status int, body []byte, err error) {
	resp, err := respond(parent, adminclient.Request{Method: method, Addr: addr, Path: path, ContentType: kind, Body: send}, timeout)
	return resp.Code, resp.Body, err
}

func respond(parent context.Context, r adminclient.Request, timeout time.Duration) (none adminclient.Response, err error) {
	ctx, cancel := dial.WithTimeout(parent, timeout)
	defer cancel()
	nodes, err := Nodes(parent)
	if err != nil {
		return none, err
	}
	resp, err := nodes.Do(ctx, r, MaxResponse)
	switch {
	case errors.As(err, new(adminclient.AddressError)):
		return none, exitcode.Invalid(fmt.Errorf("--http: %w", err))
	case err != nil && ctx.Err() != nil && parent.Err() == nil:
		return none, fmt.Errorf("no response within %s", timeout)
	case err != nil:
		return none, err
	}
	return resp, nil
}

// MajorityFirst is Addresses, beginning with a node that is not in a minority if one responds.
func (h *HTTPFlags) MajorityFirst(cmd *cobra.Command) ([]string, error) {
	addrs, err := h.Addresses(cmd)
	if len(addrs) > 1 {
		// The caller's own request reports any failure.
		_, _, _ = h.request(cmd, http.MethodGet, "/healthz", nil, nextTimeout, true, func(int) bool { return true })
		addrs = slices.Concat(addrs[h.preferred:], addrs[:h.preferred])
	}
	return addrs, err
}

// GetJSON asks for a path and decodes the answer.
func (h *HTTPFlags) GetJSON(cmd *cobra.Command, path string, into any) error {
	return h.Call(cmd, http.MethodGet, path, nil, into)
}

// Call makes a request and decodes the answer. A node that can't do it now
// (503) is no reason not to ask the next one. Errors: answerError, noAnswerError.
func (h *HTTPFlags) Call(cmd *cobra.Command, method, path string, in, into any) error {
	var send []byte
	if in != nil {
		var err error
		if send, err = json.Marshal(in); err != nil {
			return fmt.Errorf("encode the request: %w", err)
		}
	}
	status, body, err := h.request(cmd, method, path, send, pingTimeout, method == http.MethodGet, func(status int) bool {
		return status != http.StatusServiceUnavailable && (status != http.StatusNotFound || !h.SkipNotFound)
	})
	if err != nil {
		return err
	}
	if status >= 300 {
		e := &responseError{status: status, request: method + " " + path}
		if json.Unmarshal(body, &e.said) != nil || e.said.Text == "" {
			e.said = httpapi.Error{Text: output.FirstLine(body)}
			e.unknownRoute = status == http.StatusNotFound
		}
		if missing := missingInProfile(cmd.Context()); missing != "" && (status == http.StatusUnauthorized || strings.Contains(e.said.Text, "requires TLS")) {
			return fmt.Errorf("%s (%w)", missing, e)
		}
		if h.inDoubt && (status == http.StatusNotFound || status == http.StatusConflict) {
			return fmt.Errorf("%w; this command may have caused that: it asked another node first, and got no result", e)
		}
		return e
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%s %s: not what a raftsman node answers; is --http right? %w", method, path, err)
	}
	return nil
}

// PollInterval is how often a waiting command looks.
const PollInterval = 500 * time.Millisecond
