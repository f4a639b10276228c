package switchover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

const minPause, maxPause, groupsWithin = 50 * time.Millisecond, time.Second, 5 * time.Second

// ErrCancelled ends a Run whose switch somebody else has cancelled.
var ErrCancelled = Refusal{errors.New("the switch was cancelled on this cluster; unless that was done with --cancel, the source stays sealed: run the command again, with or without --cancel")}

// A Refusal is an error that waiting does not cure. A Driver retries after all others.
type Refusal struct{ Err error }

func (r Refusal) Error() string { return r.Err.Error() }
func (r Refusal) Unwrap() error { return r.Err }

func refusef(format string, args ...any) error { return Refusal{fmt.Errorf(format, args...)} }

// A Cluster is one side of a switch. Its Status may be outdated, but its steps never are.
type Cluster interface {
	Switch(ctx context.Context, mirror string, req Request) (Site, error)
	Status(ctx context.Context, mirror string) (report.Mirror, error)
}

// A Driver carries the steps of one switch between two clusters.
type Driver struct {
	Target, Source Cluster
	Name           string // of the target's mirror
	ReverseName    string // default: that of the last switch, or Name with "-reverse"
	// Define changes the reverse mirror, which begins with the settings that it had at the last switch.
	Define func(*cluster.Mirror)
	// Accept gets what the target's settings would lose. It may be called repeatedly, and an error refuses the switch.
	Accept func(report.Loss) error
	// AcceptLoss is passed on to the nodes, which check that loss too.
	AcceptLoss bool
	// Approve is called before topics are sealed.
	Approve func(topics []string) error
	// Waiting says what the driver waits for, and Passed what it has achieved.
	Waiting, Passed func(string)

	target, source Site
	sealedAt       time.Time // zero unless this driver has stopped the writes
	writable       bool
}

// Writable reports whether Run has found the target promoted, even if it failed afterwards.
func (d *Driver) Writable() bool { return d.writable }

// Result describes a switch whose target is writable.
type Result struct {
	Name       string `json:"name"`
	Reverse    string `json:"reverse"` // the mirror at the former primary
	Partitions int    `json:"partitions"`
	// ReadOnlySeconds is the time without writes. It is null unless this run has seen all of it.
	ReadOnlySeconds *float64 `json:"read_only_seconds"`
	// Halted counts the former primary's partitions that have diverged, and Sealed those without a counterpart.
	Halted int `json:"halted"`
	Sealed int `json:"sealed"`
	// LeftBehind has the groups that clients still use on the former primary.
	LeftBehind []string `json:"left_behind,omitempty"`
}

// Run begins or continues the switch, until the former primary follows or ctx ends.
func (d *Driver) Run(ctx context.Context) (res Result, err error) {
	if err = d.look(ctx); err != nil {
		return res, err
	}
	res = Result{Name: d.Name, Reverse: d.ReverseName}
	if rev := d.source.Mirror; !d.target.Mirror.Promoted || rev.Promoted || rev.Sealing() || rev.Switch.Peer != d.Name || rev.ClusterID != d.target.ClusterID {
		if err = d.exchange(ctx, &res); err != nil {
			return res, err
		}
	}
	d.writable = true
	if err = d.retry(ctx, func() error { return d.following(ctx, &res) }); err == nil {
		res.LeftBehind = d.leftBehind(ctx)
	}
	return res, err
}

// leftBehind waits briefly for the former primary to compare its groups. Its health reports them too.
func (d *Driver) leftBehind(ctx context.Context) (groups []string) {
	ctx, cancel := context.WithTimeout(ctx, groupsWithin)
	defer cancel()
	var m report.Mirror
	if err := d.retry(ctx, func() (err error) {
		if m, err = d.Source.Status(ctx, d.ReverseName); err == nil && m.GroupsUnknown {
			err = errors.New("the former primary has not compared its groups yet")
		}
		return err
	}); err != nil {
		d.Passed("it is unknown whether consumers are left on the former primary: see raftsman cluster health there")
	}
	for _, g := range m.Groups {
		if g.LeftBehind {
			groups = append(groups, g.Name)
		}
	}
	return groups
}

func (d *Driver) exchange(ctx context.Context, res *Result) error {
	s, err := d.begin(ctx)
	if err != nil {
		return err
	}
	if err := d.retry(ctx, func() error { return d.promoted(ctx, &s) }); err != nil {
		return err
	}
	if !d.sealedAt.IsZero() && !d.target.Mirror.Promoted {
		res.ReadOnlySeconds = new(time.Since(d.sealedAt).Seconds())
	}
	d.writable = true
	if !s.Failback {
		d.Passed("this cluster is writable: restart the clients with its addresses")
	}
	if err := d.retry(ctx, func() error { _, err := d.sealedEnds(ctx, s); return err }); err != nil {
		return err
	}
	_, err = d.step(ctx, d.Source, d.ReverseName, Request{Step: Reverse, Switch: s, AcceptLoss: d.AcceptLoss})
	return err
}

// sealedEnds returns the source's digest, or what its seal waits for.
func (d *Driver) sealedEnds(ctx context.Context, s cluster.Switch) (string, error) {
	switch m, err := d.Source.Status(ctx, d.ReverseName); {
	case err != nil:
		return "", err
	case m.Switch.ID == s.ID && m.State == string(report.Promoted):
		return "", refusef("the source was made writable again; run the command with --cancel")
	case m.Switch.ID != s.ID || m.Switch.Ends == "":
		return "", fmt.Errorf("at the source, %s", cmp.Or(strings.Join(m.Waiting, "; "), "the topics are being sealed"))
	default:
		return m.Switch.Ends, nil
	}
}

