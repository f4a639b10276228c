//go:build simulation

package simulation

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// Both nodes of a move are reverted to before they had their replicas. The new replica needs a response
// from the leaving one, which is still a voter.
func TestRollbackDuringMove(t *testing.T) {
	simulated(t, 1, func(r *rig) {
		must := func(_ any, err error) {
			r.t.Helper()
			if err != nil {
				r.t.Fatal(err)
			}
		}
		move := func(args ...string) {
			must(r.Command(r.t.Context(), append([]string{"partition", "move", topic + "/0", "--http", r.nodes[0].HTTPAddr(), "--to"}, args...)...))
		}
		must(r.Add("r4", 0))
		must(r.Add("r5", 0))
		from, to, rnd := r.nodes[3], r.nodes[4], rand.New(rand.NewPCG(testseed.For(r.t), 0))
		<-from.runs.node.Ready()
		<-to.runs.node.Ready()
		r.awaitHealthy()
		oldFrom, oldTo := from.disk.Image(rnd), to.disk.Image(rnd)
		move("1,4,5") // so that both disks differ from their snapshots
		move("1,2,4")
		must(nil, errors.Join(from.stop(), from.Start(), to.stop(), to.Start()))
		<-from.runs.node.Ready()
		<-to.runs.node.Ready()
		r.awaitHealthy()

		to.powerOff(rnd)
		move("1,2,5", "--no-wait")
		r.await("the move to begin", func() bool {
			return slices.ContainsFunc(r.health(r.nodes[0]).Findings, func(f health.Finding) bool { return f.Kind == "partitions-moving" })
		})
		to.bury()
		must(nil, from.Halt(true, rnd))
		from.disk, to.disk = oldFrom, oldTo
		must(nil, errors.Join(from.Start(), to.Start()))
		r.awaitHealthy()
	})
}
