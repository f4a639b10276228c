package mirrorcmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// validateTimeout is longer than a node lets a validation run.
const validateTimeout = 30 * time.Second

func newCreate() *cobra.Command {
	var (
		d            definition
		validateOnly bool
		acceptLoss   bool
	)
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Start copying another cluster's topics and group offsets",
		Long: `Copies topics from Kafka 3.1 or later, or from raftsman, with their offsets, timestamps and
transactions. The source is never written to. The local topics are read-only until
raftsman mirror promote.

A node first checks the source. The mirror is refused if a node cannot log in there, or if
the source is too old or is this cluster. --dry-run stops after that check, and shows
the disk space that is needed and what will not carry over. It exits with 3 if any finding
is an error.`,
		Example: `  raftsman mirror create old --from kafka-1:9092 --dry-run
  raftsman mirror create old --from kafka-1:9093 --credentials old --topics 'orders-*' --acls`,
		Args: oneName, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error { return d.create(cmd, args[0], validateOnly, acceptLoss) },
	}
	d.bind(cmd)
	cmd.Flags().BoolVar(&validateOnly, "dry-run", false, "report what would be copied and what would not, and change nothing")
	cmd.Flags().BoolVar(&acceptLoss, "accept-loss", false, "go ahead even if --config, such as cleanup.policy=compact, removes records that the source keeps")
	return cmd
}

func (d *definition) create(cmd *cobra.Command, name string, validateOnly, acceptLoss bool) error {
	u, err := d.changes(cmd)
	if err != nil {
		return err
	}
	var (
		m    cluster.Mirror
		plan report.Preflight
	)
	if u.Apply(&m); len(m.From) == 0 {
		return exitcode.Invalid(errors.New("--from is missing; give the HOST:PORT of one of the source's brokers"))
	}
	warnOfOverrides(cmd, name, u.Config)
	d.to.NodeTimeout = validateTimeout
	if err := d.to.call(cmd, http.MethodPost, "/"+name+"/validate", m, &plan); err != nil {
		return err
	}
	if validateOnly {
		if err := output.Render(cmd, d.format, plan, func(w io.Writer) { planTable(w, plan) }); err != nil || !hasError(plan.Findings) {
			return err
		}
		return exitcode.With(exitcode.Refused, nil)
	}
	important := slices.DeleteFunc(plan.Findings, func(f report.Finding) bool { return f.Severity == report.Note })
	if err := output.RenderTo(cmd.ErrOrStderr(), func(w io.Writer) { findingLines(w, important, "--dry-run -o json") }); err != nil {
		return err
	}
	leftOutLines(cmd.ErrOrStderr(), plan.LeftOut)
	if !plan.Feasible {
		return exitcode.With(exitcode.Refused, fmt.Errorf("mirror %s was not created, because it could not run; check --from and --credentials against the errors above", name))
	}
	creation := httpapi.MirrorCreation{Mirror: m, AcceptLoss: acceptLoss}
	return sendAccepting(&creation.AcceptLoss, func() error { return d.to.change(cmd, d.format, "/"+name, creation) })
}

func planTable(w io.Writer, p report.Preflight) {
	if p.Feasible {
		output.Cells(w, "source cluster", p.ClusterID)
		output.Cells(w, "to copy", output.Plural(len(p.Topics), "topic", "topics")+", "+output.Plural(p.Partitions, "partition", "partitions"))
		output.Cells(w, "size of one replica", size(p.SourceBytes))
		output.Cells(w, "disk needed", fmt.Sprintf("%s at replication factor %d; free: %s", size(p.NeededBytes), p.ReplicationFactor, size(p.FreeBytes)))
		output.Cells(w, "replicas needed", fmt.Sprintf("%d; room for: %s", p.Partitions*int(p.ReplicationFactor), number(p.FreeReplicas)))
	}
	topics := slices.SortedStableFunc(slices.Values(p.Topics), func(a, b report.PlannedTopic) int { return descending(a.Bytes, b.Bytes) })
	section(w, topics, shownRows, []string{"TOPIC", "PARTITIONS", "SIZE"}, func(t report.PlannedTopic) { output.Cells(w, t.Name, t.Partitions, size(t.Bytes)) })
	if p.Feasible && len(p.Findings) > 0 {
		fmt.Fprintln(w)
	}
	findingLines(w, p.Findings, "-o json")
	if len(p.LeftOut) > 0 {
		fmt.Fprintln(w)
		leftOutLines(w, p.LeftOut)
	}
	fmt.Fprintln(w, "\nnothing was changed")
}