// promoted gives the target the source's digest, and fails until all of its partitions are writable.
func (d *Driver) promoted(ctx context.Context, s *cluster.Switch) error {
	m, err := d.Target.Status(ctx, d.Name)
	switch writable, all := m.States[report.Promoted], count(m); {
	case err != nil:
		return err
	case m.Switch.ID != s.ID || m.Switch.State != string(cluster.SwitchPrepared):
		now, err := d.Target.Switch(ctx, d.Name, Request{Step: Look})
		if current := now.Mirror.Switch; err == nil && (current.ID != s.ID || current.State != cluster.SwitchPrepared) {
			return ErrCancelled
		}
		return cmp.Or(err, errors.New("a node here has not seen the switch yet"))
	case m.State == string(report.Promoted) && writable == all:
		return nil
	case m.State == string(report.Promoted):
		return fmt.Errorf("%d of %d partitions are writable", writable, all)
	}
	next := *s
	if next.Ends, err = d.sealedEnds(ctx, next); err == nil && next.Ends != s.Ends {
		if _, err = d.Target.Switch(ctx, d.Name, Request{Step: Confirm, Switch: next}); err == nil {
			*s, m.Waiting = next, nil
			d.Passed("the source is sealed")
		}
	}
	return cmp.Or(err, errors.New(cmp.Or(strings.Join(m.Waiting, "; "), "the last records and offsets are being copied")))
}

// following fails until each partition of the former primary copies, or needs an operator.
func (d *Driver) following(ctx context.Context, res *Result) error {
	m, err := d.Source.Status(ctx, d.ReverseName)
	if err != nil {
		return err
	}
	res.Partitions, res.Halted, res.Sealed = count(m), m.States[report.Halted], 0
	why := m.SourceError
	if i := slices.IndexFunc(m.Loss, func(e report.Lost) bool { return e.Kind == report.LostACLs }); i >= 0 && m.States[report.Sealed] > 0 {
		why = cmp.Or(why, m.Loss[i].Message) // topics stay sealed until their ACLs are replaced
	}
	for _, t := range m.Topics {
		if slices.ContainsFunc(m.Findings, func(f report.Finding) bool { return f.Code == report.TopicSealed && f.Subject == t.Name }) {
			res.Sealed += t.States[report.Sealed]
		} else if i := slices.IndexFunc(m.Findings, func(f report.Finding) bool { return f.Severity == report.Error && f.Subject == t.Name }); i >= 0 {
			why = cmp.Or(why, fmt.Sprintf("topic %s: %s", t.Name, m.Findings[i].Message))
		}
		if i := slices.IndexFunc(t.Partitions, func(p report.Partition) bool { return p.State == report.Stalled }); i >= 0 {
			why = cmp.Or(why, t.Partitions[i].Reason)
		}
	}
	left := m.States[report.Starting] + m.States[report.Stalled] + m.States[report.Sealed] - res.Sealed
	if left > 0 || m.State == string(report.Sealed) || m.State == string(report.Promoted) {
		return fmt.Errorf("the former primary does not follow yet in %d of %d partitions: %s", left, res.Partitions, cmp.Or(why, "they are starting"))
	}
	return nil
}

func count(m report.Mirror) (partitions int) {
	for _, n := range m.States {
		partitions += n
	}
	return partitions
}

// Cancel undoes a switch that the target has not decided, and waits until the source is writable. It reports
// whether there was one.
func (d *Driver) Cancel(ctx context.Context) (found bool, err error) {
	if err := d.look(ctx); err != nil {
		return false, err
	}
	for _, topic := range d.target.Topics {
		switch held := d.source.Held[topic]; {
		case held.State != cluster.TopicSealed || held.ClusterID != d.target.ClusterID:
		case held.Name != d.ReverseName:
			return false, refusef("another mirror has sealed the source's topic %s: use --reverse-name %s", topic, held.Name)
		default:
			return false, refusef("the source is sealed, and the key of its mirror %s is missing in etcd: run the switch without --cancel", held.Name)
		}
	}
	var s cluster.Switch
	rev := d.source.Mirror
	ours := rev.Switch.State == cluster.SwitchSealed && rev.Switch.Peer == d.Name && rev.ClusterID == d.target.ClusterID
	if ours && rev.Sealing() {
		s = rev.Switch
	}
	found = s.ID != "" || d.target.Mirror.Switching()
	if _, err := d.step(ctx, d.Target, d.Name, Request{Step: Cancel, Switch: s}); err != nil || !ours {
		return found, err
	}
	if _, err := d.step(ctx, d.Source, d.ReverseName, Request{Step: Unseal, Switch: rev.Switch}); err != nil {
		return found, err
	}
	return found, d.retry(ctx, func() error {
		m, err := d.Source.Status(ctx, d.ReverseName)
		if writable, all := m.States[report.Promoted], count(m); err == nil && (m.Switch.ID != rev.Switch.ID || m.State != string(report.Promoted) || writable < all) {
			err = fmt.Errorf("%d of %d partitions are writable at the source", writable, all)
		}
		return err
	})
}

func (d *Driver) step(ctx context.Context, c Cluster, mirror string, req Request) (site Site, err error) {
	err = d.retry(ctx, func() (err error) {
		site, err = c.Switch(ctx, mirror, req)
		return err
	})
	return site, err
}

// retry repeats an attempt until it succeeds or is refused. If ctx ends, it returns what it was waiting for.
func (d *Driver) retry(ctx context.Context, attempt func() error) (last error) {
	for began := time.Now(); ; {
		err := attempt()
		if err == nil || errors.As(err, new(Refusal)) {
			return err
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if time.Since(began) >= maxPause {
			d.Waiting(last.Error())
		}
		if pace.Sleep(ctx, min(max(time.Since(began)/8, minPause), maxPause)) != nil {
			return last
		}
	}
}
