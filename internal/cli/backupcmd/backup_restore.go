package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/kafkacmd"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

func newBackupRestore() *cobra.Command {
	var (
		kafka  cmdutil.KafkaFlags
		to     cmdutil.HTTPFlags
		place  placeFlags
		work   workFlags
		id     string
		rename map[string]string
		config []string
		opts   backup.RestoreOptions
		form   output.Format
	)
	cmd := &cobra.Command{
		Use:   "restore PLACE [TOPIC...]",
		Short: "Restore a backup into a cluster",
		Long: `Creates the topics of a backup (names or patterns; default: all), restores their records at the
original offsets, and commits the group offsets. Each object is verified before it is sent, and a
corrupt one stops the restore. Existing topics must be empty. Producers can write once everything is
restored. To resume an interrupted or refused restore, repeat it with the --id that it printed.

Each topic keeps the retention that it had, also if that was a default of its cluster. Before it
writes records, the command names what it leaves out, and each setting that will differ.

It restores nothing, and exits with 3, in these cases:
  - Without --id, the newest backup may be the wrong one: it lacks records, or an older one has other
    topics, higher offsets, records of a topic that was emptied or replaced since, the group offsets
    or atomic transactions, or is of another cluster. The command names the ids to choose from.
  - A topic exists, and keeps records for less time than in the backup. Give --overwrite-settings.
  - A topic's retention or compaction would delete restored records at once. If others stay, those
    that had expired before the backup do not count. Nor do those that have expired since, if the
    backup is younger than a quarter of the retention. Change the setting, or give --accept-loss.
  - The cluster keeps groups' offsets for less time than the backed-up one did.
  - A group has other offsets here. Give --overwrite-groups or --no-groups.

Transactions that were open at the time of the backup are aborted. The command warns if it may
restore a part of a transaction.

` + placeHelp + `

docs/operations/backup.md`,
		Example: `  raftsman backup restore /var/backups/raftsman
  raftsman backup restore s3://backups/raftsman orders --rename orders=orders-restored
  raftsman backup restore /var/backups/raftsman --id 20261122T021500.000Z --config retention.ms=-1`,
		Args: placeAnd,
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := place.open(cmd, args[0])
			if err != nil {
				return err
			}
			set, err := kafkacmd.ParseTopicConfig(config)
			if err != nil {
				return exitcode.Invalid(err)
			}
			opts.Config = make(map[string]string)
			for k, v := range set {
				opts.Config[k] = *v
			}
			w, end, err := work.begin(cmd, "restore")
			if err != nil {
				return err
			}
			m, err := findToRestore(cmd.Context(), from, id, backup.Wanted{Topics: args[1:], NoGroups: opts.NoGroups})
			if err != nil {
				return err
			}
			client, err := kafka.Connect(cmd)
			if err != nil {
				return err
			}
			defer client.Close()
			opts.Topics, opts.Rename, opts.Work = args[1:], rename, w
			opts.Omitted = w.Note
			// When it is repeated, another one may be the newest.
			w.Note(fmt.Sprintf("restoring backup %s; if this is interrupted or refused, repeat it with --id %s", m.ID, m.ID))
			if m.Security != nil {
				w.Note("this command leaves users, ACLs, quotas and the CA as they are; raftsman backup restore-security puts them into a new cluster")
			}
			row := rowOf(m)
			for _, line := range row.lacks() {
				w.Note(line)
			}
			// The restore checks each object itself, so this is only an early warning.
			if marked := m; backup.MarkCorrupt(cmd.Context(), from, &marked) == nil && len(marked.Corrupt) > 0 {
				w.Note(fmt.Sprintf("backup %s was found corrupt in %s; a restore of those topics will stop there, so see raftsman backup list for another backup", m.ID, offsetRanges(marked.Corrupt)))
			}
			done, err := backup.Restore(cmd.Context(), from, m, client, backupCaller(&to, cmd), opts)
			end()
			if err != nil && cmd.Context().Err() != nil {
				return fmt.Errorf("interrupted; run the same command with --id %s to resume (%w)", m.ID, err)
			}
			if errors.Is(err, backup.ErrGroupDiffers) || errors.As(err, new(*backup.LossError)) {
				return exitcode.With(exitcode.Refused, err)
			}
			if err != nil {
				return damaged(err)
			}
			return output.Render(cmd, form, done, func(w io.Writer) {
				output.Heading(w, "TOPIC", output.Essential("RESTORED AS"), "PARTITIONS", output.Minor("BATCHES"), "SIZE")
				for _, t := range done.Topics {
					output.Cells(w, t.Topic, t.As, t.Partitions, t.Batches, health.Size(t.Bytes))
				}
				fmt.Fprintf(w, "\nrestored the offsets of %s\n", output.Plural(done.Groups, "group", "groups"))
				for _, t := range done.Topics {
					if t.Kept {
						fmt.Fprintf(w, "topic %s still existed, and was not rolled back\n", t.As)
					}
				}
				if done.NotAtomic != "" {
					fmt.Fprintf(w, "transactions may be restored in part: %s\n", done.NotAtomic)
				}
				row.printLacks(w)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&id, "id", "", restoreIDHelp)
	f.StringToStringVar(&rename, "rename", nil, "restore a topic under another name, OLD=NEW; may be repeated")
	f.StringArrayVar(&config, "config", nil, "override a setting of the created or overwritten topics, NAME=VALUE; may be repeated")
	f.Int16Var(&opts.ReplicationFactor, "replication-factor", 0, "replication factor of the created topics; 0: as in the backup, or the default if nobody chose it")
	f.BoolVar(&opts.OverwriteSettings, "overwrite-settings", false, "give topics that exist and are empty the settings of the backup")
	f.BoolVar(&opts.NoGroups, "no-groups", false, "do not restore group offsets")
	f.BoolVar(&opts.OverwriteGroups, "overwrite-groups", false, "replace the offsets and settings that groups have in this cluster")
	f.BoolVar(&opts.AcceptLoss, "accept-loss", false, "restore although retention or compaction deletes restored records or offsets")
	kafka.Bind(cmd)
	to.Bind(cmd)
	place.bind(cmd)
	work.bind(cmd)
	form.Bind(cmd)
	return cmd
}

// backupTimeout is how long a node may take for one request of a restore.
const backupTimeout = 3 * time.Minute

// backupCaller sends a restore's requests. It is for several goroutines.
func backupCaller(h *cmdutil.HTTPFlags, cmd *cobra.Command) backup.Caller {
	return func(ctx context.Context, method, addr, path, contentType string, body []byte) (int, []byte, error) {
		addrs := []string{addr}
		if addr == "" {
			var err error
			if addrs, err = h.Addresses(cmd); err != nil {
				return 0, nil, err
			}
		}
		var failed error
		for _, a := range addrs {
			status, answer, err := cmdutil.RequestNode(ctx, method, a, path, contentType, body, backupTimeout)
			if err == nil && (status != http.StatusServiceUnavailable || a == addrs[len(addrs)-1]) {
				return status, answer, nil
			}
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("%s: %w", a, err))
			}
		}
		return 0, nil, fmt.Errorf("can't reach a node: %w; is it running, and is --http right?", failed)
	}
}
