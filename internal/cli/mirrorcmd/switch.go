package mirrorcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/kafkacmd"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/switchover"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

type switching struct {
	source      cmdutil.OtherCluster
	reverse     definition
	reverseName string
	cancel      bool
	timeout     time.Duration
	accept      acceptance
	confirm     cmdutil.Confirmation
	to          nodes
	format      output.Format
}

func newSwitch() *cobra.Command {
	var s switching
	cmd := &cobra.Command{
		Use:   "switch NAME",
		Short: "Make this standby the primary, and its source the standby",
		Long: `Stops writes at the source, promotes this cluster without a loss, and lets the source follow
it without copying again. Both must be raftsman clusters, and you need Alter on both.
Clients must be restarted with this cluster's addresses. If settings here would delete what
the source keeps, it is refused without --accept-loss.

If the command ends early, both clusters may be read-only. Run it again to continue, or with
--cancel to make the source writable again. After a forced promotion, it makes the returned
source the standby; partitions that have diverged halt until raftsman mirror recopy.

The source's new mirror is the reverse mirror. Later switches remember its settings.

Exit codes: 0 done; 1 a cluster does not respond; 2 usage; 3 refused; 4 cancelled;
5 unfinished after --timeout or an interruption, or some partitions do not follow.`,
		Example: `  raftsman mirror switch east --source-http east-1:8080 --reverse-name west
  raftsman mirror switch east --profile west --source-profile east --reverse-credentials west
  raftsman mirror switch east --profile west --source-profile east --cancel`,
		Args: oneName, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error { return s.run(cmd, args[0]) },
	}
	f := cmd.Flags()
	s.source.Bind(cmd, "source")
	f.StringVar(&s.reverseName, "reverse-name", "", "name of the source's new mirror (default: NAME-reverse)")
	f.StringSliceVar(&s.reverse.given.From, "reverse-from", nil, "HOST:PORT of this cluster's brokers, as the source reaches them (default: those in the credentials, or the advertised ones)")
	f.StringVar(&s.reverse.given.Credentials, "reverse-credentials", "", "NAME of the profile NAME.yaml with which the source's nodes log in here")
	f.StringArrayVar(&s.reverse.config, "reverse-config", nil, "override a setting of the source's topics, NAME=VALUE; may be repeated")
	f.BoolVar(&s.cancel, "cancel", false, "undo an unfinished switch, unless this cluster is already promoted")
	f.DurationVar(&s.timeout, "timeout", 0, "how long to wait; 0: no limit. A timeout does not cancel the switch")
	s.accept.bind(cmd)
	s.confirm.Bind(cmd)
	s.to.Bind(cmd)
	s.format.Bind(cmd)
	return cmd
}

func (s *switching) run(cmd *cobra.Command, name string) error {
	if s.timeout < 0 {
		return cmdutil.ErrNegativeTimeout
	}
	defer cmdutil.LimitTime(cmd, s.timeout)()
	d, err := s.driver(cmd, name)
	if err != nil {
		return err
	}
	shown := output.NewProgress(cmd.ErrOrStderr())
	d.Waiting = func(why string) { shown.Note("waiting: " + output.FirstLine([]byte(why))) }
	d.Passed = func(what string) {
		shown.End()
		linef(cmd.ErrOrStderr(), "%s", what)
	}
	if s.cancel {
		found, err := d.Cancel(cmd.Context())
		if shown.End(); err != nil {
			return switchFailure(cmd, d, err)
		}
		done, text := httpapi.MirrorChanged{Name: name, Result: "cancelled"}, "the switch is cancelled, and the source is writable"
		if !found {
			done.Result, text = "unchanged", "no switch was under way"
		}
		return output.Render(cmd, s.format, done, func(w io.Writer) { linef(w, "mirror %s: %s", name, text) })
	}
	res, err := d.Run(cmd.Context())
	if shown.End(); err != nil {
		return switchFailure(cmd, d, err)
	}
	for _, group := range res.LeftBehind {
		output.Warnf(cmd.ErrOrStderr(), "group %q is still in use on the former primary, and its commits do not reach this cluster: restart its consumers with this cluster's addresses", group)
	}
	if err := output.Render(cmd, s.format, res, func(w io.Writer) { switchTable(w, res) }); err != nil || res.Halted+res.Sealed == 0 {
		return err
	}
	return exitcode.With(exitcode.Unfinished, fmt.Errorf("some partitions of the former primary do not follow (%d halted, %d sealed): there, raftsman mirror status %s shows why, and raftsman mirror recopy %[3]s repairs halted ones",
		res.Halted, res.Sealed, res.Reverse))
}

