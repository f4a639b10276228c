package operator

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

// An action returns torture.ErrNotNow if it does not apply.
type action struct {
	name string
	do   func(*operator, context.Context) error
}

var merges = []action{
	{"merge-shards", (*operator).mergeShards},
	{"join-shards", (*operator).joinShards},
}

var steps = append([]action{
	{"create-topic", (*operator).createTopic},
	{"grow-topic", (*operator).growTopic},
	{"delete-topic", (*operator).deleteTopic},
	{"change-factor", (*operator).changeFactor},
	{"transfer-partition", (*operator).transferPartition},
	{"submit-plan", (*operator).submitPlan},
	{"cancel-plan", (*operator).cancelPlan},
	{"drain-node", (*operator).drainNode},
	{"tier-topic", (*operator).tierTopic},
	{"pause-uploads", (*operator).pauseUploads},
	{"untier-topic", (*operator).untierTopic},
	{"join-share-group", (*operator).joinShareGroup},
	{"reset-share-group", (*operator).resetShareGroup},
	{"delete-share-group", (*operator).deleteShareGroup},
	{"register-schemas", (*operator).registerSchemas},
}, merges...)

var procedures = []action{
	{"add-node", (*operator).addNode},
	{"decommission-node", (*operator).decommissionNode},
	{"replace-node", (*operator).replaceNode},
	{"verify-plan", (*operator).verifyPlan},
	{"absence", (*operator).absence},
	{"lose-majority", (*operator).loseMajority},
	{"revert-majority", (*operator).revertMajority},
	{"lose-etcd", (*operator).loseEtcd},
	{"back-up", (*operator).backUp},
	{"restore-schemas", (*operator).restoreSchemas},
	{"flood", (*operator).flood},
}

type operator struct {
	torture.Access
	rnd         *rand.Rand
	ledger      ledger
	schemas     schemaLedger
	limited     map[int32]bool // nodes with a low --max-replicas
	missedAWeek map[int32]bool // nodes that were away while tombstones expired
	factor      int            // the highest replication factor that was requested
	losses      losses
	failed      bool // after a violation the cluster's state is unknown

	steps, procedures []action // those that the site supports

	share *shareGroup // may be nil

	simulated
	probing    sync.Mutex // held during a probe of the mirror or of expiry, and to prevent one
	inDisaster bool
}

// New is a torture.Config.NewOperator.
func New(a torture.Access) torture.Operator {
	o := &operator{Access: a, ledger: ledger{topics: map[string]*topic{}}, limited: map[int32]bool{}, missedAWeek: map[int32]bool{}, factor: 3}
	o.steps, o.procedures = steps, procedures
	o.addSimulatedActions()
	return o
}

// Start implements torture.Operator.
func (o *operator) Start(ctx context.Context) error {
	if o.Store() == nil {
		return nil
	}
	if err := o.tierLoad(ctx); err != nil {
		return err
	}
	return o.startSimulated(ctx)
}

// Actions implements torture.Operator.
func (o *operator) Actions(ctx context.Context) (all []torture.Fault) {
	add := func(a action, alone bool, run func(context.Context, action) error) {
		all = append(all, torture.Fault{Name: a.name, Alone: alone, Begin: func(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
			o.rnd = rnd
			return "by the operator", nil, run(ctx, a)
		}})
	}
	for _, a := range o.steps {
		add(a, false, o.step)
	}
	for _, a := range o.procedures {
		add(a, true, o.procedure)
	}
	return all
}

const stepTimeout = 10 * time.Second

