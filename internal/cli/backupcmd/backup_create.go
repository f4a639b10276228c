package backupcmd

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/flagvalue"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// maxOmittedNames keeps a frequent backup of one topic from logging all the others each time.
const maxOmittedNames = 50

func newBackupCreate() *cobra.Command {
	var (
		kafka      cmdutil.KafkaFlags
		security   bool
		acceptLoss bool
		place      placeFlags
		work       workFlags
		opts       backup.CreateOptions
		form       output.Format
	)
	cmd := &cobra.Command{
		Use:   "create PLACE [TOPIC...]",
		Short: "Back up topics and group offsets",
		Long: `Copies topics (names or patterns; default: all), their configurations and committed group offsets
to PLACE. Each partition is copied up to its end at the start of the backup. Later backups copy only
new records, except that compacted topics are read in full. Run the same command again to resume an
interrupted backup. The command names what else the cluster has, and what it cannot read.

A backup has each transaction wholly or not at all, with its group offsets. For that, commits wait
a moment at the start, and compaction waits until a partition is copied.

The exit code is 1 if the backup lacks records, or if transactions cannot be kept atomic. The backup is
still completed. It lacks topics that are being restored or are deleted before they are copied, and
records that retention or a trim removes first. A partition without a leader keeps its content from
the previous backup.

` + placeHelp + `

docs/operations/backup.md`,
		Example: `  raftsman backup create /var/backups/raftsman
  raftsman backup create s3://backups/raftsman 'orders*' --rate 33554432
  raftsman backup create s3://backups/raftsman --s3-endpoint http://127.0.0.1:9000`,
		Args: placeAnd,
		RunE: func(cmd *cobra.Command, args []string) error {
			if opts.ObjectBytes < backup.MinObjectBytes || opts.ObjectBytes > backup.MaxObjectBytes {
				return exitcode.Invalid(fmt.Errorf("--object-bytes is %d: it must be from %d to %d", opts.ObjectBytes, backup.MinObjectBytes, backup.MaxObjectBytes))
			}
			if security && place.keyFile == "" {
				return exitcode.Invalid(errors.New("--security needs --key-file: only an encrypted backup can have users and the CA's key"))
			}
			to, err := place.open(cmd, args[0])
			if err != nil {
				return err
			}
			w, end, err := work.begin(cmd, "backup")
			if err != nil {
				return err
			}
			client, err := kafka.Connect(cmd)
			if err != nil {
				return err
			}
			defer client.Close()
			if security {
				if opts.Security, err = exportSecurity(cmd, client, w.Note); err != nil {
					return err
				}
			}
			opts.Topics, opts.Work = args[1:], w
			m, err := backup.Create(cmd.Context(), to, client, opts)
			end()
			if err != nil && cmd.Context().Err() != nil {
				return fmt.Errorf("interrupted; run the same command to resume (%w)", err)
			}
			if errors.Is(err, syscall.ENOSPC) {
				return fmt.Errorf("%w; add space, or remove old backups with raftsman backup prune", err)
			}
			if err != nil {
				return damaged(err)
			}
			if m.Atomicity.Cut && m.Atomicity.Atomic && !work.quiet {
				w.Note(fmt.Sprintf("transactions are atomic in this backup; commits were held back for %d ms", m.Atomicity.HeldMillis))
			}
			for _, o := range m.Omitted {
				w.Note(o.Line("the backup", maxOmittedNames))
			}
			row := rowOf(m)
			err = output.Render(cmd, form, row, row.table)
			if err == nil && len(m.LeftOut) > 0 {
				err = fmt.Errorf("%s: make another backup when they are restored; if the restore was abandoned, delete them", row.leftOut())
			}
			for _, line := range row.losses() {
				if acceptLoss {
					w.Note(line)
				} else {
					err = errors.Join(err, fmt.Errorf("%s; --accept-loss lets such a backup succeed", line))
				}
			}
			if acceptLoss && len(m.Gaps) > 0 && row.Batches == 0 {
				err = errors.Join(err, fmt.Errorf("backup %s has no records left", m.ID))
			}
			if len(m.Missing) > 0 {
				err = errors.Join(err, fmt.Errorf("%s; see raftsman cluster health, and make another backup then", row.missing()))
			}
			if why := row.notAtomic(); m.Atomicity.OnlyMirrored { // another attempt would not help
				w.Note(why)
			} else if why != "" {
				err = errors.Join(err, errors.New(why))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&opts.NoGroups, "no-groups", false, "do not back up group offsets")
	cmd.Flags().BoolVar(&opts.New, "new", false, "start a new backup, even if one was interrupted")
	cmd.Flags().IntVar(&opts.ObjectBytes, "object-bytes", backup.DefaultObjectBytes, "approximate size of a backup object, in bytes")
	flagvalue.Sizes(cmd.Flags(), "object-bytes")
	cmd.Flags().BoolVar(&security, "security", false, "also back up users, ACLs, quotas, deny files and the CA; needs --key-file and a superuser")
	cmd.Flags().BoolVar(&acceptLoss, "accept-loss", false, "exit with 0 although the backup lacks records that the cluster no longer has")
	kafka.Bind(cmd)
	place.bind(cmd)
	work.bind(cmd)
	form.Bind(cmd)
	return cmd
}
