//go:build simulation

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

// noticeTime is how long the nodes get to notice an impairment.
const noticeTime = 20 * time.Second

// impairmentProcedures has one procedure for each dependency, which takes its impairments in turn.
func impairmentProcedures(site torture.ImpairableSite) []action {
	all, kinds := []action{{"fill-disks", (*operator).fillDisks}, {"stall-source", (*operator).stallSource}}, site.Impairments()
	for _, dependency := range slices.Sorted(maps.Keys(kinds)) {
		var left []torture.Impairment
		all = append(all, action{"impair-" + dependency, func(o *operator, ctx context.Context) error {
			impossible := func(imp torture.Impairment) bool { return imp.Possible != nil && !imp.Possible() }
			if left = slices.DeleteFunc(left, impossible); len(left) == 0 {
				left = shuffled(o.rnd, slices.DeleteFunc(slices.Clone(kinds[dependency]), impossible))
			}
			if len(left) == 0 {
				return torture.ErrNotNow
			}
			next := left[0]
			left = left[1:]
			return o.impair(ctx, next)
		}})
	}
	return all
}

// impair checks that a node with a lasting fault is no worse than one that is off, and that the cluster recovers.
func (o *operator) impair(ctx context.Context, imp torture.Impairment) error {
	y, err := o.newYardstick(ctx)
	if err != nil {
		return fmt.Errorf("before %s: %w", imp.Name, err)
	}
	well := slices.DeleteFunc(o.Nodes(), func(n torture.Node) bool {
		return imp.Scope == torture.AllNodes || imp.Scope == torture.OneNode && n == y.victim
	})
	leases := o.leases(ctx, well)
	end, err := imp.Begin(y.victim, o.rnd)
	if err != nil {
		return errors.Join(err, o.repeatTopicRequests(ctx))
	}
	served, err := y.endure(ctx, imp, well)
	if now := o.leases(ctx, well); err == nil && !maps.Equal(now, leases) {
		err = violates(leasesStay, fmt.Errorf("the leases of the well nodes have changed from %x to %x", leases, now))
	}
	if err == nil && served {
		err = o.stopIfApproved(ctx, y.victim)
	}
	if err = errors.Join(err, end()); err == nil {
		err = y.checkRecovery(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s of %s: %w", imp.Name, y.victim, err)
	}
	o.Record("impairment: "+imp.Name, "", nil)
	return nil
}

// endure uses the cluster during an impairment, and judges its health meanwhile.
func (y *yardstick) endure(ctx context.Context, imp torture.Impairment, well []torture.Node) (served bool, err error) {
	_ = pace.Sleep(ctx, noticeTime) // the next step fails with ctx
	reports := y.watchHealth(ctx, well)
	defer reports.stop()
	gone := imp.CopyGone != nil && imp.CopyGone(y.victim)
	served = true
	for _, d := range y.demands() {
		limited, cancel := context.WithTimeout(ctx, d.timeout)
		stuck := d.do(limited)
		if cancel(); stuck == nil {
			continue
		}
		switch stuck = fmt.Errorf("clients cannot %s: %w", d.what, stuck); {
		case imp.Unnoticed:
			return false, nil
		case imp.StopsClients && !d.changes:
			return false, cmp.Or(reports.findCalm(stuck), reports.findBlame())
		case !imp.StopsChanges || !d.changes:
			return false, violation{notWorseThanOff, stuck}
		}
		if err := reports.findCalm(stuck); err != nil {
			return false, err
		}
		served = false
	}
	if imp.Unnoticed {
		return false, nil
	}
	reports.awaitPatience(ctx)
	if gone && imp.CopyGone(y.victim) {
		err = reports.findCalm(fmt.Errorf("%s has lost a copy", y.victim))
	}
	if err == nil && imp.Scope == torture.OneNode {
		err = violates(noFalseCalm, await(ctx, patience, func(ctx context.Context) error { return y.findUnnamedCost(ctx, well[0]) }))
	}
	return served, cmp.Or(err, reports.findBlame())
}

// checkRecovery requires good health and working clients after the fault, with a restart only if health asks for one.
func (y *yardstick) checkRecovery(ctx context.Context) error {
	if await(ctx, patience, y.followRemedies) != nil && y.needsRestart(ctx) {
		if err := errors.Join(y.victim.Halt(false, y.rnd), y.victim.Start()); err != nil {
			return err
		}
		y.Record("restart as health says", "", nil)
	}
	if err := violates(noFalseAlarm, y.await(ctx, y.followRemedies)); err != nil {
		return fmt.Errorf("after the fault: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, y.Timeout)
	defer cancel()
	if err := y.useNewTopic(ctx); err != nil {
		return violates(partitionsWork, fmt.Errorf("after the fault: %w", err))
	}
	return nil
}

var restartAdvice = regexp.MustCompile(`\brestart (the|that|these) node`)

func (y *yardstick) needsRestart(ctx context.Context) bool {
	var report health.Report
	_ = y.Get(ctx, y.victim, "/health.json", &report) // no report gives no advice
	return slices.ContainsFunc(report.Findings, func(f health.Finding) bool {
		return slices.Contains(f.Nodes, y.victim.ID()) && restartAdvice.MatchString(f.Do)
	})
}

// patiently gives a client as long as health may be wrong.
func patiently(ctx context.Context, use func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return use(ctx)
}

// enterAtReadyNodes acts as clients that stay with the node that a load balancer has chosen for them.
func (o *operator) enterAtReadyNodes(ctx context.Context, t *topic) error {
	client, err := o.producer(ctx)
	for _, n := range o.Nodes() {
		if err != nil {
			break
		}
		var last error
		err = o.await(ctx, func(ctx context.Context) error {
			if o.Get(ctx, n, "/readyz", nil) == nil {
				last = enter(ctx, client.Broker(int(n.ID())), t.name)
			} else if ctx.Err() == nil {
				last = nil
			}
			return last
		})
		if err != nil {
			err = fmt.Errorf("%s is ready, but: %w", n, err)
		}
	}
	return err
}

// enter asks for what an idempotent producer needs before its first record.
func enter(ctx context.Context, broker kmsg.Requestor, topic string) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	found, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	if t := found.Topics[0]; len(t.Partitions) == 0 || t.Partitions[0].Leader < 0 {
		return fmt.Errorf("it names no leader for %s", topic)
	}
	id, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(id.ErrorCode)
}

// stopIfApproved asks any node whether another one than the victim may stop, and holds it to its answer.
func (o *operator) stopIfApproved(ctx context.Context, victim torture.Node) error {
	n, asked := pick(o.rnd, slices.DeleteFunc(o.Nodes(), func(n torture.Node) bool { return n == victim })), pick(o.rnd, o.Nodes())
	if _, err := o.Command(ctx, "node", "may-stop", fmt.Sprint(n.ID()), "--http", asked.HTTPAddr()); err != nil {
		o.Record("may-stop refuses", "", nil)
		return nil
	}
	o.Record("may-stop approves", "", nil)
	if err := n.Halt(false, o.rnd); err != nil {
		return err
	}
	err := patiently(ctx, o.exerciseOldPartitions)
	if err != nil {
		err = violation{approvalIsSafe, fmt.Errorf("%s has approved the stop of %s: %w", asked, n, err)}
	}
	return errors.Join(err, n.Start())
}

// leases returns the leases of those nodes that are registered.
func (o *operator) leases(ctx context.Context, nodes []torture.Node) map[int32]int64 {
	etcd, _ := o.Etcd()
	leases := map[int32]int64{}
	for _, n := range nodes {
		if found, err := etcd.Get(ctx, fmt.Sprint(o.etcdPrefix(), "nodes/", n.ID())); err == nil && len(found.Kvs) > 0 {
			leases[n.ID()] = found.Kvs[0].Lease
		}
	}
	return leases
}

// stallSource keeps a mirror from copying, which health must report.
func (o *operator) stallSource(ctx context.Context) error {
	if err := o.ensureMirror(ctx); err != nil {
		return err
	}
	defer o.impairable.StallSource(o.rnd)()
	_ = pace.Sleep(ctx, noticeTime) // the next step fails with ctx
	reports := o.watchHealth(ctx, nil)
	defer reports.stop()
	reports.awaitPatience(ctx)
	return reports.findCalm(errors.New("the mirror stands still"))
}
