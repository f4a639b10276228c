//go:build system

package system

// The test of neighbours fills each row of fair.Resources in the name of one owner, the neighbour. Another
// owner, the tenant, must not notice.
//
//	neighbours_test.go         the course of a scenario
//	neighbours_stage_test.go   the processes, and the proof that a resource is full
//	neighbours_tenant_test.go  what the tenant does
//	neighbours_wire_test.go    a Kafka client that never retries
//
// Each further file has a TestNeighbours… that passes its scenarios to runNeighbours.

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

const (
	manyAddresses = 200
	// tenantSlack is how much longer an operation may take beside the neighbour than in the control.
	tenantSlack = 2 * time.Second
	tenantPause = 250 * time.Millisecond // between its rounds
	// neighbourPause is how long a worker of the neighbour waits before it begins again.
	neighbourPause = 500 * time.Millisecond
)

// tenantRounds span several graces of a pool, and several returns of the workers that it has cut off.
func tenantRounds() int {
	if testing.Short() {
		return 6
	}
	return 12
}

// A neighbourScenario is one way to fill a resource.
type neighbourScenario struct {
	name string
	// direct and gateway name the rows of fair.Resources that the neighbour fills when both owners connect
	// to node 1, and to the gateway. Without a name the scenario skips that route. Write them as literals:
	// TestEachResourceHasAScenario reads them.
	direct, gateway string

	nodes                   int // default 1
	nodeFlags, gatewayFlags []string
	openFiles               int  // the limit of each node and of the gateway; default: that of the test
	fresh                   bool // each variant needs a new cluster
	// twoCores is for a resource that is held only during a short computation. On one core, two never overlap.
	twoCores bool

	// prepare runs once on each cluster. It may be nil.
	prepare func(s *neighbourStage)
	// flood asks for twice the resource's size. What has to go on after it has returned runs in neighbour.crowd.
	flood func(n *neighbour)
	// full returns nil once the flood has done what it can. Default: neighbour.poolIsFull.
	full func(n *neighbour) error
	// also are further operations of the tenant.
	also []tenantOperation
}

type neighbourVariant struct {
	viaGateway bool
	addresses  int
}

func (v neighbourVariant) String() string {
	if v.viaGateway {
		return fmt.Sprint("gateway-from-", v.addresses)
	}
	return fmt.Sprint("direct-from-", v.addresses)
}

func (sc *neighbourScenario) resource(v neighbourVariant) string {
	if v.viaGateway {
		return sc.gateway
	}
	return sc.direct
}

// variants are all four, or with -short the one with the most parts.
func (sc *neighbourScenario) variants() (all []neighbourVariant) {
	for _, viaGateway := range []bool{false, true} {
		for _, addresses := range []int{1, manyAddresses} {
			v := neighbourVariant{viaGateway: viaGateway, addresses: addresses}
			if sc.resource(v) != "" {
				all = append(all, v)
			}
		}
	}
	if testing.Short() {
		return all[len(all)-1:]
	}
	return all
}

// runNeighbours runs one scenario at a time. Its caller is not parallel either, so that no other flood or test
// delays the tenant.
func runNeighbours(t *testing.T, scenarios ...neighbourScenario) {
	for _, sc := range scenarios {
		t.Run(sc.name, func(t *testing.T) {
			var shared *neighbourStage
			if !sc.fresh {
				shared = newNeighbourStage(t, &sc)
			}
			for _, v := range sc.variants() {
				t.Run(v.String(), func(t *testing.T) {
					stage := shared
					if sc.fresh {
						stage = newNeighbourStage(t, &sc)
					}
					sc.run(t, stage, v)
				})
			}
		})
	}
}

