package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/admin"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

// loseMajority destroys two nodes, after a third has missed records and steps. The inspection
// recovers the partitions, as health suggests.
func (o *operator) loseMajority(ctx context.Context) error {
	defer o.beginDisaster(ctx)()
	if err := o.await(ctx, o.findUnequalReplicas); err != nil {
		return err
	}
	nodes := shuffled(o.rnd, o.Nodes())
	survived := map[*topic]map[int32]int64{}
	for _, t := range o.ledger.live() {
		survived[t] = t.ends()
	}
	if err := o.workWithout(ctx, nodes[0], false); err != nil {
		return errors.Join(err, nodes[0].Start())
	}
	for t, ends := range survived {
		t.survived = ends
		o.noteSurvivors(ctx, t, nodes[3:])
	}
	if err := errors.Join(o.destroy(nodes[1]), o.destroy(nodes[2]), nodes[0].Start(), o.startReplacements(ctx, 0)); err != nil {
		return err
	}
	if o.rnd.IntN(3) == 0 {
		_ = o.deleteTopic(ctx) // instead of recovering it; the inspection repeats the request
	}
	if err := o.inspect(ctx); err != nil {
		return err
	}
	return violates(operationsEnd, errors.Join(o.command(ctx, "node decommission %d --yes", nodes[1].ID()), o.command(ctx, "node decommission %d --yes", nodes[2].ID())))
}

// noteSurvivors raises t.survived to what the voters on some running nodes report as committed.
func (o *operator) noteSurvivors(ctx context.Context, t *topic, nodes []torture.Node) {
	partitions, _ := o.partitions(ctx, t.name) // without a report, the lower bound stands
	for _, p := range partitions {
		for _, n := range nodes {
			if s, err := o.replicaState(ctx, n, p); err == nil && !p.Moving && slices.Contains(p.InSync, n.ID()) {
				t.survived[p.Partition] = max(t.survived[p.Partition], s.HighWatermark)
			}
		}
	}
}

// findUnequalReplicas returns nil once no transaction can time out any more, and all replicas of each
// partition have the same records and raft entries. Acknowledgements of share groups add only entries.
func (o *operator) findUnequalReplicas(ctx context.Context) error {
	client, err := o.Kafka()
	if err != nil {
		return err
	}
	defer client.Close()
	open, err := kadm.NewClient(client).ListTransactions(ctx, nil, []string{"Ongoing", "PrepareCommit", "PrepareAbort"})
	if err != nil || len(open) > 0 {
		return errors.Join(fmt.Errorf("open transactions: %v", open.TransactionalIDs()), err)
	}
	partitions, err := o.partitions(ctx, "")
	for _, p := range partitions {
		ends := map[string]bool{}
		for _, n := range o.Nodes() {
			if slices.Contains(p.Replicas, n.ID()) {
				s, failed := o.replicaState(ctx, n, p)
				ends[fmt.Sprintf("offset %d (entry %d)", s.HighWatermark, s.LastIndex)], err = true, cmp.Or(err, failed)
			}
		}
		if len(ends) > 1 {
			return fmt.Errorf("the replicas of %s end at %v", p.TP(), slices.Sorted(maps.Keys(ends)))
		}
	}
	return err
}

func (o *operator) replicaState(ctx context.Context, n torture.Node, p health.Partition) (s admin.SurvivorState, err error) {
	err = o.Get(ctx, n, fmt.Sprintf("/partition/recover?topic=%s&partition=%d", p.Topic, p.Partition), &s)
	return s, err
}

// recoverPartitions is the loop of docs/operations/recovery.md, for each combination of lost nodes.
// It accepts an empty result only for a partition without records, or one that a mirror copies again.
func (o *operator) recoverPartitions(ctx context.Context) error {
	partitions, err := o.partitions(ctx, "")
	a, b := o.losses.nodes[0], o.losses.nodes[1]
	for _, p := range partitions {
		if s, failed := o.replicaState(ctx, o.Nodes()[0], p); p.Leader > 0 || failed != nil || s.Leader > 0 {
			continue
		}
		attempts := []string{fmt.Sprint(a, ",", b), fmt.Sprint(a), fmt.Sprint(b)}
		if !o.ledger.hasRecords(p) || strings.HasPrefix(p.Topic, o.mirroredPrefix()) {
			attempts = append(attempts, attempts[0]+" --survivor 0")
		}
		var first error
		if !slices.ContainsFunc(attempts, func(destroyed string) bool {
			failed := o.command(ctx, "partition recover %s --yes-i-know-data-may-be-lost --accept-loss --destroyed %s", p.TP(), destroyed)
			first = cmp.Or(first, failed)
			return failed == nil
		}) {
			err = cmp.Or(err, first)
		}
	}
	return err
}

func (o *operator) mirroredPrefix() string { return o.TopicPrefix + "-mirrored-" }
