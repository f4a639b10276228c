package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/pace"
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
			if len(left) == 0 {
				left = shuffled(o.rnd, slices.Clone(kinds[dependency]))
			}
			next := left[0]
			left = left[1:]
			return o.impair(ctx, next)
		}})
	}
	return all
}

// impair prefers the leader of an evicted partition as its victim, because that node needs all its dependencies.
func (o *operator) impair(ctx context.Context, imp torture.Impairment) error {
	t, err := o.evictedTopic(ctx)
	partitions, failed := o.partitions(ctx, o.TopicPrefix+"-evicted")
	if err = cmp.Or(err, failed, o.await(ctx, o.followRemedies)); err != nil {
		return err
	}
	id := pick(o.rnd, append(partitions[0].Replicas, partitions[0].Leader))
	victim := o.Nodes()[max(0, slices.IndexFunc(o.Nodes(), func(n torture.Node) bool { return n.ID() == id }))]
	well := slices.DeleteFunc(o.Nodes(), func(n torture.Node) bool {
		return imp.Scope == torture.AllNodes || imp.Scope == torture.OneNode && n == victim
	})
	leases := o.leases(ctx, well)
	end, err := imp.Begin(victim, o.rnd)
	if err != nil {
		return errors.Join(err, o.request(ctx, t))
	}
	served, err := o.endure(ctx, imp, victim, well, t)
	if now := o.leases(ctx, well); err == nil && !maps.Equal(now, leases) {
		err = violates(leasesStay, fmt.Errorf("the leases of the well nodes have changed from %x to %x", leases, now))
	}
	if err == nil && served {
		err = o.stopIfApproved(ctx, victim)
	}
	if err = errors.Join(err, end()); err == nil {
		err = violates(noFalseAlarm, o.await(ctx, o.followRemedies))
	}
	if err != nil {
		return fmt.Errorf("%s of %s: %w", imp.Name, victim, err)
	}
	o.Record("impairment: "+imp.Name, "", nil)
	return nil
}

// endure uses the cluster during an impairment, and judges its health meanwhile.
func (o *operator) endure(ctx context.Context, imp torture.Impairment, victim torture.Node, well []torture.Node, t *topic) (served bool, err error) {
	_ = pace.Sleep(ctx, noticeTime) // the next step fails with ctx
	reports := o.watchHealth(ctx, well)
	defer reports.stop()
	gone := imp.CopyGone != nil && imp.CopyGone(victim)
	served = true
	for _, use := range []struct {
		mayFail bool
		do      func(context.Context) error
	}{
		{imp.StopsClients, func(ctx context.Context) error { return o.writeAndRead(ctx, t, 1) }},
		{imp.StopsClients, func(ctx context.Context) error { return o.enterAtReadyNodes(ctx, t) }},
		{imp.StopsChanges, o.useNewTopic},
	} {
		if stuck := patiently(ctx, use.do); stuck != nil {
			if err := reports.findCalm(stuck); err != nil || !use.mayFail {
				return false, cmp.Or(err, error(violation{partitionsWork, stuck}))
			}
			served = false
		}
	}
	reports.awaitPatience(ctx)
	if gone && imp.CopyGone(victim) {
		err = reports.findCalm(fmt.Errorf("%s has lost a copy", victim))
	}
	return served, cmp.Or(err, reports.findBlame())
}

// patiently gives a client as long as health may be wrong.
func patiently(ctx context.Context, use func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return use(ctx)
}

// useNewTopic creates a topic and writes to it. The inspection deletes it.
func (o *operator) useNewTopic(ctx context.Context) error {
	t := o.newTopic(o.TopicPrefix + "-new")
	t.partitions, t.deleting = 2, true
	// Without the victim, a small node may have to take a replica. If it is full, the refusal is right.
	needsSmall, full := len(o.large()) <= 3 && len(o.large()) < len(o.Nodes()), false
	err := o.await(ctx, func(ctx context.Context) error {
		err := o.command(ctx, "topic create %s -p 2 -r 3 --if-not-exists", t.name)
		if full = needsSmall && err != nil && strings.Contains(err.Error(), "--max-replicas"); full {
			return nil
		}
		return err
	})
	if err != nil || full {
		return err
	}
	return o.writeAndRead(ctx, t, t.partitions)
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
