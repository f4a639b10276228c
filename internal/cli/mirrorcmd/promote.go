package mirrorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// staleStatus is how long a status may still show what was before a promotion.
const staleStatus = 10 * time.Second

// smallLag is a lag that producers can wait out within a usual delivery timeout.
const smallLag = 10 * time.Second

type promotion struct {
	name    string
	wish    cluster.Promotion
	timeout time.Duration
	confirm cmdutil.Confirmation
	to      nodes
	format  output.Format
}

// outcome adds up the topics that a promotion selects.
type outcome struct {
	Name                string   `json:"name"`
	Topics              []string `json:"topics"`
	Partitions          int      `json:"partitions"`
	Forced              bool     `json:"forced"`
	LastKnownLag        *int64   `json:"last_known_lag"`       // null is unknown
	AbortedTransactions int      `json:"aborted_transactions"` // counted once in each partition

	writable int  // partitions
	lagging  bool // the lag of some partition is unknown, or more than smallLag
	refusing bool // some topic still refuses producers with an error that they do not retry
}

func newPromote() *cobra.Command {
	var p promotion
	cmd := &cobra.Command{
		Use:   "promote NAME",
		Short: "End the copying, and make the topics writable",
		Long: `Waits until the source has had no new records for ten seconds, everything is copied and no
transaction is open. Until then, raftsman mirror resume cancels the promotion; afterwards it
is final. Returns when all partitions are writable. Clients must be restarted with this
cluster's address. A mirror cannot stop writes to the source: revoke the permission there.

--force does not wait for the source. Records that were not copied are lost to this cluster,
open transactions are aborted, and transactions across partitions may be incomplete.

Exit codes: 0 writable; 2 usage; 3 refused; 4 cancelled; 5 unfinished after --timeout or an
interruption.`,
		Example: `  raftsman mirror promote old
  raftsman mirror promote old --topics 'orders-*' --timeout 5m
  raftsman mirror promote primary --force`,
		Args: oneName, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if p.name = args[0]; p.timeout < 0 {
				return cmdutil.ErrNegativeTimeout
			}
			if err := checkPatterns(cmd, p.wish.Topics); err != nil {
				return err
			}
			return p.run(cmd)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&p.wish.Topics, "topics", nil, "promote only these names or patterns, with commas (default: all)")
	f.BoolVar(&p.wish.Force, "force", false, "do not wait for the source, and accept the loss of what was not copied")
	f.DurationVar(&p.timeout, "timeout", 0, "how long to wait; 0: no limit. A timeout does not cancel the promotion")
	p.confirm.Bind(cmd)
	p.to.Bind(cmd)
	p.format.Bind(cmd)
	return cmd
}

func (p *promotion) run(cmd *cobra.Command) error {
	m, before, err := p.look(cmd)
	if err != nil {
		return err
	}
	for _, f := range m.Findings {
		if f.Code == report.GroupSettingsDiffer {
			output.Warnf(cmd.ErrOrStderr(), "group %q: %s", f.Subject, f.Message)
		}
	}
	if p.wish.Force {
		output.Warnf(cmd.ErrOrStderr(), "a forced promotion loses what was not copied, and transactions across partitions may be incomplete; last known lag: %s", number(before.LastKnownLag))
		if err := p.confirm.Confirm(cmd, fmt.Sprintf("Permanently stop copying %s of mirror %s?", output.Plural(before.Partitions-before.writable, "partition", "partitions"), p.name)); err != nil {
			return err
		}
	}
	if err := p.to.call(cmd, http.MethodPost, "/"+p.name+"/promote", p.wish, new(httpapi.MirrorChanged)); err != nil {
		return err
	}
	defer cmdutil.LimitTime(cmd, p.timeout)()
	done, err := p.await(cmd)
	if err != nil && cmd.Context().Err() != nil {
		return exitcode.With(exitcode.Unfinished, fmt.Errorf("%s: %w; the promotion continues: repeat the command to wait, or cancel with raftsman mirror resume %s", cmdutil.WhyEnded(cmd), err, p.name))
	}
	if err != nil {
		return err
	}
	if p.wish.Force {
		done.LastKnownLag = cmp.Or(done.LastKnownLag, before.LastKnownLag)
	}
	return output.Render(cmd, p.format, done, done.table)
}