func (s *switching) driver(cmd *cobra.Command, name string) (*switchover.Driver, error) {
	config, err := kafkacmd.ParseTopicConfig(s.reverse.config)
	if err == nil {
		err = s.reverse.check()
	}
	if err == nil && s.reverseName != "" {
		err = cluster.ValidateMirrorName(s.reverseName)
	}
	if err != nil {
		return nil, exitcode.Invalid(fmt.Errorf("the reverse mirror: %w", err))
	}
	atSource, flags, err := s.source.Open(cmd)
	if err != nil {
		return nil, err
	}
	given := &s.reverse.given
	u := httpapi.MirrorUpdate{From: ifGiven(cmd, "reverse-from", &given.From), Credentials: ifGiven(cmd, "reverse-credentials", &given.Credentials), Config: config}
	return &switchover.Driver{
		Target: side{"this cluster", cmd, &s.to.HTTPFlags}, Source: side{theSource, atSource, flags},
		Name: name, ReverseName: s.reverseName, Define: u.Apply, AcceptLoss: s.accept.given,
		Accept: func(lost report.Loss) error { return s.accept.check(cmd, lost) },
		Approve: func(topics []string) error {
			return s.confirm.ConfirmIfTyped(cmd, fmt.Sprintf("Stop writes to %s at the source of mirror %s?", output.Plural(len(topics), "topic", "topics"), name))
		},
	}, nil
}

func switchFailure(cmd *cobra.Command, d *switchover.Driver, err error) error {
	switch {
	case exitcode.Chosen(err):
		return err
	case errors.Is(err, switchover.ErrCancelled):
		return exitcode.With(exitcode.Cancelled, err)
	case cmd.Context().Err() != nil && d.Writable():
		return exitcode.With(exitcode.Unfinished, fmt.Errorf("%s: %w; this cluster is the primary, but has no standby yet: run the command again", cmdutil.WhyEnded(cmd), err))
	case cmd.Context().Err() != nil:
		return exitcode.With(exitcode.Unfinished, fmt.Errorf("%s: %w; both clusters may be read-only: run the command again, with --cancel to undo the switch", cmdutil.WhyEnded(cmd), err))
	case errors.As(err, new(switchover.Refusal)):
		return exitcode.With(exitcode.Refused, err)
	}
	return err
}

func switchTable(w io.Writer, r switchover.Result) {
	linef(w, "this cluster is the primary; the former one follows it as mirror %s, in %d of %s", r.Reverse, r.Partitions-r.Halted-r.Sealed, output.Plural(r.Partitions, "partition", "partitions"))
	if r.ReadOnlySeconds != nil {
		linef(w, "time without writes: %.1f s", *r.ReadOnlySeconds)
	}
}

const theSource = "the source"

// A side implements switchover.Cluster. Its requests use the context of its command.
type side struct {
	called string
	cmd    *cobra.Command
	http   *cmdutil.HTTPFlags
}

func (s side) Switch(_ context.Context, mirror string, req switchover.Request) (site switchover.Site, err error) {
	s.http.SkipNotFound = true
	if req.Step == switchover.Check || req.Switch.Failback { // the node connects to the other cluster
		s.http.NodeTimeout = validateTimeout
		defer func() { s.http.NodeTimeout = 0 }()
	}
	err = sendAccepting(&req.AcceptLoss, func() error {
		return s.http.Call(s.cmd, http.MethodPost, "/mirrors/"+mirror+"/switch", req, &site)
	})
	if err != nil && s.called == theSource && strings.Contains(err.Error(), tlsnet.PlaintextRefusal) { // it names the other cluster's flag
		return site, switchover.Refusal{Err: errors.New("the source requires TLS: give its profile with --source-profile or --source-profile-file")}
	}
	return site, s.explain(err, cmdutil.IsRefusal(err))
}

func (s side) Status(_ context.Context, mirror string) (m report.Mirror, err error) {
	err = s.http.GetJSON(s.cmd, "/mirrors/"+mirror, &m)
	return m, s.explain(err, cmdutil.IsRefusal(err) && !cmdutil.HasStatus(err, http.StatusNotFound)) // a node may not know it yet
}

func (s side) explain(err error, refused bool) error {
	if err == nil {
		return nil
	}
	if err = fmt.Errorf("%s: %w", s.called, err); refused || exitcode.Chosen(err) {
		return switchover.Refusal{Err: err}
	}
	return err
}
