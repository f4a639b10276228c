package mirrorcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/mirror/recopy"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

type recopying struct {
	topic, dir string
	partition  int32
	discard    bool
	confirm    cmdutil.Confirmation
	kafka      cmdutil.KafkaFlags
	to         nodes
	format     output.Format
}

func newRecopy() *cobra.Command {
	var r recopying
	cmd := &cobra.Command{
		Use:   "recopy NAME",
		Short: "Empty halted partitions, and copy them again",
		Long: `Repairs the partitions that have halted for good. It saves the records that the source may
lack, moves consumer groups back to the first of them, and empties each partition. The mirror
then copies it again, which raftsman mirror status shows. Other partitions keep their records.

raftsman produce --format json --keep-partitions reads the saved files. Stop the partitions'
consumers first. If the command ends early, run it again.

Exit codes: 0 emptied, or nothing has halted; 1 failed; 2 usage; 3 a partition was refused,
or a script lacks --yes; 4 not confirmed.`,
		Example: `  raftsman mirror recopy west --save diverged
  raftsman mirror recopy west --topic orders --partition 3 --discard`,
		Args: oneName, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error { return r.run(cmd, args[0]) },
	}
	f := cmd.Flags()
	f.StringVar(&r.topic, "topic", "", "only this topic (default: all)")
	f.Int32Var(&r.partition, "partition", 0, "only this partition of --topic (default: all)")
	f.StringVar(&r.dir, "save", "", "directory on this machine for the records that the source may lack")
	f.BoolVar(&r.discard, "discard", false, "destroy those records without saving them")
	r.confirm.Bind(cmd)
	r.kafka.Bind(cmd)
	r.to.Bind(cmd)
	r.format.Bind(cmd)
	return cmd
}

func (r *recopying) run(cmd *cobra.Command, name string) error {
	selection := recopy.Request{Topic: r.topic, Partition: ifGiven(cmd, "partition", &r.partition)}
	switch err := selection.Validate(); {
	case err != nil:
		return exitcode.Invalid(fmt.Errorf("--partition: %w", err))
	case r.topic == "" && cmd.Flags().Changed("topic"):
		return exitcode.Invalid(errors.New("--topic is empty; leave it out for all topics"))
	case r.discard == (r.dir != ""):
		return exitcode.Invalid(errors.New("give either --save DIR, or --discard to destroy the records that only this cluster has"))
	}
	r.to.NodeTimeout = validateTimeout
	d := recopy.Driver{
		Dir: r.dir, FS: vfs.OS, Note: func(text string) { linef(cmd.ErrOrStderr(), "%s", text) },
		Call: func(_ context.Context, req recopy.Request) (resp recopy.Response, err error) {
			err = r.to.call(cmd, http.MethodPost, "/"+name+"/recopy", req, &resp)
			return resp, err
		},
		Connect: func(partitions int) (*kgo.Client, error) {
			if err := r.confirm.Confirm(cmd, fmt.Sprintf("Empty %s of mirror %s?", output.Plural(partitions, "halted partition", "halted partitions"), name)); err != nil {
				return nil, err
			}
			return r.kafka.Connect(cmd)
		},
	}
	all, err := d.Run(cmd.Context(), selection)
	if all == nil || exitcode.Chosen(err) {
		return err
	}
	if err == nil && slices.ContainsFunc(all, func(o *recopy.Outcome) bool { return o.Refused != "" }) {
		err = exitcode.With(exitcode.Refused, errors.New("the refused partitions keep their records"))
	}
	return errors.Join(err, output.Render(cmd, r.format, map[string]any{"partitions": all}, func(w io.Writer) { recopyLines(w, all) }))
}

func recopyLines(w io.Writer, all []*recopy.Outcome) {
	if len(all) == 0 {
		linef(w, "no partition has halted")
	}
	for _, o := range all {
		result := "unfinished"
		switch {
		case o.Emptied:
			result = "emptied; the mirror copies it again"
		case o.Refused != "":
			result = "refused: " + o.Refused
		case o.Halt == "":
			result = "was emptied earlier, and has not halted since"
		}
		linef(w, "%s/%d %s", o.Topic, o.Target.Partition, result)
		for _, f := range o.Files {
			linef(w, "  saved %s in %s", output.Plural(f.Records, f.Kind+" record", f.Kind+" records"), f.Path)
		}
		for _, g := range o.Groups {
			linef(w, "  moved group %s from offset %d to %d", g.Name, g.Offset, o.From)
		}
	}
}
