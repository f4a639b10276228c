package dashboard

import (
	"cmp"
	"context"
	"errors"
	"io"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/quota"
)

// An action that any node serves goes through this node's Kafka server as the viewer, so that the
// ACLs, the validation and the audit log are those of Kafka clients. One that needs a partition's
// leader or a group's coordinator is authorized and audited here, and made with the node's rights.

const (
	actionTimeout = 20 * time.Second
	maxAction     = 1 << 20 // bytes of a request
)

// badRequest is an error of the one who asks.
type badRequest struct{ error }

// call is one request of a viewer.
type call struct {
	d      *Dashboard
	caller auth.Caller
	name   string // for the audit log
}

func (d *Dashboard) call(r *http.Request) *call {
	return &call{d, auth.CallerOf(r.Context()), r.Method + " " + r.URL.Path}
}

func (c *call) authorize(op auth.Operation, r auth.Resource) error {
	return c.d.opts.Gate.Authorize(&c.caller, c.name, op, r)
}

// audit records a change that was made with the node's rights, and returns its error.
func (c *call) audit(r auth.Resource, detail string, err error) error {
	c.d.opts.Gate.Changed(&c.caller, c.name, r.String(), detail, err)
	return err
}

// asViewer runs f with a client whose every connection leads to this node.
func (c *call) asViewer(f func(*kadm.Client, *kgo.Client) error) error {
	opts, err := c.d.kafka.options()
	if err != nil || c.d.opts.Connect == nil {
		return cmp.Or(err, errors.New("this node has no Kafka server"))
	}
	client, err := dial.Kafka(func(context.Context, string) (net.Conn, error) { return c.d.opts.Connect(c.caller), nil }, opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	return f(kadm.NewClient(client), client)
}

// withheld says why a request's sender is offered no actions, or is empty.
func (d *Dashboard) withheld(r *http.Request) string {
	from, _ := netip.ParseAddrPort(r.RemoteAddr)
	proxied := r.Header.Get("Forwarded")+r.Header.Get("X-Forwarded-For")+r.Header.Get("X-Real-Ip") != ""
	if d.opts.AllowActions || d.opts.Gate != nil && !d.opts.Gate.ReportOnly() || from.Addr().Unmap().IsLoopback() && !proxied {
		return ""
	}
	return "This node enforces no ACLs, so the console is read-only from other machines. Secure the cluster, or start the node with --http-allow-actions."
}

func (d *Dashboard) actionRoutes(mux *http.ServeMux) {
	for name, h := range map[string]http.HandlerFunc{
		"create-topic": action(d, createTopic), "alter-topic": action(d, alterTopic), "produce": action(d, produce),
		"reset-group": action(d, resetGroup), "drain": action(d, drain), "move-partition": action(d, movePartition),
		"delete-topic": action(d, deleteTopic), "empty-topic": action(d, emptyTopic), "delete-group": action(d, deleteGroup),
		"redrive": action(d, redriveLetters), "alter-group": action(d, alterGroup),
		"set-quota": action(d, setQuota), "abort-transaction": action(d, abortTransaction),
		"disconnect-clients": action(d, disconnectClients),
		"set-user":           action(d, setUser), "delete-user": action(d, deleteUser), "create-acl": action(d, createACL), "delete-acl": action(d, deleteACL),
	} {
		mux.HandleFunc("POST /api/dashboard/"+name, d.guard(h))
	}
}

// action serves a change. Each one authorizes itself.
func action[T any](d *Dashboard, do func(context.Context, *call, T) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if why := d.withheld(r); why != "" {
			refuse(w, http.StatusForbidden, why, "")
			return
		}
		var in T
		if err := readBody(w, r, &in); err != nil {
			respond(w, nil, err)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
		defer cancel()
		c := d.call(r)
		out, err := do(ctx, c, in)
		d.opts.Logger.Info("console action", "action", r.URL.Path, "principal", c.caller.Principal, "remote", r.RemoteAddr, "err", err)
		respond(w, cmp.Or[any](out, struct{}{}), err)
	}
}

// readBody insists on a content type that no HTML form of another site can send.
func readBody(w http.ResponseWriter, r *http.Request, into any) error {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return badRequest{errors.New("send Content-Type: application/json")}
	}
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxAction))
	if err == nil {
		err = textio.UnmarshalStrict(data, into)
	}
	if err != nil {
		return badRequest{err}
	}
	return nil
}

func respond(w http.ResponseWriter, value any, err error) {
	code, coded := errors.AsType[*kerr.Error](err)
	denial, denied := errors.AsType[*access.DeniedError](err)
	switch {
	case err == nil:
		reply(w, http.StatusOK, value)
	case denied && denial.UnknownGroups: // no ACL can outweigh a deny
		refuse(w, http.StatusForbidden, "Denied: "+err.Error(), "log in again, or ask an administrator to check the provider's settings")
	case denied, coded && strings.HasSuffix(code.Message, "_AUTHORIZATION_FAILED"):
		refuse(w, http.StatusForbidden, "Denied: "+err.Error(), "an administrator can grant the permission with an ACL")
	case errors.Is(err, quota.ErrExceeded):
		refuse(w, http.StatusTooManyRequests, err.Error(), "wait, or ask an administrator for a higher quota")
	case errors.As(err, new(unknownError)), errors.Is(err, kerr.UnknownTopicOrPartition):
		refuse(w, http.StatusNotFound, err.Error(), "")
	case errors.As(err, new(badRequest)), errors.As(err, new(config.Invalid)), coded && !code.Retriable:
		refuse(w, http.StatusBadRequest, err.Error(), "")
	default:
		refuse(w, http.StatusServiceUnavailable, err.Error(), "check whether it took effect before you retry")
	}
}

type drainRequest struct {
	Node int32 `json:"node"`
	Undo bool  `json:"undo"`
}

func drain(ctx context.Context, c *call, in drainRequest) (any, error) {
	op := cluster.Op{Kind: cluster.OpDrain, Node: in.Node}
	if in.Undo {
		op.Kind = cluster.OpUndrain
	}
	return c.submit(ctx, op)
}

type moveRequest struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"` // the preferred leader first
}

func movePartition(ctx context.Context, c *call, in moveRequest) (any, error) {
	return c.submit(ctx, cluster.Op{Kind: cluster.OpMove, Topic: in.Topic, Partition: in.Partition, Replicas: in.Replicas})
}

// submit starts an operation, and returns its id.
func (c *call) submit(ctx context.Context, op cluster.Op) (any, error) {
	if err := c.authorize(auth.Alter, auth.Cluster()); err != nil {
		return nil, err
	}
	if err := op.Sensible(); err != nil {
		return nil, badRequest{err}
	}
	id, err := c.d.opts.Submit(ctx, op)
	return map[string]string{"id": id}, c.audit(auth.Cluster(), health.Title(op), err)
}
