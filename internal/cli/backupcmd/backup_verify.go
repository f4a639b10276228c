package backupcmd

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
)

// backupVerdict is what backup verify shows.
type backupVerdict struct {
	backupRow
	Damage []*backup.DamageError `json:"damage"`
	// Others are the newest backups of the other clusters and kinds.
	Others []backupVerdict `json:"others,omitempty"`
}

func newBackupVerify() *cobra.Command {
	var (
		place      placeFlags
		work       workFlags
		id         string
		acceptLoss bool
		form       output.Format
	)
	cmd := &cobra.Command{
		Use:   "verify PLACE",
		Short: "Verify the checksums of a backup",
		Long: `Reads a whole backup and reports corruption by object, bytes, partition and offsets. It needs no
cluster. It also names the records that the backup never had. Corruption is recorded in PLACE, so
that the next backup copies those records again.
Exit codes: 0 intact; 3 corrupt, or it lacks records; 1 the backup could not be read.

` + placeHelp,
		Example: `  raftsman backup verify /var/backups/raftsman
  raftsman backup verify s3://backups/raftsman --id 20261122T021500.000Z -o json`,
		Args: cmdutil.ExactArgs("PLACE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := place.open(cmd, args[0])
			if err != nil {
				return err
			}
			v, err := verify(cmd, from, id, &work)
			if err == nil && id == "" {
				v.Others, err = verifyOthers(cmd, from, v.ID, &work)
			}
			if err != nil {
				return err
			}
			all := append([]backupVerdict{v}, v.Others...)
			err = output.Render(cmd, form, v, func(w io.Writer) { verdictsTable(w, all) })
			switch {
			case err != nil:
				return err
			case slices.ContainsFunc(all, func(v backupVerdict) bool { return len(v.Damage) > 0 }):
				return exitcode.With(exitcode.Refused, nil)
			case !acceptLoss && slices.ContainsFunc(all, func(v backupVerdict) bool { return v.partial }):
				return exitcode.With(exitcode.Refused, errors.New("nothing is corrupt, but a backup lacks records: make a new backup of its topics, or give --accept-loss"))
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&id, "id", "", "backup to verify (default: the newest complete one of each cluster and selection of topics, unless a later one covers it)")
	cmd.Flags().BoolVar(&acceptLoss, "accept-loss", false, "exit with 0 although an intact backup lacks records")
	place.bind(cmd)
	work.bind(cmd)
	form.Bind(cmd)
	return cmd
}

func verify(cmd *cobra.Command, place backup.Place, id string, work *workFlags) (v backupVerdict, err error) {
	w, end, err := work.begin(cmd, "verify")
	if err != nil {
		return v, err
	}
	defer end()
	m, err := backup.Find(cmd.Context(), place, id)
	if err != nil {
		return v, damaged(err)
	}
	v = backupVerdict{backupRow: rowOf(m), Damage: []*backup.DamageError{}}
	err = backup.Verify(cmd.Context(), place, m, backup.VerifyOptions{Work: w, Damage: func(d *backup.DamageError) { v.Damage = append(v.Damage, d) }})
	if len(v.Damage) > 0 {
		v.State = "damaged"
		v.Whole = false
	}
	return v, err
}

// verifyOthers keeps a frequent backup of one topic from standing for the nightly one of all.
func verifyOthers(cmd *cobra.Command, place backup.Place, newest string, work *workFlags) (others []backupVerdict, err error) {
	ids, err := backup.Latest(cmd.Context(), place)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if id == newest {
			continue
		}
		v, err := verify(cmd, place, id, work)
		if err != nil {
			return nil, err
		}
		others = append(others, v)
	}
	return others, nil
}

func verdictsTable(w io.Writer, all []backupVerdict) {
	var rows []backupRow
	for _, v := range all {
		rows = append(rows, v.backupRow)
	}
	backupTable(w, rows)
	for _, v := range all {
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
	}
}
