package switchover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// A switch gives up without a change if the source cannot read the target for reachableWithin, or if the target is
// not ready for readyWithin. That outlasts the session of a consumer that was killed there.
const reachableWithin, readyWithin = 10 * time.Second, time.Minute

// SettingsUnknown is the warning for a status without report.Mirror.SettingsLoss.
const SettingsUnknown = "the clusters' settings were not compared, because the controller does not respond: check that no retention is shorter here"

// look reads both mirrors. Every later step at the target follows this reading of the source, so its switch is
// at least as recent as the one that it replaces or unseals there.
func (d *Driver) look(ctx context.Context) (err error) {
	if d.target, err = d.Target.Switch(ctx, d.Name, Request{Step: Look}); err != nil {
		return err
	}
	m := d.target.Mirror
	if m.ID == "" {
		return refusef("this cluster has no mirror %s; run the command on the cluster that is to become the primary", d.Name)
	}
	d.ReverseName = cmp.Or(d.ReverseName, m.Switch.Peer, d.Name+"-reverse")
	if m.Switching() && d.ReverseName != m.Switch.Peer {
		return refusef("the switch has begun with --reverse-name %s", m.Switch.Peer)
	}
	if d.source, err = d.Source.Switch(ctx, d.ReverseName, Request{Step: Look}); err != nil {
		return err
	}
	if d.source.ClusterID != m.ClusterID {
		return refusef("mirror %s copies the cluster with id %q, but the source that you gave has id %q", d.Name, m.ClusterID, d.source.ClusterID)
	}
	return nil
}

// begin prepares the target and seals the source, unless that has been done.
func (d *Driver) begin(ctx context.Context) (s cluster.Switch, err error) {
	m, rev := d.target.Mirror, d.source.Mirror
	prepared := m.Switch.State == cluster.SwitchPrepared
	switch {
	case prepared && rev.Promoted && m.Promoted && rev.Switch.ID == m.Switch.ID && rev.Switch.State == cluster.SwitchSealed:
		return s, refusef("both clusters were made writable: to keep the source's records, delete mirror %s and its topics here, which destroys "+
			"their records, and create the mirror again; to keep this cluster's, delete mirror %s there, and run this command again", d.Name, d.ReverseName)
	case prepared && rev.Promoted && m.Promoted && rev.Switch.ID != m.Switch.Replaces:
		return s, refusef("the source was promoted after this cluster: to keep its records, run raftsman mirror switch %s there; "+
			"to keep this cluster's instead, first delete that mirror there", d.ReverseName)
	case prepared && rev.Switch.ID == m.Switch.ID:
		return m.Switch, nil
	case !m.Switching() && d.target.Obstacle != "":
		return s, Refusal{errors.New(d.target.Obstacle)}
	}
	for _, topic := range slices.Sorted(maps.Keys(d.target.Held)) {
		if m.Matches(topic) {
			return s, refusef("topic %s belongs to mirror %s, so a switch back could not seal it: leave that mirror's topics out with raftsman mirror set %s --exclude",
				topic, d.target.Held[topic].Name, d.Name)
		}
	}
	def, err := d.awaitReady(ctx)
	if err != nil {
		return s, err
	}
	site, err := d.step(ctx, d.Target, d.Name, Request{Step: Prepare, Switch: cluster.Switch{Peer: d.ReverseName, Replaces: rev.Switch.ID}, AcceptLoss: d.AcceptLoss})
	if err != nil {
		return s, err
	}
	if s = site.Mirror.Switch; !rev.Sealing() {
		d.sealedAt = time.Now()
	}
	seal := d.sealing(Seal, s.ID, def)
	seal.AcceptLoss = d.AcceptLoss
	_, err = d.step(ctx, d.Source, d.ReverseName, seal)
	return s, err
}

func (d *Driver) sealing(step Step, id string, def cluster.Mirror) Request {
	return Request{Step: step, Switch: cluster.Switch{ID: id, Peer: d.Name, Replaces: d.source.Mirror.Switch.ID}, Mirror: def}
}

