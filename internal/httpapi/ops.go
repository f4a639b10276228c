package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Operator is a cluster as its operators see and change it. The methods that
// change something return when this node sees the change, or soon after; their
// errors are those of cluster.Store.
type Operator interface {
	OpStore
	// Snapshot is that, with what the nodes say of each other. It must not block.
	Snapshot() health.Snapshot
	// Health says what is wrong. It must not block.
	Health(*health.Reader) health.Report
	// StopObstacles returns what depends on a node right now. It must not block.
	StopObstacles(node int32, r *health.Reader) []health.Obstacle
	// PlanResize returns the rest of a resize, or a *health.ResizeError. It must not block.
	PlanResize(size int32, r *health.Reader) (health.Resize, error)
	// CreateOps submits operations in as few etcd transactions as possible.
	CreateOps(ctx context.Context, ops []cluster.NewOp) error
	CancelOp(ctx context.Context, id string) error
	SetRebalance(ctx context.Context, paused bool) error
}

// Operation is an operation with its id.
type Operation struct {
	ID string `json:"id"`
	cluster.Op
}

// OpRequest is the body of POST /ops: what an operator may say of an operation.
type OpRequest struct {
	ID        string         `json:"id,omitempty"` // default: one is made up
	Kind      cluster.OpKind `json:"kind"`
	Node      int32          `json:"node,omitempty"`
	Topic     string         `json:"topic,omitempty"`
	Partition int32          `json:"partition,omitempty"`
	Replicas  []int32        `json:"replicas,omitempty"`
	Force     bool           `json:"force,omitempty"`

	ReplicationFactor int16 `json:"replication_factor,omitempty"`
	Shard             int32 `json:"shard,omitempty"` // in place of Topic and Partition

	Shards    []int32 `json:"shards,omitempty"`     // merge
	AllTopics bool    `json:"all_topics,omitempty"` // merge
}

// Switch is the body of PUT /rebalance, and the answer.
type Switch struct {
	Paused *bool `json:"paused"`
}

// operator adds the paths of Options.Operator.
func operator(mux routes, opts Options) {
	o := opts.Operator
	read := func(pattern string, f func(r *http.Request) (any, error)) {
		mux.HandleFunc("GET "+pattern, func(w http.ResponseWriter, r *http.Request) { answer(w, r, opts, http.StatusOK, f) })
	}
	write := func(pattern string, status int, f func(r *http.Request) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			answer(w, r, opts, status, func(r *http.Request) (any, error) {
				if err := byProgram(r); err != nil {
					return nil, err
				}
				return f(r)
			})
		})
	}
	reader := func(r *http.Request) *health.Reader { return ReaderOf(r.Context(), opts.Access.Gate) }
	opReader := func(r *http.Request) *health.Reader { return OpReaderOf(r.Context(), opts.Access.Gate) }
	read("/health.json", func(r *http.Request) (any, error) { return o.Health(reader(r)), nil })
	read("/nodes", func(*http.Request) (any, error) { return o.Snapshot().Nodes, nil })
	read("/nodes/{id}/may-stop", func(r *http.Request) (any, error) { return mayStop(r, opts, reader(r)) })
	read("/partitions", func(r *http.Request) (any, error) { return partitions(r, o.Snapshot(), opts.Access.Gate) })
	read("/shards", func(*http.Request) (any, error) { return health.Shards(o.View()), nil })
	read("/ops", func(r *http.Request) (any, error) { return operations(o.View(), opReader(r)), nil })
	read("/ops/{id}", func(r *http.Request) (any, error) { return operation(o.View(), r.PathValue("id"), opReader(r)) })
	read("/level", func(*http.Request) (any, error) { return o.View().Levels(false), nil })
	read("/rebalance", func(*http.Request) (any, error) {
		return Switch{Paused: &o.View().Rebalance.Paused}, nil
	})
	read("/cluster/resize/{size}", func(r *http.Request) (any, error) { return planResize(r, o, reader(r)) })
	write("POST /cluster/resize/{size}", http.StatusOK, func(r *http.Request) (any, error) { return startResize(r, o, reader(r)) })
	write("POST /ops", http.StatusCreated, func(r *http.Request) (any, error) { return create(r, o) })
	write("POST /ops/{id}/cancel", http.StatusOK, func(r *http.Request) (any, error) { return cancel(r, o) })
	write("PUT /rebalance", http.StatusOK, func(r *http.Request) (any, error) {
		var want Switch
		if err := body(r, &want); err != nil {
			return nil, err
		}
		if want.Paused == nil {
			return nil, refusal(http.StatusBadRequest, `the body lacks "paused"`, `send {"paused":true} or {"paused":false}`)
		}
		return want, o.SetRebalance(r.Context(), *want.Paused)
	})
}

func operations(v *cluster.View, reader *health.Reader) []Operation {
	all := make([]Operation, 0, len(v.Ops))
	for _, id := range health.OpIDs(v.Ops) {
		id, op := reader.Op(id, v.Ops[id])
		all = append(all, Operation{id, op})
	}
	return all
}

func operation(v *cluster.View, id string, reader *health.Reader) (any, error) {
	op, ok := v.Ops[id]
	if !ok {
		return nil, fmt.Errorf("operation %.100q: %w", id, cluster.ErrOpUnknown)
	}
	id, op = reader.Op(id, op)
	return Operation{id, op}, nil
}

// partitions filters by ?topic= and ?node=.
func partitions(r *http.Request, s health.Snapshot, gate *access.Gate) (any, error) {
	query, caller := r.URL.Query(), auth.CallerOf(r.Context())
	all := s.Partitions
	if !gate.Super(&caller) {
		all = slices.DeleteFunc(slices.Clone(all), func(p health.Partition) bool { return !gate.Permits(&caller, auth.Describe, auth.Topic(p.Topic)) })
	}
	if topic := query.Get("topic"); topic != "" {
		if err := gate.Authorize(&caller, "GET /partitions", auth.Describe, auth.Topic(topic)); err != nil {
			return nil, err
		}
		if _, ok := s.View.Topics.Lookup(topic); !ok {
			return nil, fmt.Errorf("topic %.100q: %w", topic, cluster.ErrTopicUnknown)
		}
		all = slices.DeleteFunc(slices.Clone(all), func(p health.Partition) bool { return p.Topic != topic })
	}
	if text := query.Get("node"); text != "" {
		node, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return nil, refusal(http.StatusBadRequest, fmt.Sprintf("node %.20q is not a number", text), "see /nodes")
		}
		all = slices.DeleteFunc(slices.Clone(all), func(p health.Partition) bool { return !slices.Contains(p.Replicas, int32(node)) })
	}
	return all, nil
}

func create(r *http.Request, o Operator) (any, error) {
	var req OpRequest
	if err := body(r, &req); err != nil {
		return nil, err
	}
	op := cluster.Op{
		Kind: req.Kind, Node: req.Node, Topic: req.Topic, Partition: req.Partition, Replicas: req.Replicas, Force: req.Force,
		ReplicationFactor: req.ReplicationFactor, Shard: req.Shard, Shards: req.Shards, AllTopics: req.AllTopics,
	}
	return Submit(r.Context(), o, req.ID, op)
}

func cancel(r *http.Request, o Operator) (any, error) {
	id := r.PathValue("id")
	if err := o.CancelOp(r.Context(), id); err != nil {
		return nil, err
	}
	found, err := operation(o.View(), id, nil)
	if errors.Is(err, cluster.ErrOpUnknown) { // its key has just gone
		return Operation{ID: id, Op: cluster.Op{Cancel: true}}, nil
	}
	return found, err
}