func (sc *neighbourScenario) run(t *testing.T, stage *neighbourStage, v neighbourVariant) {
	route := stage.direct
	if v.viaGateway {
		route = stage.gateway
	}
	operations := append(tenantOperations(), sc.also...)
	old := newTenant(route)
	defer old.close()
	// The cluster may still be clearing up after the last variant.
	testwait.For(t, "the tenant to work alone", func() error {
		old.close()
		_, err := old.round(operations)
		return err
	})
	control, err := tenantRound(old, operations)
	if err != nil {
		t.Fatalf("the control: %v", err)
	}

	n := &neighbour{neighbourRoute: route, t: t, stage: stage, id: "neighbour-" + v.String(), addresses: v.addresses, resource: sc.resource(v)}
	n.before = stage.pool(n.resource)
	defer n.start()()
	sc.flood(n)
	full := sc.full
	if full == nil {
		full = (*neighbour).poolIsFull
	}
	if err := testwait.Within(10*time.Second).Poll(t.Context(), func() error { return full(n) }); err != nil {
		t.Errorf("%s is not full: %v", n.resource, err)
	}

	var longest time.Duration
	defer func() { t.Logf("the tenant's longest operation took %v", longest) }()
	for round := range tenantRounds() {
		if round > 0 {
			linger(t.Context(), tenantPause)
		}
		took, err := tenantRound(old, operations)
		if err != nil {
			t.Fatalf("the tenant failed: %v", err)
		}
		for name, duration := range took {
			longest = max(longest, duration)
			if duration > control[name]+tenantSlack {
				t.Fatalf("the tenant waited: %s took %v, and %v in the control", name, duration, control[name])
			}
		}
	}
}

// A neighbour is the owner that fills a resource, in one variant.
type neighbour struct {
	neighbourRoute
	t         *testing.T
	stage     *neighbourStage
	id        string // its client id
	addresses int
	resource  string
	before    poolFigures

	ended   <-chan struct{}
	workers sync.WaitGroup
}

// start returns the function that ends all workers and waits for them.
func (n *neighbour) start() (stop func()) {
	ended := make(chan struct{})
	n.ended = ended
	return func() {
		close(ended)
		n.workers.Wait()
	}
}

// crowd runs work in max(workers, addresses) goroutines, each with its number, until the variant ends.
// Work that returns begins again after a pause, like a client that was cut off.
func (n *neighbour) crowd(workers int, work func(ctx context.Context, worker int)) {
	ctx, cancel := context.WithCancel(n.t.Context())
	n.workers.Go(func() {
		<-n.ended
		cancel()
	})
	for worker := range max(workers, n.addresses) {
		n.workers.Go(func() {
			for ctx.Err() == nil {
				attempt, end := context.WithCancel(ctx)
				work(attempt, worker)
				end()
				linger(ctx, neighbourPause)
			}
		})
	}
}

// linger paces a slow client, and reports whether it should go on.
func linger(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// dialer connects from a worker's address. On a narrow connection, the kernel buffers little of what
// the worker does not read.
func (n *neighbour) dialer(worker int, narrow bool) *net.Dialer {
	host := netip.AddrFrom4([4]byte{127, 0, 1, byte(1 + worker%n.addresses)})
	d := &net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(host, 0))}
	if narrow {
		d.Control = narrowSocket
	}
	return d
}

// narrowSocket also asks for small segments, by which the other end sizes its send buffer.
func narrowSocket(_, _ string, raw syscall.RawConn) (err error) {
	controlErr := raw.Control(func(fd uintptr) {
		err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4<<10)
		if err == nil {
			err = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1000)
		}
	})
	if controlErr != nil {
		return controlErr
	}
	return err
}

// kafkaCrowd is crowd with a Kafka connection for each attempt.
func (n *neighbour) kafkaCrowd(workers int, narrow bool, work func(ctx context.Context, c *kafkaWire)) {
	n.crowd(workers, func(ctx context.Context, worker int) {
		c, err := dialKafka(ctx, n.dialer(worker, narrow), n.kafka, n.id)
		if err == nil {
			work(ctx, c)
		}
	})
}