// awaitReady returns the reverse mirror's definition, once the switch is likely to be quick and is approved.
func (d *Driver) awaitReady(ctx context.Context) (cluster.Mirror, error) {
	m, def := d.target.Mirror, d.source.Mirror
	def.Topics, def.Exclude, def.ACLs, def.ClusterID = m.Topics, m.Exclude, m.ACLs, d.target.ClusterID
	if d.Define(&def); len(def.From) == 0 && def.Credentials == "" {
		def.From = d.target.Brokers
	}
	var checked Site
	check, began := d.sealing(Check, "new", def), time.Now()
	check.Switch.Failback = m.Promoted
	err := d.retry(ctx, func() (err error) {
		if checked, err = d.Source.Switch(ctx, d.ReverseName, check); err == nil {
			err = d.ready(ctx, checked)
		}
		if errors.As(err, new(Refusal)) {
			return err
		}
		if waited := time.Since(began); err != nil && (waited >= readyWithin || waited >= reachableWithin && checked.Obstacle != "") {
			return refusef("%w; this run has changed nothing", err)
		}
		return err
	})
	if err != nil {
		return def, err
	}
	return checked.Mirror, d.Approve(checked.Topics)
}

// ready says what would keep both clusters read-only, or leave the new primary without a standby.
func (d *Driver) ready(ctx context.Context, source Site) error {
	if source.Obstacle != "" {
		return fmt.Errorf("the other cluster could not follow this one: check --reverse-from, and give --reverse-credentials if this one is secured; with this cluster as its source, it reports: %s", source.Obstacle)
	}
	target, err := d.Target.Switch(ctx, d.Name, Request{Step: Look})
	if err != nil {
		return err
	}
	if topic := firstMissing(target.Topics, source.Readable); strings.HasPrefix(topic, "__") {
		return fmt.Errorf("the other cluster could not copy topic %s: upgrade it, and check that the reverse mirror's user may describe the topic here", topic)
	} else if topic != "" {
		return fmt.Errorf("the reverse mirror's user may not describe topic %s on this cluster", topic)
	}
	if err := d.accept(source.SettingsLoss); err != nil || target.Mirror.Promoted {
		return err
	}
	if topic := firstMissing(source.Topics, target.Topics); topic != "" {
		return fmt.Errorf("the source's topic %s has no copy here: see raftsman mirror status %s, and check that the mirror's user may describe it", topic, d.Name)
	}
	m, err := d.Target.Status(ctx, d.Name)
	if err = cmp.Or(err, d.accept(m.SettingsLoss.Known())); err != nil {
		return err
	}
	if lasting := m.Loss.Lasting(); len(lasting) > 0 {
		return fmt.Errorf("the standby is not ready: %s", strings.Join(lasting, "; "))
	}
	if err := hiddenSettings(m.Findings, source, target); err != nil {
		return err
	}
	if m.SettingsLoss == nil {
		d.Passed(SettingsUnknown)
	}
	for _, line := range m.LeftOut.Lines() {
		d.Passed(line)
	}
	for _, f := range m.Findings {
		if f.Code == report.GroupWithoutOffsets {
			d.Passed(fmt.Sprintf("group %q: %s", f.Subject, f.Message))
		}
	}
	return nil
}

func (d *Driver) accept(lost report.Loss) error {
	if err := d.Accept(lost); err != nil {
		return Refusal{err}
	}
	return nil
}

// hiddenSettings fails for a share group's setting that the mirror's user cannot read, and the target lacks.
// The reverse mirror would remove it at the source too.
func hiddenSettings(found []report.Finding, source, target Site) error {
	for _, f := range found {
		if name := firstMissing(source.ShareSettings[f.Subject], target.ShareSettings[f.Subject]); f.Code == report.GroupSettingsUnreadable && name != "" {
			return fmt.Errorf("share group %q would lose %s: allow the mirror's user DescribeConfigs on the group at the source, or set it here", f.Subject, name)
		}
	}
	return nil
}

// firstMissing returns the first of some names that a sorted list lacks, or "".
func firstMissing(names, sorted []string) string {
	for _, name := range names {
		if _, found := slices.BinarySearch(sorted, name); !found {
			return name
		}
	}
	return ""
}
