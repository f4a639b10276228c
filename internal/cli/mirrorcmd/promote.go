package mirrorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// staleStatus is how long a status may still show what was before a promotion.
const staleStatus = 10 * time.Second

type promotion struct {
	name    string
	wish    cluster.Promotion
	timeout time.Duration
	accept  acceptance
	confirm cmdutil.Confirmation
	to      nodes
	format  output.Format

	findings []report.Finding // the last ones while the promotion waited
	sealed   []report.Topic   // before the promotion
	joined   bool             // a promotion was already waiting
}

// outcome adds up the topics that a promotion selects.
type outcome struct {
	Name                string   `json:"name"`
	Topics              []string `json:"topics"`
	Partitions          int      `json:"partitions"`
	Forced              bool     `json:"forced"`
	LastKnownLag        *int64   `json:"last_known_lag"`       // null is unknown
	AbortedTransactions int      `json:"aborted_transactions"` // counted once in each partition
	// Loss is what was known just before a forced promotion.
	Loss    report.Loss `json:"loss,omitempty"`
	Aborted []aborted   `json:"aborted,omitempty"`

	writable int  // partitions
	unaware  int  // partitions whose leaders do not know of the promotion
	refusing bool // some topic still refuses producers with an error that they do not retry
	released bool // some topic has left the mirror, and this cluster is still a standby
}

