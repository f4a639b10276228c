package mirrorcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// acceptLoss shows the loss and asks for confirmation. That can take long, so it returns a new outcome.
func (p *promotion) acceptLoss(cmd *cobra.Command, o outcome) (outcome, error) {
	output.Warnf(cmd.ErrOrStderr(), "a forced promotion loses what was not copied, and transactions across partitions may be incomplete; last known loss of what it copies: %s", lossSummary(o.Loss))
	if err := output.RenderTo(cmd.ErrOrStderr(), func(w io.Writer) { lossTable(w, o.Loss, shownRows) }); err != nil {
		return o, err
	}
	if err := p.confirm.ConfirmIfTyped(cmd, fmt.Sprintf("Permanently stop copying %s of mirror %s?", output.Plural(o.Partitions-o.writable, "partition", "partitions"), p.name)); err != nil {
		return o, err
	}
	if _, now, err := p.look(cmd); err == nil { // a failover must not fail for this
		o = now
	}
	return o, nil
}

// aborted has the transactions that a promotion has aborted in one partition.
type aborted struct {
	Topic        string                      `json:"topic"`
	Partition    int32                       `json:"partition"`
	Count        int                         `json:"count"`
	FirstOffset  *int64                      `json:"first_offset"` // null is unknown
	Transactions []report.AbortedTransaction `json:"transactions,omitempty"`
}

func abortedIn(partitions []report.Partition) (all []aborted) {
	for _, p := range partitions {
		if p.AbortedTransactions > 0 {
			all = append(all, aborted{p.Topic, p.Partition, p.AbortedTransactions, p.FirstAborted, p.Aborted})
		}
	}
	return all
}

// listAborted only warns of a failure, because the promotion has succeeded.
func (p *promotion) listAborted(cmd *cobra.Command, expected int) (all []aborted) {
	m, _ := p.to.withPartitions(cmd, p.name) // the count below shows a failure
	for _, t := range m.Topics {
		if p.selects(t.Name) {
			all, expected = append(all, abortedIn(t.Partitions)...), expected-t.AbortedTransactions
		}
	}
	if expected > 0 {
		output.Warnf(cmd.ErrOrStderr(), "some aborted transactions are not listed; see raftsman mirror status %s --partitions", p.name)
	}
	return all
}

func abortedTable(w io.Writer, all []aborted) {
	section(w, all, len(all), []string{"TOPIC", output.Essential("PARTITION"), "ABORTED-TRANSACTIONS", output.Essential("FIRST-OFFSET")}, func(a aborted) {
		output.Cells(w, a.Topic, a.Partition, a.Count, number(a.FirstOffset))
	})
	if len(all) > 0 {
		fmt.Fprintln(w, "the source may have committed these transactions: save its records from those offsets on")
	}
}