// await waits until producers can move, says so, and waits until all partitions are writable.
func (p *promotion) await(cmd *cobra.Command) (now outcome, err error) {
	lastSeen := time.Now() // when the promotion was last known to be wanted
	until := func(reached func() bool) error {
		return cmdutil.Retry(cmd, func() (err error) {
			var m report.Mirror
			switch m, now, err = p.look(cmd); {
			case err != nil || reached():
				return err
			case !now.refusing || m.State == promoting:
				lastSeen = time.Now()
			case time.Since(lastSeen) > staleStatus:
				return exitcode.With(exitcode.Cancelled, fmt.Errorf("the promotion was cancelled; see raftsman mirror status %s", p.name))
			}
			return errors.New(cmp.Or(strings.Join(m.Waiting, "; "), fmt.Sprintf("%d of %d partitions are writable", now.writable, now.Partitions)))
		})
	}
	finished := func() bool { return !now.refusing && now.writable == now.Partitions }
	if err = until(func() bool { return !now.refusing && (!now.lagging || p.wish.Force) }); err != nil || finished() {
		return now, err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "producers may now be restarted with this cluster's address; they retry until the topics are writable, within their delivery timeout")
	err = until(finished)
	return now, err
}

// look reads the status. Only errors that waiting cannot cure have an exit code.
func (p *promotion) look(cmd *cobra.Command) (m report.Mirror, o outcome, err error) {
	if err = p.to.call(cmd, http.MethodGet, "/"+p.name, nil, &m); cmdutil.IsRefusal(err) {
		err = exitcode.With(exitcode.Refused, err)
	}
	if err != nil {
		return m, o, err
	}
	o = outcome{Name: p.name, Topics: []string{}, Forced: p.wish.Force, LastKnownLag: new(int64)}
	var selected []report.Summary
	for _, t := range m.Topics {
		if (cluster.Mirror{Topics: p.wish.Topics}).Matches(t.Name) {
			o.Topics, selected = append(o.Topics, t.Name), append(selected, t.Summary)
			o.refusing = o.refusing || t.State != promoting && t.State != promoted
		}
	}
	if len(p.wish.Topics) == 0 { // the totals include topics that the caller may not describe
		selected = []report.Summary{m.Summary}
		o.refusing = o.refusing || m.State != promoted && (m.State != promoting || len(o.Topics) == 0)
	}
	if len(selected) == 0 {
		return m, o, exitcode.With(exitcode.Refused, fmt.Errorf("--topics matches no topic of mirror %s that you may describe; see raftsman mirror status %[1]s", p.name))
	}
	for _, s := range selected {
		o.add(s)
	}
	return m, o, nil
}

func (o *outcome) add(s report.Summary) {
	for _, n := range s.States {
		o.Partitions += n
	}
	o.lagging = o.lagging || s.Lag == nil || *s.Lag > 0 && (s.LagSeconds == nil || *s.LagSeconds > smallLag.Seconds())
	o.writable += s.States[report.Promoted]
	o.AbortedTransactions += s.AbortedTransactions
	if s.LastKnownLag == nil {
		o.LastKnownLag = nil
	} else if o.LastKnownLag != nil {
		*o.LastKnownLag += *s.LastKnownLag
	}
}

func (o outcome) table(w io.Writer) {
	linef(w, "mirror %s: %s promoted, %s writable", o.Name, output.Plural(len(o.Topics), "topic", "topics"), output.Plural(o.Partitions, "partition", "partitions"))
	if o.Forced {
		output.Cells(w, "last known lag", number(o.LastKnownLag)+"; the source may have had more records")
		output.Cells(w, "aborted transactions", o.AbortedTransactions)
	}
	fmt.Fprintln(w, "restart the remaining clients with this cluster's address, and revoke write permission at the source")
}