func newPromote() *cobra.Command {
	var p promotion
	cmd := &cobra.Command{
		Use:   "promote NAME",
		Short: "End the copying, and make the topics writable",
		Long: `Waits until nothing would be lost and the source has had no new records for ten seconds.
Until then, raftsman mirror resume cancels the promotion; afterwards it is final. Returns
when all partitions are writable. Clients must be restarted with this cluster's address.
A promotion does not stop writes to the source: revoke the permission there.
If settings here would delete what the source keeps, it is refused without --accept-loss.

--force does not wait for the source, and lists what is lost: records, topics, group offsets,
share groups' settings and ACLs. Open transactions are aborted, and transactions across
partitions may be incomplete. It needs --accept-loss only if settings here would delete
records at once.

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
	p.accept.bind(cmd)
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
	// Repeating the command only waits for what has been requested.
	p.joined = m.State == promoting
	p.accept.earlier = !before.refusing
	p.accept.forced = p.wish.Force
	p.wish.AcceptLoss = p.accept.given
	if err := p.checkSettings(cmd, m); err != nil {
		return err
	}
	p.sealed = slices.DeleteFunc(m.Topics, func(t report.Topic) bool { return t.State != string(report.Sealed) || !p.selects(t.Name) })
	for _, f := range m.Findings {
		if f.Code == report.GroupSettingsDiffer || f.Impact == report.ImpactListed {
			output.Warnf(cmd.ErrOrStderr(), "group %q: %s", f.Subject, f.Message)
		} else if f.Code == report.ACLLocal && f.Severity == report.Warning {
			output.Warnf(cmd.ErrOrStderr(), "%s", textio.Printable(f.Message))
		}
	}
	leftOutLines(cmd.ErrOrStderr(), m.LeftOut)
	if p.wish.Force {
		if before, err = p.acceptLoss(cmd, before); err != nil {
			return err
		}
	}
	request := func() error {
		return p.to.call(cmd, http.MethodPost, "/"+p.name+"/promote", p.wish, new(httpapi.MirrorChanged))
	}
	if err := sendAccepting(&p.wish.AcceptLoss, request); err != nil {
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
	for _, f := range p.findings { // a promoted mirror no longer reports them
		if f.Code == report.ACLNotFollowed {
			output.Warnf(cmd.ErrOrStderr(), "%s", textio.Printable(f.Message))
		}
	}
	if done.Loss = nil; p.wish.Force {
		done.LastKnownLag, done.Loss = cmp.Or(done.LastKnownLag, before.LastKnownLag), before.Loss
	}
	if done.AbortedTransactions > 0 {
		done.Aborted = p.listAborted(cmd, done.AbortedTransactions)
	}
	return output.Render(cmd, p.format, done, done.table)
}

// await waits until producers can move, says so, and waits until all partitions are writable.
func (p *promotion) await(cmd *cobra.Command) (now outcome, err error) {
	lastSeen := time.Now() // when the promotion was last known to be wanted
	var m report.Mirror
	until := func(reached func() bool) error {
		return cmdutil.Retry(cmd, func() (err error) {
			if m, now, err = p.look(cmd); err == nil && m.State == promoting {
				err = p.recheckSettings(cmd, m)
			}
			switch {
			case err != nil || reached():
				return err
			case !now.refusing || m.State == promoting:
				lastSeen = time.Now()
			case time.Since(lastSeen) > staleStatus:
				return exitcode.With(exitcode.Cancelled, fmt.Errorf("the promotion was cancelled; see raftsman mirror status %s", p.name))
			}
			if now.unaware > 0 {
				return fmt.Errorf("the leaders of %d of %d partitions have not yet read the promotion from etcd; see raftsman cluster health", now.unaware, now.Partitions)
			}
			return errors.New(cmp.Or(strings.Join(delays(m).Brief(), "; "), strings.Join(m.Waiting, "; "),
				fmt.Sprintf("%d of %d partitions are writable", now.writable, now.Partitions)))
		})
	}
	finished := func() bool { return !now.refusing && now.writable == now.Partitions }
	// Waiting is empty until the controller has read the source for this promotion.
	near := func() bool {
		return !now.refusing && now.unaware == 0 && (p.wish.Force || len(m.Waiting) > 0 && len(delays(m)) == 0)
	}
	if err = until(func() bool { return near() || finished() }); err != nil || finished() {
		return now, err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "producers may now be restarted with this cluster's address; they retry until the topics are writable, within their delivery timeout")
	err = until(finished)
	return now, err
}

// delays returns the loss that could hold a promotion back for longer than producers retry. A transaction
// whose producer has died stays open until its timeout.
func delays(m report.Mirror) report.Loss {
	return m.Loss.Where(func(e report.Lost) bool { return e.HoldsPromotion && (e.Lasting || e.Kind == report.LostTransactions) })
}

// selects reports whether the promotion covers a topic. One whose name is hidden may be covered.
func (p *promotion) selects(topic string) bool {
	return topic == health.Hidden || p.wish.Selects(topic)
}

// look reads the status. Only errors that waiting cannot cure have an exit code.
func (p *promotion) look(cmd *cobra.Command) (m report.Mirror, o outcome, err error) {
	err = p.to.call(cmd, http.MethodGet, "/"+p.name, nil, &m)
	if cmdutil.IsRefusal(err) {
		err = exitcode.With(exitcode.Refused, err)
	}
	if err != nil {
		return m, o, err
	}
	if len(m.Waiting) > 0 {
		p.findings = m.Findings
	}
	o = outcome{Name: p.name, Topics: []string{}, Forced: p.wish.Force, LastKnownLag: new(int64)}
	o.Loss = m.Loss.Where(func(e report.Lost) bool { return e.Concerns(p.selects) })
	var selected []report.Summary
	for _, t := range m.Topics {
		if p.selects(t.Name) {
			o.Topics, selected = append(o.Topics, t.Name), append(selected, t.Summary)
			o.refusing = o.refusing || t.State != promoting && t.State != promoted
		}
	}
	if len(p.wish.Topics) == 0 { // the totals include topics that the caller may not describe
		selected = []report.Summary{m.Summary}
		o.refusing = o.refusing || m.State != promoted && (m.State != promoting || len(o.Topics) == 0)
	}
	for _, t := range p.sealed { // one that the new primary lacks leaves the mirror at its promotion
		if !slices.Contains(o.Topics, t.Name) {
			s := report.Summary{States: map[report.State]int{}, LastKnownLag: new(int64)}
			for _, n := range t.States {
				s.States[report.Promoted] += n
			}
			o.Topics, selected, o.released = append(o.Topics, t.Name), append(selected, s), m.State != promoted
		}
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
	o.unaware += s.Refusing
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
	lossTable(w, o.Loss, len(o.Loss))
	if abortedTable(w, o.Aborted); len(o.Loss)+len(o.Aborted) > 0 {
		fmt.Fprintln(w)
	}
	if o.released {
		fmt.Fprintln(w, "this cluster is still the standby of the mirror's other topics")
		return
	}
	fmt.Fprintln(w, "restart the remaining clients with this cluster's address, and revoke write permission at the source")
}
