package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/acls"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/mirror/switchover"
	"github.com/raftsman/raftsman/internal/model/config"
)

// Switch takes one step of a switch on this cluster.
func (s *Service) Switch(ctx context.Context, name string, req switchover.Request) (site switchover.Site, err error) {
	if err := cmp.Or(cluster.ValidateMirrorName(name), req.Validate()); err != nil {
		return site, fmt.Errorf("%w: %w", cluster.ErrInvalidMirror, err)
	}
	v, err := s.opts.Store.CurrentMirrors(ctx)
	if err == nil {
		err = v.SwitchLevel()
	}
	if err != nil {
		return site, err
	}
	site = switchover.Site{ClusterID: s.opts.ClusterID, Mirror: v.Mirrors[name], ShareSettings: shareSettings(v)}
	var step cluster.SwitchStep
	switch req.Step {
	case switchover.Look:
		for _, id := range slices.Sorted(maps.Keys(v.Nodes)) {
			site.Brokers = append(site.Brokers, v.Nodes[id].Kafka)
		}
		if err := v.CanSwitch(name, site.Mirror); err != nil {
			site.Obstacle = err.Error()
		}
		site.Topics, site.Held = v.MirrorTopics(name), map[string]cluster.TopicMirror{}
		for topic, t := range v.Topics.All() {
			if t.Mirror.Active() && (t.Mirror.Name != name || site.Mirror.ID == "") {
				site.Held[topic] = t.Mirror
			}
		}
		return site, nil
	case switchover.Check:
		return s.checkReverse(ctx, v, name, req)
	case switchover.Prepare:
		if site.Mirror.Switch.State != cluster.SwitchPrepared {
			err = s.checkPromotion(ctx, name, cluster.Promotion{AcceptLoss: req.AcceptLoss})
		}
		step = req.Switch.Prepare
	case switchover.Seal:
		if site.Mirror.Switch.ID != req.Switch.ID {
			err = s.reverseLoss(ctx, v, name, req.Mirror).Check(false, req.AcceptLoss)
		}
		step = req.Switch.Seal(req.Mirror)
	case switchover.Confirm:
		step = req.Switch.Confirm
	case switchover.Reverse:
		if req.Switch.Failback && site.Mirror.Sealing() {
			err = s.checkFailback(ctx, v, site.Mirror, req.AcceptLoss)
		}
		step = req.Switch.Reverse
	case switchover.Unseal:
		step = req.Switch.Unseal
	case switchover.Cancel:
		if err := s.checkUnopened(ctx, v, name, req.Switch.ID); err != nil {
			return site, err
		}
		step = req.Switch.Cancel
	}
	if err != nil {
		return site, err
	}
	var rev int64
	if site.Mirror, rev, err = s.opts.Store.StepSwitch(ctx, name, step); err == nil {
		s.opts.Logger.Info("took a step of a switch", "mirror", name, "step", req.Step, "switch", site.Mirror.Switch.ID)
		s.opts.Store.CatchUp(ctx, rev)
	}
	return site, err
}

func shareSettings(v *cluster.View) map[string][]string {
	names := map[string][]string{}
	for group, own := range v.GroupConfigs {
		for _, name := range slices.Sorted(maps.Keys(own.Config)) {
			if config.ForShares(name) {
				names[group] = append(names[group], name)
			}
		}
	}
	return names
}

// checkUnopened asks the partitions before a cancellation, because etcd may have been restored from before the
// promotion. All must respond only if the mirror does not know the switch: an offline one is a reason to cancel.
func (s *Service) checkUnopened(ctx context.Context, v *cluster.View, name, id string) error {
	local, known := s.gather(ctx, v, name), v.Mirrors[name].Switch
	if len(openedIn(v, local)) > 0 {
		return cluster.ErrSwitchDecided
	}
	if id == "" || id == known.ID || id == known.Replaces {
		return nil
	}
	for _, topic := range slices.Sorted(maps.Keys(local)) {
		if i := slices.IndexFunc(local[topic], func(p report.Partition) bool { return p.Leader == noLeader }); i >= 0 {
			return fmt.Errorf("%w: the metadata lacks this switch, so %s/%d may be promoted: try again once it has a leader", cluster.ErrMirrorBusy, topic, i)
		}
	}
	return nil
}

// checkReverse tries, without a change, whether this cluster can be sealed and then follow its standby.
func (s *Service) checkReverse(ctx context.Context, v *cluster.View, name string, req switchover.Request) (site switchover.Site, _ error) {
	site.Mirror, site.ShareSettings = req.Mirror, shareSettings(v)
	if len(site.Mirror.From) == 0 {
		p, err := s.opts.Sources.Profile(site.Mirror)
		if err != nil {
			return site, fmt.Errorf("%w: %w", cluster.ErrInvalidMirror, err)
		}
		site.Mirror.From = p.Brokers
	}
	if _, err := req.Switch.Seal(site.Mirror)(v, name, v.Mirrors[name]); err != nil {
		return site, err
	}
	topics, _ := v.Sealable(name, site.Mirror) // Seal has returned its error
	for _, t := range topics {
		site.Topics = append(site.Topics, t.Name)
	}
	slices.Sort(site.Topics)
	err := firstError(s.CheckNodes(ctx, site.Mirror))
	if err == nil {
		err = s.tryReverse(ctx, v, name, req.Switch.Failback, &site)
	}
	if err != nil {
		site.Obstacle = explainTimeout(err, site.Mirror).Error()
		return site, nil
	}
	site.SettingsLoss = append(site.SettingsLoss, s.reverseLoss(ctx, v, name, site.Mirror)...)
	return site, nil
}

// tryReverse adds what the reverse mirror's user sees to a site. It fails if the user cannot copy a topic, or the ACLs.
func (s *Service) tryReverse(ctx context.Context, v *cluster.View, name string, failback bool, site *switchover.Site) error {
	ctx, cancel := dial.WithTimeout(ctx, probeTimeout)
	defer cancel()
	m := site.Mirror
	client, err := s.connect(ctx, m)
	if err != nil {
		return err
	}
	defer client.Close()
	c, err := source.Describe(ctx, client, m)
	if err == nil {
		err = source.CheckRead(ctx, client, m)
	}
	for _, t := range c.Topics {
		if site.Readable = append(site.Readable, t.Name); t.Err != nil {
			err = fmt.Errorf("topic %s: %w", t.Name, t.Err)
		}
	}
	if err == nil {
		var found []report.Finding
		found, _, err = acls.Check(ctx, client, v, name, m)
		err = cmp.Or(err, firstError(found))
	}
	if err == nil && failback {
		site.SettingsLoss, err = s.failbackLoss(ctx, client, v, c)
	}
	return err
}

func firstError(found []report.Finding) error {
	for _, f := range found {
		if f.Severity == report.Error {
			return fmt.Errorf("%s: %s", cmp.Or(f.Subject, f.Code), f.Message)
		}
	}
	return nil
}
