//go:build simulation

package simulation

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/testkit/simnet"
	"github.com/raftsman/raftsman/internal/torture"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestHealthNamesTheFault brings about each lasting fault at node 1, or on all nodes.
func TestHealthNamesTheFault(t *testing.T) {
	for _, c := range []struct {
		name  string
		fault func(*rig)
		kind  string
		nodes []int32
	}{
		{"one link cut", func(r *rig) { r.SetLink(r.nodes[0], r.nodes[1], torture.Link{Cut: true}) }, "link-down", []int32{1, 2}},
		{"large packets lost", func(r *rig) { r.isolate(r.nodes[0], torture.Link{MTU: 1200}) }, "link-impaired", []int32{1}},
		{"a distant node", func(r *rig) { r.isolate(r.nodes[0], torture.Link{Delay: 300 * ms}) }, "link-slow", []int32{1}},
		{"slow fsyncs", func(r *rig) { r.allDisks(torture.DiskSpeed{Fsync: 1500 * ms}) }, "disks-slow", []int32{1, 2, 3}},
		{"disks at their cap", func(r *rig) { r.allDisks(torture.DiskSpeed{Rate: 4 << 20}) }, "disks-saturated", []int32{1, 2, 3}},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulated(t, 6, func(r *rig) {
				var acknowledged []<-chan struct{}
				for p := range int32(6) {
					acknowledged = append(acknowledged, r.load(p, 1<<20))
				}
				c.fault(r)
				for _, via := range r.nodes {
					var report health.Report
					defer func() {
						if r.t.Failed() {
							r.t.Logf("%s says: %+v", via, report.Findings)
						}
					}()
					r.await(c.kind, func() bool {
						report = r.health(via)
						return slices.ContainsFunc(report.Findings, func(f health.Finding) bool { return f.Kind == c.kind && slices.Equal(f.Nodes, c.nodes) })
					})
					if report.State != health.Degraded {
						r.t.Errorf("the cluster is %s", report.State)
					}
				}
				for _, partition := range acknowledged {
					r.awaitAcknowledgement(partition)
				}
			}, func(cfg *node.Config) { cfg.ShardsPerNode = 4 }) // see the next test for fewer
		})
	}
}

// Few raft groups have few writes waiting, however much the producers offer. A disk at its cap may
// then show as a slow one, whose remedy must name throughput too.
func TestHealthNamesSaturatedDisksOfFewShards(t *testing.T) {
	simulated(t, 6, func(r *rig) {
		for p := range int32(6) {
			r.load(p, 1<<20)
		}
		r.allDisks(torture.DiskSpeed{Rate: 4 << 20})
		var report health.Report
		defer func() { r.t.Logf("%+v", report.Findings) }()
		r.await("all three nodes to be named", func() bool {
			report = r.health(r.nodes[0])
			named := 0
			for _, f := range report.Findings {
				if strings.HasPrefix(f.Kind, "disks-") && strings.Contains(f.Do, "throughput") {
					named += len(f.Nodes)
				}
			}
			return named == 3
		})
	}, func(cfg *node.Config) { cfg.ShardsPerNode = 1 })
}

func TestHealthNamesLimitedVolumes(t *testing.T) {
	simulated(t, 6, func(r *rig) {
		for p := range int32(6) {
			r.load(p, 64<<10)
		}
		var report health.Report
		defer func() { r.t.Logf("%+v", report.Findings) }()
		for _, fsync := range []time.Duration{100 * ms, 5 * ms} {
			r.allDisks(torture.DiskSpeed{Fsync: fsync})
			r.await("health to follow the volumes", func() bool {
				report = r.health(r.nodes[0])
				limited := slices.ContainsFunc(report.Findings, func(f health.Finding) bool { return f.Kind == "volume-limited" })
				return report.State == health.Healthy && limited == (fsync == 100*ms)
			})
		}
	})
}

// With one link cut, each node still names all leaders and the group coordinator.
func TestMetadataAcrossACutLink(t *testing.T) {
	simulated(t, 3, func(r *rig) {
		r.await("a coordinator", func() bool { return kadm.NewClient(r.admin).FindGroupCoordinators(r.t.Context(), "g").Ok() })
		r.awaitHealthy()
		want := r.leaders(r.nodes[0])
		r.SetLink(r.nodes[0], r.nodes[1], torture.Link{Cut: true})
		for _, wait := range []time.Duration{5 * time.Second, 85 * time.Second} {
			time.Sleep(wait)
			for _, via := range r.nodes {
				if got := r.leaders(via); !slices.Equal(got, want) {
					r.t.Errorf("%s names leaders %v, want %v", via, got, want)
				}
				req := kmsg.NewPtrFindCoordinatorRequest()
				req.CoordinatorKeys = []string{"a", "b", "c", "d", "e", "f", "g", "h"}
				resp, err := req.RequestWith(r.t.Context(), r.admin.Broker(int(via.at)))
				if err != nil {
					r.t.Fatal(err)
				}
				for _, c := range resp.Coordinators {
					if c.ErrorCode != 0 {
						r.t.Errorf("%s has no coordinator for group %s: error %d", via, c.Key, c.ErrorCode)
					}
				}
			}
		}
		r.heal()
		r.awaitHealthy()
	})
}

func TestControllerWithoutEtcdNamesItsSuccessor(t *testing.T) {
	simulated(t, 1, func(r *rig) {
		controller := func(via int32) int32 {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(r.t.Context(), r.admin.Broker(int(via)))
			if err != nil {
				r.t.Fatal(err)
			}
			return resp.ControllerID
		}
		old := controller(1)
		defer setRule(r.net, simnet.Rule{Held: true}, routes(simnet.Host(old), etcdHost))()
		r.await("the successor", func() bool { return controller(old) != old && controller(old) == controller(old%3+1) })
	})
}

// The other end still gets its pings answered.
func TestHealthNamesANodeThatCannotConnect(t *testing.T) {
	var blocked atomic.Bool
	simulated(t, 1, func(r *rig) {
		blocked.Store(true)
		r.breaks(routes(1, 2))
		for _, via := range r.nodes {
			r.await(fmt.Sprint("the finding of ", via), func() bool {
				return slices.ContainsFunc(r.health(via).Findings, func(f health.Finding) bool { return f.Kind == "link-down" })
			})
		}
		blocked.Store(false)
		r.awaitHealthy()
	}, func(cfg *node.Config) {
		open, self := cfg.Dial, cfg.NodeID
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if blocked.Load() && self == 1 && addr == simnet.Host(2).Addr(7070).String() {
				return nil, &net.DNSError{Name: addr, IsNotFound: true}
			}
			return open(ctx, addr)
		}
	})
}
