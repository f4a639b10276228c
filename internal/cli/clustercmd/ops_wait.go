package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/httpapi"
)

const (
	opCodes = `

Exit codes: 0 done; 1 the operation could not be submitted or read; 2 usage; 3 refused
or failed, with the reason; 4 cancelled; 5 still running after --timeout or an
interruption.`
	opHelp = `

The controller carries the operation out. This command only waits and shows the
progress, so Ctrl-C does not stop the operation.` + opCodes

	// opUnseen is how long a node may not know yet what another one was asked for.
	opUnseen = 15 * time.Second
)

// waitFlags say how to wait for an operation.
type waitFlags struct {
	To      cmdutil.HTTPFlags
	format  output.Format
	timeout time.Duration
}

func (f *waitFlags) bind(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&f.timeout, "timeout", 0, "how long to wait; 0: until the operation ends. A timeout does not stop it")
	f.To.Bind(cmd)
	f.format.Bind(cmd)
}

// OpFlags are those of commands that ask for an operation.
type OpFlags struct {
	waitFlags
	noWait, force bool
	id            string
}

func (f *OpFlags) bind(cmd *cobra.Command) {
	f.waitFlags.bind(cmd)
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "print the operation's id and return at once")
	cmd.Flags().BoolVar(&f.force, "force", false, "proceed even if the operation would be refused as risky")
	cmd.Flags().StringVar(&f.id, "id", "", "the operation's id (default: generated)")
}

// run asks for an operation and waits for its end, unless it shall not.
func (f *OpFlags) run(cmd *cobra.Command, op cluster.Op) error {
	op.Force = f.force
	if err := op.Sensible(); err != nil {
		return exitcode.Invalid(err)
	}
	made, err := f.Ask(cmd, op)
	if err != nil {
		return err
	}
	if !f.noWait {
		return f.wait(cmd, made.ID)
	}
	return output.Render(cmd, f.format, made, func(w io.Writer) { fmt.Fprintln(w, made.ID) })
}

// Ask asks for an operation under an id that is chosen here, so that a node which
// is asked after another one has failed does not begin a second one.
func (f *OpFlags) Ask(cmd *cobra.Command, op cluster.Op) (made httpapi.Operation, err error) {
	req := httpapi.OpRequest{
		ID: f.id, Kind: op.Kind, Node: op.Node, Topic: op.Topic, Partition: op.Partition, Replicas: op.Replicas, Force: op.Force, Shard: op.Shard,
		Shards: op.Shards, AllTopics: op.AllTopics,
	}
	if req.ID == "" {
		req.ID = cluster.NewOpID(op)
	}
	err = f.To.Call(cmd, http.MethodPost, "/ops", req, &made)
	if err != nil && cmd.Context().Err() != nil {
		return made, exitcode.With(exitcode.Unfinished, fmt.Errorf("interrupted while submitting; to see whether it started: raftsman ops wait %s; to stop it: raftsman ops cancel %s", suggest.Operand(req.ID), suggest.Operand(req.ID)))
	}
	if f.id == "" && cmdutil.HasStatus(err, http.StatusConflict) {
		return httpapi.Operation{ID: req.ID, Op: op}, nil // made by the first try, whose answer was lost
	}
	if cmdutil.HasStatus(err, http.StatusBadRequest) {
		return made, exitcode.With(exitcode.Refused, err)
	}
	return made, err
}

// wait follows an operation and prints its result.
func (f *waitFlags) wait(cmd *cobra.Command, id string) error {
	o, err := f.follow(cmd, id)
	if err != nil {
		return err
	}
	if err := output.Render(cmd, f.format, o, func(w io.Writer) { ended(w, o) }); err != nil {
		return err
	}
	return opResult(o)
}

// follow shows how far an operation is until it has ended.
func (f *waitFlags) follow(cmd *cobra.Command, id string) (httpapi.Operation, error) {
	ctx := cmd.Context()
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.timeout)
		defer cancel()
	}
	shown := output.NewProgress(cmd.ErrOrStderr())
	defer shown.End()
	poll := time.NewTicker(cmdutil.PollInterval)
	defer poll.Stop()
	seen, begun := false, time.Now()
	for {
		o, err := findOperation(&f.To, cmd, id)
		switch {
		case err == nil && o.State.Final():
			if o.State == cluster.OpDone { // else the error says it
				showOperation(shown, o)
			}
			return o, nil
		case err == nil:
			seen = true
			showOperation(shown, o)
		case cmdutil.HasStatus(err, http.StatusNotFound) && (seen || time.Since(begun) > opUnseen):
			return o, fmt.Errorf("operation %s is gone: its key was deleted", id)
		case ctx.Err() == nil && !cmdutil.HasStatus(err, http.StatusNotFound):
			var usage exitcode.UsageError
			if errors.As(err, &usage) {
				return o, err
			}
			shown.Note("no node responds now, the operation continues: " + output.FirstLine([]byte(err.Error())))
		}
		select {
		case <-ctx.Done():
			shown.End()
			why := "interrupted"
			if cmd.Context().Err() == nil {
				why = "--timeout has expired"
			}
			return o, exitcode.With(exitcode.Unfinished, fmt.Errorf("%s: the operation continues; to follow it: raftsman ops wait %s; to stop it: raftsman ops cancel %s", why, suggest.Operand(id), suggest.Operand(id)))
		case <-poll.C:
		}
	}
}

// ended is the last line of what went well; errors are printed elsewhere.
func ended(w io.Writer, o httpapi.Operation) {
	if o.State != cluster.OpDone {
		return
	}
	fmt.Fprintf(w, "%s is done", health.Title(o.Op))
	if o.Started != nil && o.Finished != nil {
		fmt.Fprintf(w, " after %s", units.Span(o.Finished.Sub(*o.Started)))
	}
	if o.Kind == cluster.OpDecommission {
		fmt.Fprintf(w, "; node %d can be stopped", o.Node)
	}
	if _, note, found := strings.Cut(o.Reason, "; "); found && o.Kind == cluster.OpRaise {
		fmt.Fprintf(w, "; %s", note)
	}
	fmt.Fprintln(w)
}

const barWidth = 30

// showOperation shows an operation.
func showOperation(p *output.Progress, o httpapi.Operation) {
	percent := health.Percent(o.Op)
	line := fmt.Sprintf("%s: %s %d%%", health.Title(o.Op), cmdutil.OpState(o), percent)
	key := line + o.Reason
	if p.Terminal {
		full := barWidth * percent / 100
		line = fmt.Sprintf("%s [%s%s] %d%% %s", health.Title(o.Op), strings.Repeat("#", full), strings.Repeat("-", barWidth-full), percent, cmdutil.OpState(o))
	}
	if pr := o.Progress; pr != nil {
		line += fmt.Sprintf(", %d of %d", pr.Done, pr.Total)
		if pr.BytesTotal > 0 {
			line += fmt.Sprintf(", %s of %s", health.Size(pr.BytesDone), health.Size(pr.BytesTotal))
		}
	}
	if l := left(o); l != "-" {
		line += ", " + l + " left"
	}
	if o.Reason != "" && o.State != cluster.OpDone {
		line += ": " + o.Reason
	}
	p.Show(line, key)
}
