package access

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/audit"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

const password = "correct horse"

var (
	quiet = slog.New(slog.DiscardHandler)
	host  = netip.MustParseAddr("10.0.0.1")

	stranger  = Origin{Entry: EntryKafka, Host: host, Encrypted: true}
	certified = Origin{Host: host, Encrypted: true, Subject: "CN=carol,O=shop", CommonName: "carol", NotAfter: time.Now().Add(24 * time.Hour)}
	node      = Origin{Encrypted: true, Identity: pki.NodeIdentity(2)}
	gateway   = Origin{Encrypted: true, Identity: pki.Identity{Role: auth.Gateway, Name: "edge"}}

	account = sync.OnceValues(func() (auth.User, error) { return auth.NewUser(password) })
)

// rig is a gate with the users admin, a superuser, and alice, who may read the topic "t".
type rig struct {
	*Gate
	t      *testing.T
	clock  time.Time
	policy *auth.Policy
	audit  bytes.Buffer
}

func newRig(t *testing.T, opts Options) *rig {
	t.Helper()
	r := &rig{t: t, clock: time.Now()}
	r.setUsers("admin", "alice")
	opts.Policy, opts.Now = func() *auth.Policy { return r.policy }, func() time.Time { return r.clock }
	opts.SuperUsers, opts.DenyFile, opts.Logger = []string{"User:admin"}, filepath.Join(t.TempDir(), "deny"), quiet
	opts.Audit = audit.New(&r.audit, opts.Now, quiet)
	var err error
	if r.Gate, err = New(opts); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *rig) setUsers(names ...string) {
	u, err := account()
	if err != nil {
		r.t.Fatal(err)
	}
	users := make(map[string]auth.User)
	for _, name := range names {
		users[name] = u
	}
	r.policy = auth.NewPolicy(users, []auth.ACL{
		{Permission: auth.Allow, Principal: "User:alice", Host: "*", Operation: auth.Read, Type: auth.TopicType, Name: "t", Pattern: auth.Literal},
	}, nil)
}

func (r *rig) ban(text string) {
	r.t.Helper()
	if err := errors.Join(os.WriteFile(r.opts.DenyFile, []byte(text), 0o600), r.readDenyFile()); err != nil {
		r.t.Fatal(err)
	}
}

// recorded returns the audit log's lines since the last call.
func (r *rig) recorded() string {
	ctx, cancel := context.WithCancel(r.t.Context())
	cancel()
	r.opts.Audit.Run(ctx)
	defer r.audit.Reset()
	return r.audit.String()
}

// logIn runs a mechanism of one message.
func (r *rig) logIn(from Origin, mechanism, message string) (*auth.Caller, error) {
	exchange, err := r.Begin(r.t.Context(), from, mechanism)
	if err != nil {
		return nil, err
	}
	defer exchange.Close()
	_, c, err := exchange.Step(r.t.Context(), []byte(message))
	return c, err
}

func (r *rig) user(name string) *auth.Caller {
	r.t.Helper()
	c, err := r.logIn(stranger, auth.Plain, plain(name, password))
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

func plain(user, password string) string { return "\x00" + user + "\x00" + password }

func jsonOf(t testing.TB, value any) []byte {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// fails expects an error of type E that has a text.
func fails[E error](t *testing.T, err error, text string) {
	t.Helper()
	if _, ok := errors.AsType[E](err); !ok || !strings.Contains(err.Error(), text) {
		t.Errorf("got %T %v, want %T %q", err, err, *new(E), text)
	}
}