func (o *operator) step(ctx context.Context, a action) error {
	if len(o.Nodes()) == 0 {
		return torture.ErrNotNow
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	err := a.do(o, ctx)
	if err == nil {
		o.Record(a.name, "", nil)
	}
	return err
}

// someSteps takes a few random steps, and gives each some time to have an effect.
func (o *operator) someSteps(ctx context.Context) {
	_ = o.step(ctx, action{"register-schemas", (*operator).registerSchemas}) // so that every disaster has some to lose
	for _, a := range shuffled(o.rnd, slices.Clone(o.steps))[:2+o.rnd.IntN(5)] {
		if o.step(ctx, a) == nil {
			_ = pace.Sleep(ctx, time.Duration(o.rnd.IntN(10000))*time.Millisecond) // the next step fails with ctx
		}
	}
}

// procedure runs an action between two inspections, and records the verdict.
func (o *operator) procedure(ctx context.Context, a action) error {
	if len(o.ledger.live()) == 0 {
		_ = o.createTopic(ctx) // the inspection repeats it
	}
	if err := o.inspect(ctx); err != nil {
		o.judge(ctx, "inspection", err)
		return nil
	}
	err := a.do(o, ctx)
	if errors.Is(err, torture.ErrNotNow) {
		return err
	}
	if err == nil {
		err = o.inspect(ctx)
	}
	o.judge(ctx, a.name, err)
	return nil
}

// beginDisaster pauses the load before committed entries may be lost. A mirror keeps running and must
// copy them again, but it is not promoted or probed until end is called.
func (o *operator) beginDisaster(ctx context.Context) (end func()) {
	o.probing.Lock()
	o.inDisaster = true
	resume := o.PauseLoad()
	// No request shows the locks of share groups, whose expiry may still write dead letters.
	_ = pace.Sleep(ctx, o.ShareLock()) // the next step fails with ctx
	return func() {
		resume()
		o.inDisaster = false
		o.probing.Unlock()
	}
}

// Finish implements torture.Operator.
func (o *operator) Finish(ctx context.Context) {
	if o.failed {
		return
	}
	err := o.inspect(ctx)
	if err == nil {
		err = o.finishSimulated(ctx)
	}
	if err == nil {
		err = violates(noLeftovers, o.await(ctx, o.findLeftovers))
	}
	if err == nil && o.Store() != nil {
		err = violates(noLeftovers, o.await(ctx, o.findLeftoverObjects))
	}
	o.judge(ctx, "final inspection", err)
}

func (o *operator) judge(ctx context.Context, name string, err error) {
	v, _ := errors.AsType[violation](err)
	if o.failed = err != nil; ctx.Err() == nil {
		o.Record(name, string(v.rule), err)
	}
}

// command runs a raftsman command against the running nodes. Arguments are separated by spaces.
func (o *operator) command(ctx context.Context, format string, args ...any) error {
	return o.run(ctx, strings.Fields(fmt.Sprintf(format, args...))...)
}

func (o *operator) run(ctx context.Context, args ...string) error {
	_, err := o.runAt(ctx, o.Site, args...)
	return err
}

// runAt returns the command's standard output, also with an error.
func (o *operator) runAt(ctx context.Context, site torture.Site, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	var addrs []string
	for _, n := range site.Nodes() {
		addrs = append(addrs, n.HTTPAddr())
	}
	out, err := site.Command(ctx, append(args, "--http", strings.Join(addrs, ","))...)
	if err != nil {
		err = fmt.Errorf("raftsman %s: %w", strings.Join(args, " "), err)
	}
	return out, err
}

// await repeats an attempt until it succeeds or the timeout is over, and returns its last error.
func (o *operator) await(ctx context.Context, attempt func(context.Context) error) error {
	return await(ctx, o.Timeout, attempt)
}

func await(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) error {
	backoff := pace.Backoff{Min: 250 * time.Millisecond, Max: 4 * time.Second}
	for deadline := time.Now().Add(timeout); ; {
		limited, cancel := context.WithTimeout(ctx, timeout)
		err := attempt(limited)
		if cancel(); err == nil || time.Now().After(deadline) || pace.Sleep(ctx, backoff.Next()) != nil {
			return err
		}
	}
}

// partitions returns a topic's partitions, or all of them for "".
func (o *operator) partitions(ctx context.Context, topic string) (all []health.Partition, err error) {
	err = o.Get(ctx, o.Nodes()[0], "/partitions", &all)
	return slices.DeleteFunc(all, func(p health.Partition) bool { return topic != "" && p.Topic != topic }), err
}

// etcdPrefix returns the prefix of the cluster's keys.
func (o *operator) etcdPrefix() string {
	_, name := o.Etcd()
	return cluster.DefaultPrefix + "/" + name + "/"
}

func pick[T any](rnd *rand.Rand, from []T) T { return from[rnd.IntN(len(from))] }

func shuffled[T any](rnd *rand.Rand, all []T) []T {
	rnd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func upTo(rnd *rand.Rand, limit time.Duration) time.Duration {
	return 1 + time.Duration(rnd.Int64N(int64(limit)))
}

// moment returns up to 4 s. Each order of magnitude from a millisecond on is equally likely.
func moment(rnd *rand.Rand) time.Duration { return upTo(rnd, time.Millisecond<<rnd.IntN(13)) }
