package torture

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/torture/history"
)

// Site is the machines of a cluster, as an operator controls them. Only the nemesis's goroutine uses it.
type Site interface {
	// Nodes returns the nodes that are running.
	Nodes() []Node
	// Add starts a node with a new id and an empty disk. maxReplicas is 0 for the default.
	Add(rack string, maxReplicas int) (Node, error)
	// Remove takes a halted node away permanently.
	Remove(Node)
	// Etcd returns a client that no fault affects, and the cluster's name.
	Etcd() (client *clientv3.Client, cluster string)
	// Store returns the tiered storage, or nil.
	Store() *Store
	// Command runs the raftsman command line, and returns its standard output.
	Command(ctx context.Context, args ...string) ([]byte, error)
}

// Node is a machine of a Site.
type Node interface {
	Machine
	ID() int32
	HTTPAddr() string
	Disk() Disk
}

// Operator administers a cluster during a run. See package operator.
type Operator interface {
	// Start prepares the load's topics, before its clients start.
	Start(ctx context.Context) error
	// Actions are scheduled among the faults. They use ctx, which outlasts the time for faults, so that
	// none stops in the middle of a disaster.
	Actions(ctx context.Context) []Fault
	// Finish checks the cluster after the last fault.
	Finish(ctx context.Context)
	// Close ends what the operator runs in the background.
	Close() error
}

// Access is what a run gives its Operator.
type Access struct {
	Site
	// TopicPrefix starts the names of the topics that destructive faults keep redundant.
	TopicPrefix string
	// Timeout is how long a cluster without faults may take for anything.
	Timeout time.Duration

	run *run
}

// Kafka returns a client that PauseLoad does not affect.
func (a Access) Kafka(opts ...kgo.Opt) (*kgo.Client, error) {
	open := func(ctx context.Context, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return a.run.dialer.dial(ctx, "tcp", addr)
	}
	return a.run.operatorProfile.Kafka(open, append(append(a.run.options("operator"), newestProtocol()), opts...)...)
}

// LoadTopics returns the load's topics that can be tiered.
func (a Access) LoadTopics() []string {
	if !a.run.has.transactions {
		return []string{a.run.topic}
	}
	return []string{a.run.topic, a.run.inputTopic(), a.run.output().topic}
}

// HasShareGroups reports whether the cluster supports share groups.
func (a Access) HasShareGroups() bool { return a.run.has.shareGroups }

// ShareLock returns how long the load's share groups lock records.
func (a Access) ShareLock() time.Duration { return a.run.shareLock }

// Stretch scales a duration to the run's pace.
func (a Access) Stretch(d time.Duration) time.Duration { return a.run.stretch(d) }

// Get decodes a node's JSON response. With a nil out, it only checks the status.
func (a Access) Get(ctx context.Context, n Node, path string, out any) error {
	return a.run.callOne(ctx, http.MethodGet, n.HTTPAddr(), path, nil, out)
}

// HTTP returns the client behind Get.
func (a Access) HTTP() *adminclient.Client { return a.run.web }

// PauseLoad disconnects the run's clients, and keeps them from connecting until resume is called.
func (a Access) PauseLoad() (resume func()) {
	a.run.dialer.setPaused(true)
	return func() { a.run.dialer.setPaused(false) }
}

// Record writes a step to the history. An error is a violation of rule, and ends the faults.
func (a Access) Record(step, rule string, err error) {
	end := history.Event{Is: history.OK}
	if err != nil {
		end = history.Event{Is: history.Failed, Rule: rule, Text: err.Error()}
		defer a.run.enough()
	}
	a.run.hist.End(a.run.hist.Begin(history.Event{Op: history.Step, Text: step}), end)
}

// startOperator returns the actions of the operator, if the run has one.
func (r *run) startOperator(ctx context.Context) ([]fault, error) {
	if r.NewOperator == nil {
		return nil, nil
	}
	t, ok := r.target.(interface{ site() Site })
	if !ok || t.site() == nil || r.SecureWhileRunning || r.target.size() < 3 {
		return nil, errors.New("--operator needs a cluster of at least 3 nodes that torture starts itself, without --secure-while-running")
	}
	var turn atomic.Uint32
	r.dialer.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if brokers := r.target.brokers(); addr == bootstrapAddr {
			addr = brokers[int(turn.Add(1))%len(brokers)]
		}
		return r.target.dial(ctx, network, addr)
	}
	r.operator = r.NewOperator(Access{Site: t.site(), TopicPrefix: r.topic, Timeout: r.Recovery, run: r})
	r.store = t.site().Store()
	return asFaults(r.operator.Actions(ctx)), nil
}

// bootstrapAddr acts as a DNS name of the current nodes, since an operator may replace all that a
// client knows. It is never dialled, and has the host that the certificates of secured nodes name.
const bootstrapAddr = "127.0.0.1:0"

func (r *run) seeds() []string {
	if r.operator != nil {
		return []string{bootstrapAddr}
	}
	return r.target.brokers()
}
