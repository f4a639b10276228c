package clustercmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/admin"
	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/httpapi"
)

const (
	survivorTimeout = 5 * time.Second  // of one node's answer
	recoverTimeout  = 20 * time.Second // of the decision
	recoverWait     = 2 * time.Minute  // until the survivor leads; it may have to read much of its log
)

// recoverFlags are the flags of partition recover.
type recoverFlags struct {
	dryRun    bool
	to        cmdutil.HTTPFlags
	destroyed []int32
	survivor  int32
	yes       bool
	store     storeFlags
	format    output.Format
}

// recoverResult is what it shows.
type recoverResult struct {
	Topic     string                `json:"topic"`
	Partition int32                 `json:"partition"`
	Survivors []admin.SurvivorState `json:"survivors"`
	Chosen    int32                 `json:"chosen"` // node; 0: no replica has survived
	Missing   []admin.Member        `json:"missing,omitempty"`
	Recovered bool                  `json:"recovered"`
	Leader    int32                 `json:"leader,omitempty"`
	// HighWatermark of the new group.
	HighWatermark int64 `json:"high_watermark,omitempty"`
	// Uploaded is what tiered storage has beyond the chosen survivor.
	Uploaded []admin.UploadedRecords `json:"uploaded,omitempty"`

	addrs map[int32]string // HTTP, by node
	// other is what a node without a replica said: one such node decides if there are no
	// survivors.
	other admin.SurvivorState
}

func newPartitionRecover() *cobra.Command {
	var f recoverFlags
	cmd := &cobra.Command{
		Use:   "recover TOPIC/PARTITION",
		Short: "Recover a partition after quorum loss (may lose data)",
		Long: `A partition that has permanently lost most of its replicas never elects a leader. This command
shows what each surviving replica has, and restarts the partition from one of them with new
replicas. If no replica is left and all nodes are named, the partition restarts empty.

The survivor takes over the records that it lacks from tiered storage, if they were uploaded.
If it may not get them all, as while the store is down, the command exits with 3.
Other acknowledged records that it lacks are lost, so bring the nodes back instead if you can.
A transaction that loses records here keeps those in other partitions: it is no longer atomic.
Without --destroyed the command changes nothing. A named node that returns quarantines its old
replica, but only if it reaches etcd or another node: make sure that it does not return.
See docs/operations/recovery.md.`,
		Example: `  raftsman partition recover payments/3
  raftsman partition recover payments/3 --destroyed 2,3
  raftsman partition recover payments/3 --destroyed 2,3 --survivor 1 --yes-i-know-data-may-be-lost`,
		RunE: func(cmd *cobra.Command, args []string) error {
			tp, err := parsePartition(args)
			if err != nil {
				return err
			}
			return f.run(cmd, tp.Topic, tp.Partition)
		},
	}
	fs := cmd.Flags()
	f.to.Bind(cmd)
	fs.Int32SliceVar(&f.destroyed, "destroyed", nil, "nodes whose replica is permanently lost, NODE,...; name every node that does not respond")
	fs.Int32Var(&f.survivor, "survivor", 0, "node whose replica to recover from (default: the one with the longest log); 0 with --yes-i-know-data-may-be-lost: no replica is left, restart empty")
	fs.BoolVar(&f.yes, "yes-i-know-data-may-be-lost", false, "do not ask for confirmation")
	fs.BoolVar(&f.dryRun, "dry-run", false, "show the surviving replicas, and change nothing")
	f.store.bind(cmd)
	f.format.Bind(cmd)
	cmd.ValidArgsFunction = f.to.CompletePartitions
	return cmd
}

