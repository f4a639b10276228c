package mirror

import (
	"context"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// syncGroupSettings copies the settings of share groups that the round's offsets.Follower.Sync has read.
func (r *round) syncGroupSettings(ctx context.Context) {
	r.putGroupConfigs(ctx, r.offsets.SettingsToCopy(ctx, r.view, r.opts.Replicas.Configs(r.view)))
}

func (r *round) putGroupConfigs(ctx context.Context, changes map[string]cluster.GroupConfig) {
	if len(changes) == 0 {
		return
	}
	before := r.view.GroupConfigs
	rev, err := r.writer.PutGroupConfigs(ctx, changes)
	r.wrote(ctx, rev, err)
	for _, group := range slices.Sorted(maps.Keys(changes)) {
		if was, now := before[group].Config, r.view.GroupConfigs[group].Config; !maps.Equal(was, now) {
			r.log.Info("copied the settings of a share group", "group", group, "before", was, "after", now)
		}
	}
}
