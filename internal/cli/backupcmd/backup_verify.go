package backupcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// backupVerdict is what backup verify shows.
type backupVerdict struct {
	backupRow
	Damage []*backup.DamageError `json:"damage"`
}

func newBackupVerify() *cobra.Command {
	var (
		place placeFlags
		work  workFlags
		id    string
		whole bool
		form  output.Format
	)
	cmd := &cobra.Command{
		Use:   "verify PLACE",
		Short: "Verify the checksums of a backup",
		Long: `Reads a whole backup and reports corruption by object, bytes, partition and offsets. It needs no
cluster. It also names the records that the backup never had. Corruption is recorded in PLACE, so
that the next backup copies those records again.
Exit codes: 0 intact; 3 corrupt, or not whole with --require-whole; 1 the backup could not be read.

` + placeHelp,
		Example: `  raftsman backup verify /var/backups/raftsman
  raftsman backup verify s3://backups/raftsman --id 20261122T021500.000Z -o json`,
		Args: cmdutil.ExactArgs("PLACE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := place.open(cmd, args[0])
			if err != nil {
				return err
			}
			w, end, err := work.begin(cmd, "verify")
			if err != nil {
				return err
			}
			m, err := backup.Find(cmd.Context(), from, id)
			if err != nil {
				return damaged(err)
			}
			v := backupVerdict{rowOf(m), []*backup.DamageError{}}
			err = backup.Verify(cmd.Context(), from, m, backup.VerifyOptions{Work: w, Damage: func(d *backup.DamageError) { v.Damage = append(v.Damage, d) }})
			end()
			if err != nil {
				return err
			}
			if len(v.Damage) > 0 {
				v.State, v.Whole = "damaged", false
			}
			err = output.Render(cmd, form, v, func(w io.Writer) {
				v.table(w)
				v.printLacks(w)
				if why := v.notAtomic(); why != "" {
					fmt.Fprintf(w, "\n%s\n", why)
				}
				for _, d := range v.Damage {
					fmt.Fprintf(w, "\n%v\n", d)
				}
				if len(v.Damage) > 0 {
					fmt.Fprintf(w, "\nonce this is recorded in the location, %s\n", repairAdvice)
				}
			})
			if err == nil && (len(v.Damage) > 0 || whole && !v.Whole) {
				err = exitcode.With(exitcode.Refused, nil)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&id, "id", "", "backup to use (default: the newest complete one)")
	cmd.Flags().BoolVar(&whole, "require-whole", false, "exit with 3 unless the backup is known to lack no records")
	place.bind(cmd)
	work.bind(cmd)
	form.Bind(cmd)
	return cmd
}