func (f *recoverFlags) run(cmd *cobra.Command, topic string, index int32) error {
	if f.store.ignore && f.store.prefer {
		return exitcode.Invalid(errors.New("--ignore-tiered-storage contradicts --prefer-tiered-storage: remove one"))
	}
	r, err := f.look(cmd, topic, index)
	if err != nil {
		return err
	}
	chosen, err := f.choose(r)
	if err != nil {
		return errors.Join(output.Render(cmd, f.format, r, r.table), err)
	}
	if chosen.Replica != 0 {
		r.Chosen = chosen.Node
	}
	if !f.store.ignore {
		if err := r.searchStore(cmd.Context(), chosen, f.store.prefer); err != nil {
			return err
		}
	}
	deciding := len(f.destroyed) > 0 || f.dryRun
	if err := admin.MayLeaveBehind(r.Uploaded, f.store.prefer); err != nil && deciding && !f.store.acceptLoss {
		return errors.Join(output.Render(cmd, f.format, r, r.table),
			exitcode.Refusef("%w, so nothing was changed: follow the report, or go ahead without them with --accept-loss", err))
	}
	if len(f.destroyed) == 0 || f.dryRun {
		if err := output.Render(cmd, f.format, r, r.table); err != nil || f.dryRun {
			return err
		}
		var missing []string
		for _, m := range r.Missing {
			missing = append(missing, fmt.Sprint(m.Node))
		}
		return exitcode.Invalid(fmt.Errorf("nothing was changed; if the data of the missing replicas is permanently lost, name each of their nodes with --destroyed %s", strings.Join(missing, ",")))
	}
	if err := f.confirm(cmd, r); err != nil {
		return err
	}
	if err := f.carryOut(cmd, r, chosen); err != nil {
		return err
	}
	if !r.checkTakeover(cmd.Context(), chosen) && !f.store.acceptLoss {
		err = errors.New("the partition was recovered, but perhaps without its uploaded records; do not repeat the command")
	}
	return errors.Join(output.Render(cmd, f.format, r, r.table), err)
}

// look asks every node for its replica.
func (f *recoverFlags) look(cmd *cobra.Command, topic string, index int32) (*recoverResult, error) {
	var info ClusterInfo
	if err := f.to.GetJSON(cmd, "/cluster.json", &info); err != nil {
		return nil, err
	}
	r := &recoverResult{Topic: topic, Partition: index, Survivors: []admin.SurvivorState{}, addrs: make(map[int32]string)}
	var failed error
	for _, n := range info.Nodes {
		s, err := askSurvivor(cmd.Context(), n.HTTP, topic, index)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("node %d: %w", n.Node, err))
			continue
		}
		r.addrs[s.Node] = n.HTTP
		if s.Replica != 0 {
			r.Survivors = append(r.Survivors, s)
		} else if len(s.Members) > 0 && s.Term >= r.other.Term {
			r.other = s
		}
	}
	if len(r.Survivors) == 0 {
		if r.other.Node == 0 {
			return nil, errors.Join(fmt.Errorf("no node that responds has a replica of %s/%d", topic, index), failed)
		}
		r.Missing = r.other.Members
		return r, nil
	}
	// In a split, the new shard has all that its source has of the partition.
	newest := slices.MaxFunc(r.Survivors, func(a, b admin.SurvivorState) int { return cmp.Compare(a.Shard, b.Shard) }).Shard
	r.Survivors = slices.DeleteFunc(r.Survivors, func(s admin.SurvivorState) bool { return s.Shard != newest })
	slices.SortFunc(r.Survivors, bestFirst)
	for _, m := range r.Survivors[0].Members {
		if !slices.ContainsFunc(r.Survivors, func(s admin.SurvivorState) bool { return s.Replica == m.Replica }) {
			r.Missing = append(r.Missing, m)
		}
	}
	return r, nil
}

func bestFirst(a, b admin.SurvivorState) int {
	return cmp.Or(cmp.Compare(b.LastTerm, a.LastTerm), cmp.Compare(b.LastIndex, a.LastIndex), len(a.Lacking)-len(b.Lacking),
		cmp.Compare(b.Recopies, a.Recopies), cmp.Compare(b.HighWatermark, a.HighWatermark), cmp.Compare(a.Node, b.Node))
}

