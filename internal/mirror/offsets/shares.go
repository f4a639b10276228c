package offsets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/kafka/config"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

const refusalPause = 10 * time.Minute

// readShareGroups adds the start offsets of the listed share groups.
func (r *round) readShareGroups(ctx context.Context, adm *kadm.Client, listed kadm.ListedGroups) {
	for name, fetched := range clientutil.ShareOffsets(ctx, adm, clientutil.ShareGroups(listed)) {
		g := sourceGroup{share: true, hasMembers: hasMembers(listed[name]), offsets: map[partition]position{}}
		fetched.At.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 {
				g.offsets[partition{o.Topic, o.Partition}] = position{offset: o.At}
			} else if r.mirrors(o.Topic) {
				fetched.Err = cmp.Or(fetched.Err, o.Err)
			}
		})
		if fetched.Err != nil {
			r.incomplete = fmt.Errorf("share group %s: %w", name, fetched.Err)
		} else if len(g.offsets) > 0 {
			r.groups[name] = g
		}
	}
}

// checkShareGroups reads the settings of the source's share groups. It drops the groups from the
// round if this cluster cannot store them.
func (f *Follower) checkShareGroups(ctx context.Context, client *kgo.Client, r *round) (all []report.Finding) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(r.groups)), func(name string) bool { return !r.groups[name].share })
	if len(names) > 0 && r.view.Level.Level < featurelevel.ShareGroups {
		maps.DeleteFunc(r.groups, func(_ string, g sourceGroup) bool { return g.share })
		return []report.Finding{warning("share-groups-need-level", fmt.Sprintf("share groups such as %s are not copied below feature level %d: run raftsman cluster level --raise", names[0], featurelevel.ShareGroups))}
	}
	configured, err := f.configuredGroups(ctx, client)
	names = append(names, slices.DeleteFunc(configured, func(name string) bool { return r.started[name] })...)
	configs := clientutil.GroupConfigs(ctx, client, names)
	settings := map[string]map[string]string{}
	if err != nil || r.incomplete != nil {
		maps.Copy(settings, f.settings)
	}
	for _, name := range names {
		switch c := configs[name]; {
		case c.Err != nil:
			if settings[name] = f.settings[name]; r.started[name] {
				all = append(all, report.Finding{Severity: report.Note, Code: "group-settings-unreadable", Subject: name,
					Message: fmt.Sprintf("the share group's settings cannot be compared; allow the mirror's user DescribeConfigs on it: %v", c.Err)})
			}
		case r.started[name] || slices.ContainsFunc(slices.Collect(maps.Keys(c.Own)), config.ForShares):
			settings[name] = c.Effective
		}
	}
	f.settings = settings
	return all
}

// configuredGroups lists none if the source refuses. It then pauses, to keep denials out of the source's log.
func (f *Follower) configuredGroups(ctx context.Context, client *kgo.Client) ([]string, error) {
	if left := f.listAfter.Sub(f.now()); left > 0 && left <= refusalPause { // more: the clock was set back
		return nil, nil
	}
	names, err := clientutil.ConfiguredGroups(ctx, client)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.UnsupportedVersion) {
		f.listAfter, err = f.now().Add(refusalPause), nil
	}
	return names, err
}

// CompareSettings reports the share groups that would behave differently here. It uses the source's
// last known settings, because they matter most once the source has failed.
func (f *Follower) CompareSettings(v *cluster.View, brokers config.Brokers) (all []report.Finding) {
	for _, name := range slices.Sorted(maps.Keys(f.settings)) {
		if other := differences(f.settings[name], v.GroupConfigs[name].Config, brokers); len(other) > 0 {
			all = append(all, report.Finding{Severity: report.Warning, Code: report.GroupSettingsDiffer, Subject: name,
				Message: "the share group had other settings at the source when offsets were last copied; unless that is intended, copy them with raftsman group config set: " + strings.Join(other, " ")})
		}
	}
	return all
}

// differences lists, as NAME=VALUE, the source's share group settings that have another value here.
func differences(source, own map[string]string, brokers config.Brokers) (all []string) {
	for _, name := range config.GroupNames() {
		there, known := source[name]
		here := brokers.Group(own, name)
		if known && here.Def.Inert == "" && config.ForShares(name) && there != here.Value {
			all = append(all, name+"="+there)
		}
	}
	return all
}
