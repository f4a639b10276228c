package backupcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// backupRow is a backup as it is shown.
type backupRow struct {
	ID          string            `json:"id"`
	State       string            `json:"state"` // complete, interrupted or damaged
	Cluster     string            `json:"cluster_id,omitempty"`
	Created     time.Time         `json:"created,omitzero"`
	Completed   time.Time         `json:"completed,omitzero"`
	Topics      []string          `json:"topics"`
	Partitions  int               `json:"partitions"`
	LeftOut     []string          `json:"left_out,omitempty"` // they were being restored
	Deleted     []string          `json:"deleted,omitempty"`  // before they were copied
	Missing     []backup.Missing  `json:"missing,omitempty"`  // they had no leader
	Gaps        []backup.Gap      `json:"gaps,omitempty"`
	GapsUnknown string            `json:"gaps_unknown,omitempty"` // why
	Unrepaired  []backup.Gap      `json:"unrepaired,omitempty"`
	Corrupt     []backup.Gap      `json:"corrupt,omitempty"`
	Unchecked   string            `json:"unchecked,omitempty"` // why
	Omitted     []backup.Omission `json:"omitted,omitempty"`   // what else the cluster had
	Whole       bool              `json:"whole"`
	Atomicity   *backup.Atomicity `json:"atomicity,omitempty"`
	Groups      int               `json:"groups"`
	Security    bool              `json:"security,omitempty"` // it has the security state
	Batches     int64             `json:"batches"`
	Bytes       int64             `json:"bytes"`
	Error       string            `json:"error,omitempty"`

	partial bool
}

func rowOf(m backup.Manifest) backupRow {
	row := backupRow{ID: m.ID, State: "complete", Cluster: m.ClusterID, Created: m.Created, Completed: m.Completed, Topics: []string{}, LeftOut: m.LeftOut, Deleted: m.Deleted, Missing: m.Missing, Atomicity: m.Atomicity, Groups: len(m.Groups), Security: m.Security != nil}
	row.Gaps, row.GapsUnknown, row.Whole, row.partial = m.Gaps, m.GapsUnknown, m.Whole(), m.Partial()
	row.Unrepaired, row.Corrupt = m.Unrepaired, m.Corrupt
	row.Unchecked = m.Unchecked
	row.Omitted = m.Omitted
	row.Partitions, row.Batches, row.Bytes = m.Totals()
	for _, t := range m.Topics {
		row.Topics = append(row.Topics, t.Name)
	}
	if !m.Complete() {
		row.State = "interrupted"
	}
	if len(m.Corrupt) > 0 {
		row.State = "damaged"
	}
	return row
}

// leftOut says what a backup lacks.
func (r backupRow) leftOut() string {
	return fmt.Sprintf("backup %s lacks topics that were being restored (%s)", r.ID, strings.Join(r.LeftOut, ", "))
}

func (r backupRow) deleted() string {
	return fmt.Sprintf("backup %s lacks topics that were deleted while it ran (%s)", r.ID, strings.Join(r.Deleted, ", "))
}

// missing says which partitions a backup could not read.
func (r backupRow) missing() string {
	const most = 10
	var all []string
	for _, m := range r.Missing[:min(len(r.Missing), most)] {
		state := "empty"
		if m.From != "" {
			state = "as of backup " + m.From
		}
		all = append(all, fmt.Sprintf("%s/%d is %s", m.Topic, m.Partition, state))
	}
	if more := len(r.Missing) - most; more > 0 {
		all = append(all, fmt.Sprintf("and %d more (-o json)", more))
	}
	return fmt.Sprintf("backup %s lacks %s that had no leader: %s", r.ID, output.Plural(len(r.Missing), "partition", "partitions"), strings.Join(all, ", "))
}

// notAtomic says why a backup may have a part of a transaction, or is empty.
func (r backupRow) notAtomic() string {
	if r.Atomicity == nil || r.Atomicity.Atomic || r.State == "interrupted" {
		return ""
	}
	return fmt.Sprintf("backup %s is not atomic, it may have a part of a transaction: %s", r.ID, r.Atomicity.Reason)
}

func (r backupRow) table(w io.Writer) { backupTable(w, []backupRow{r}) }

func backupTable(w io.Writer, rows []backupRow) {
	header := []string{"ID", output.Essential("STATE"), "TOPICS", "PARTITIONS", output.Minor("GROUPS"), output.Minor("BATCHES"), "SIZE", "CLUSTER"}
	if slices.ContainsFunc(rows, func(r backupRow) bool { return r.Security }) {
		header = append(header, "SECURITY")
	}
	output.Heading(w, header...)
	for _, r := range rows {
		if r.State == "complete" && r.partial {
			r.State = "complete-with-gaps"
		}
		cells := []any{r.ID, r.State, len(r.Topics), r.Partitions, r.Groups, r.Batches, health.Size(r.Bytes), cmp.Or(r.Cluster, "-"), r.Security}
		output.Cells(w, cells[:len(header)]...)
	}
	for _, r := range rows {
		if r.Error != "" {
			fmt.Fprintf(w, "\n%s: %s\n", r.ID, r.Error)
		}
	}
}

func newBackupList() *cobra.Command {
	var (
		place placeFlags
		form  output.Format
	)
	cmd := &cobra.Command{
		Use:   "list PLACE",
		Short: "List the backups in a location",
		Long: `Lists the backups in PLACE, oldest first. A backup is damaged if a file is missing or has the wrong
length, or if another command has found it corrupt. That is recorded in PLACE, so that the next backup
repairs it. Only backup verify reads all records.

` + placeHelp,
		Example: "  raftsman backup list /var/backups/raftsman",
		Args:    cmdutil.ExactArgs("PLACE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := place.open(cmd, args[0])
			if err != nil {
				return err
			}
			all, err := backup.Describe(cmd.Context(), from)
			if err != nil {
				return err
			}
			rows := []backupRow{}
			for _, l := range all {
				if l.Manifest == nil {
					rows = append(rows, backupRow{ID: l.ID, State: "damaged", Topics: []string{}, Error: l.Err.Error()})
					continue
				}
				rows = append(rows, rowOf(*l.Manifest))
			}
			return output.Render(cmd, form, rows, func(w io.Writer) {
				backupTable(w, rows)
				for _, r := range rows {
					r.printLacks(w)
					if why := r.notAtomic(); why != "" {
						fmt.Fprintf(w, "\n%s\n", why)
					}
				}
			})
		},
	}
	place.bind(cmd)
	form.Bind(cmd)
	return cmd
}