// choose returns the survivor that the operator named, or the best one; without any the
// node that is to decide.
func (f *recoverFlags) choose(r *recoverResult) (admin.SurvivorState, error) {
	all := r.Survivors
	if len(all) == 0 {
		all = []admin.SurvivorState{r.other}
	}
	for _, s := range all {
		if s.Leader != 0 {
			return s, fmt.Errorf("nothing needs to be recovered: node %d leads %s/%d", s.Leader, r.Topic, r.Partition)
		}
	}
	if f.survivor == 0 {
		return all[0], nil
	}
	for _, s := range r.Survivors {
		if s.Node == f.survivor {
			return s, nil
		}
	}
	return admin.SurvivorState{}, exitcode.Invalid(fmt.Errorf("--survivor %d: that node has no replica of %s/%d, or does not respond", f.survivor, r.Topic, r.Partition))
}

func (f *recoverFlags) confirm(cmd *cobra.Command, r *recoverResult) error {
	if f.yes && r.Chosen == 0 && !cmd.Flags().Changed("survivor") {
		return exitcode.Refusef("no replica of %s/%d is left, all its records would be lost: confirm that with --survivor 0", r.Topic, r.Partition)
	}
	if f.yes {
		return nil
	}
	if in, ok := cmd.InOrStdin().(*os.File); ok && !output.IsTerminal(in) {
		return exitcode.Refusef("records of %s/%d that only the destroyed replicas had would be lost, and there is no terminal to confirm on: --yes-i-know-data-may-be-lost goes ahead", r.Topic, r.Partition)
	}
	if err := output.RenderTo(cmd.ErrOrStderr(), r.table); err != nil {
		return err
	}
	name := fmt.Sprintf("%s/%d", r.Topic, r.Partition)
	lost, what, from := "Acknowledged records that only the destroyed replicas had", "the partition", fmt.Sprint("from node ", r.Chosen)
	if r.Chosen == 0 {
		name += " empty" // other words than a person may be used to type
		lost, what, from = "No replica is left: all records of the partition", "this", "without them"
	}
	fmt.Fprintf(cmd.ErrOrStderr(), `
%s are permanently lost, and the nodes %v
must not return with their old data while etcd is unreachable.
Type %s (%s) to recover %s: `, lost, f.destroyed, what, name, from)
	line, err := cmdutil.ReadAnswer(cmd)
	if err != nil {
		return err
	}
	if line != name {
		return exitcode.With(exitcode.Cancelled, errors.New("not confirmed; nothing was changed"))
	}
	return nil
}

