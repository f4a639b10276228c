package backupcmd

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

func newBackupPrune() *cobra.Command {
	var (
		place   placeFlags
		opts    backup.PruneOptions
		form    output.Format
		confirm cmdutil.Confirmation
	)
	cmd := &cobra.Command{
		Use:   "prune PLACE",
		Short: "Remove old backups",
		Long: `Removes the backups that neither --keep-last nor --keep-within keeps, and the data that no kept
backup needs. Backups are counted separately for each cluster and selection of topics, and the newest
complete one of each always stays. A backup that lacks records does not count against a whole one.
It needs no cluster and no free space. Repeat it if it is interrupted. It asks before it removes
anything, and a script needs --yes.

` + placeHelp + `

docs/operations/backup.md`,
		Example: `  raftsman backup prune /var/backups/raftsman --keep-last 7 --dry-run
  raftsman backup prune s3://backups/raftsman --keep-last 7 --keep-within 30d --yes`,
		Args: cmdutil.ExactArgs("PLACE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case opts.KeepLast < 0 || opts.KeepWithin < 0 || opts.AbandonedAfter < 0:
				return exitcode.Invalid(errors.New("--keep-last, --keep-within and --abandoned-after must not be negative"))
			case opts.KeepLast == 0 && opts.KeepWithin == 0:
				return exitcode.Invalid(errors.New("say what to keep: set --keep-last or --keep-within above 0"))
			case opts.KeepLast == 0 && !strings.HasPrefix(args[0], "s3://"): // S3 refuses the requests of a wrong clock
				return exitcode.Invalid(errors.New("with --keep-within alone, a clock that is ahead would remove all backups but the newest: also give --keep-last"))
			}
			from, err := place.open(cmd, args[0])
			if err != nil {
				return err
			}
			opts.Now, opts.MinFree = time.Now(), backup.DefaultMinFree
			opts.Note = func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), text) }
			done, err := prune(cmd, from, opts, &confirm)
			if err != nil {
				return damaged(err)
			}
			return output.Render(cmd, form, done, func(w io.Writer) { prunedTable(w, done) })
		},
	}
	f := cmd.Flags()
	f.IntVar(&opts.KeepLast, "keep-last", 0, "keep this many of the newest complete backups; required except in S3")
	f.DurationVar(&opts.KeepWithin, "keep-within", 0, "keep the complete backups up to this age")
	f.DurationVar(&opts.AbandonedAfter, "abandoned-after", backup.DefaultAbandonedAfter, "remove an incomplete backup this long after the next one began, and an interrupted one's data this long after its start; must be longer than a backup takes")
	f.BoolVar(&opts.DryRun, "dry-run", false, "show what would be removed, and remove nothing")
	confirm.Bind(cmd)
	place.bind(cmd)
	form.Bind(cmd)
	return cmd
}

// prune finds out by a dry run what to ask about. If that is nothing, it is done.
func prune(cmd *cobra.Command, place backup.Place, opts backup.PruneOptions, confirm *cmdutil.Confirmation) (backup.Pruned, error) {
	if opts.DryRun || confirm.Given() {
		return backup.Prune(cmd.Context(), place, opts)
	}
	preview := opts
	preview.DryRun = true
	planned, err := backup.Prune(cmd.Context(), place, preview)
	if err != nil || planned.Files == 0 {
		planned.DryRun = false
		return planned, err
	}
	if err := output.RenderTo(cmd.ErrOrStderr(), func(w io.Writer) { prunedTable(w, planned) }); err != nil {
		return planned, err
	}
	expired := 0
	for _, d := range planned.Backups {
		if !d.Keep {
			expired++
		}
	}
	question := fmt.Sprintf("Permanently remove %s and %s from %s?", output.Plural(expired, "backup", "backups"), output.Plural(planned.Files, "file", "files"), place)
	if err := confirm.Confirm(cmd, question); err != nil {
		return planned, err
	}
	return backup.Prune(cmd.Context(), place, opts)
}

func prunedTable(w io.Writer, done backup.Pruned) {
	output.Heading(w, "ID", output.Essential("ACTION"), output.Essential("REASON"))
	for _, d := range done.Backups {
		action := "remove"
		if d.Keep {
			action = "keep"
		}
		if d.Partial {
			d.Reason += "; lacks records, see raftsman backup list"
		}
		output.Cells(w, d.ID, action, d.Reason)
	}
	verb := "removed"
	if done.DryRun {
		verb = "would remove"
	}
	fmt.Fprintf(w, "\n%s %s, %s\n", verb, output.Plural(done.Files, "file", "files"), health.Size(done.Bytes))
	if done.HeldBytes > 0 {
		fmt.Fprintf(w, "left %s that a running or interrupted backup may use; see --abandoned-after\n", health.Size(done.HeldBytes))
	}
}