// carryOut tells the survivor's node and waits until it leads.
func (f *recoverFlags) carryOut(cmd *cobra.Command, r *recoverResult, chosen admin.SurvivorState) error {
	req := admin.RecoverRequest{
		Topic: r.Topic, Partition: r.Partition, Replica: chosen.Replica, Revision: chosen.Revision,
		Empty: chosen.Replica == 0, Destroyed: f.destroyed, DataMayBeLost: true, Term: chosen.Term,
		TakeOver: r.takenOver(), IgnoreTieredStorage: r.takenOver() == 0, PreferTieredStorage: f.store.prefer,
		AcceptLoss: f.store.acceptLoss,
	}
	for _, s := range r.Survivors {
		req.Term = max(req.Term, s.Term, s.LastTerm)
	}
	body, err := json.Marshal(req)
	if err != nil {
		return err
	}
	timeout := recoverTimeout
	if req.TakeOver > 0 {
		timeout += httpapi.RecoverySearchTimeout
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
	defer cancel()
	addr := r.addrs[chosen.Node]
	var written admin.SurvivorState
	if err := callNode(ctx, http.MethodPost, addr, "/partition/recover", body, &written); err != nil {
		return fmt.Errorf("recover %s/%d: %w", r.Topic, r.Partition, err)
	}
	if req.TakeOver > 0 {
		r.Uploaded = written.Uploaded
	}
	if written.Recovered == nil {
		return fmt.Errorf("node %d did not report the result: check with raftsman topic describe %s", chosen.Node, r.Topic)
	}
	ctx, cancel = context.WithTimeout(cmd.Context(), recoverWait)
	defer cancel()
	for {
		s, err := askSurvivor(ctx, addr, r.Topic, r.Partition)
		if err == nil && s.Shard != written.Shard {
			return fmt.Errorf("shard %d was in a split and was recovered first; %s/%d is in shard %d, which has lost the same nodes: run the command again", written.Shard, r.Topic, r.Partition, s.Shard)
		}
		if err == nil && (req.Empty || s.Replica == written.Recovered.Into) && s.Leader != 0 {
			r.Recovered, r.Leader, r.HighWatermark = true, s.Leader, s.HighWatermark
			return nil
		}
		select {
		case <-ctx.Done():
			if req.Empty {
				return fmt.Errorf("the recovery of %s/%d is recorded, but it has no leader yet: see raftsman cluster health; do not repeat the command", r.Topic, r.Partition)
			}
			return fmt.Errorf("the recovery of %s/%d as replica %d is recorded, but node %d does not lead it yet: see its log; do not repeat the command",
				r.Topic, r.Partition, written.Recovered.Into, chosen.Node)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (r *recoverResult) table(w io.Writer) {
	output.Heading(w, "NODE", "REPLICA", "LAST TERM", "LAST INDEX", "HIGH WATERMARK", output.Essential("STATE"))
	for _, s := range r.Survivors {
		state := "survives"
		if s.Node == r.Chosen {
			state = "survives, chosen"
		}
		if slices.ContainsFunc(s.Members, func(m admin.Member) bool { return m.Replica == s.Replica && m.RolledBack }) {
			state += ", rolled back"
		}
		if s.LastIndex == 0 && s.Shard != 0 {
			state += ", as of before a split or merge"
		}
		if s.Recopies < r.Survivors[0].Recopies && len(s.Lacking) == 0 {
			state += ", missed a mirror recopy"
		}
		output.Cells(w, s.Node, s.Replica, s.LastTerm, s.LastIndex, s.HighWatermark, state)
	}
	for _, m := range r.Missing {
		state := "does not respond"
		switch {
		case m.Stateless && m.Answers:
			state = "empty"
		case m.Answers:
			state = "its node is up, and did not report it"
		case m.Registered:
			state = "does not respond; its lease in etcd has not expired yet"
		}
		output.Cells(w, m.Node, m.Replica, "?", "?", "?", state)
	}
	if s := append(slices.Clone(r.Survivors), r.other)[0]; len(s.Neighbours) > 0 {
		fmt.Fprintf(w, "\n%s/%d is in shard %d, which is recovered as a whole. The same applies to: %s\n", r.Topic, r.Partition, s.Shard, strings.Join(s.Neighbours, ", "))
	}
	for _, s := range r.Survivors {
		if len(s.Lacking) > 0 {
			fmt.Fprintf(w, "\nNode %d has no intact copy of these partitions, so a recovery from it leaves them empty: %s\n", s.Node, strings.Join(s.Lacking, ", "))
		}
	}
	r.describeUploaded(w)
	if r.Recovered {
		fmt.Fprintf(w, "\n%s/%d was recovered: node %d leads, its high watermark is %d\n", r.Topic, r.Partition, r.Leader, r.HighWatermark)
	}
}

func askSurvivor(ctx context.Context, addr, topic string, index int32) (s admin.SurvivorState, err error) {
	ctx, cancel := dial.WithTimeout(ctx, survivorTimeout)
	defer cancel()
	return s, callNode(ctx, http.MethodGet, addr, survivorPath(topic, index), nil, &s)
}

func survivorPath(topic string, index int32) string {
	return "/partition/recover?" + url.Values{"topic": {topic}, "partition": {strconv.Itoa(int(index))}}.Encode()
}

// callNode sends a request to one node and decodes its answer.
func callNode(ctx context.Context, method, addr, path string, body []byte, into any) error {
	nodes, err := cmdutil.Nodes(ctx)
	if err != nil {
		return err
	}
	resp, err := nodes.Do(ctx, adminclient.Request{Method: method, Addr: addr, Path: path, Body: body}, cmdutil.MaxResponse)
	if err == nil && resp.Code != http.StatusOK {
		said := new(httpapi.Error)
		if json.Unmarshal(resp.Body, said) != nil || said.Text == "" {
			said.Text = output.FirstLine(resp.Body)
		}
		err = said
	}
	if err != nil {
		return fmt.Errorf("%s: %w", addr, err)
	}
	return json.Unmarshal(resp.Body, into)
}
