package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/config"
)

// CopiedSettings are the settings of a group that follow a mirror's source. One whose value is no longer
// that of GroupConfig.Config was set locally. They need featurelevel.Switches.
type CopiedSettings struct {
	Mirror string            `json:"mirror"`
	Config map[string]string `json:"config"`
}

// Split separates the settings that follow a mirror from the others. The maps are new.
func (c GroupConfig) Split(mirror string) (local, copied map[string]string) {
	local, copied = map[string]string{}, map[string]string{}
	for name, value := range c.Config {
		if was, ok := c.Copied.Config[name]; ok && was == value && c.Copied.Mirror == mirror {
			copied[name] = value
		} else {
			local[name] = value
		}
	}
	return local, copied
}

// Following returns the configuration in which exactly the given settings follow a mirror.
func (c GroupConfig) Following(mirror string, copied map[string]string) GroupConfig {
	c.Config, _ = c.Split(mirror)
	maps.Copy(c.Config, copied)
	for name := range c.Authors {
		if c.Config[name] == "" {
			c.SetAuthor(name, "")
		}
	}
	if c.Copied = (CopiedSettings{}); len(copied) > 0 {
		c.Copied = CopiedSettings{mirror, copied}
	}
	return c
}

// edited returns the configuration after a client's change that names some settings.
func (c GroupConfig) edited(next map[string]string, named []config.Op) GroupConfig {
	c.Config, c.Copied.Config = next, maps.Clone(c.Copied.Config)
	for _, op := range named {
		delete(c.Copied.Config, op.Name)
	}
	_, copied := c.Split(c.Copied.Mirror)
	return c.Following(c.Copied.Mirror, copied)
}

// GroupFollowsOther reports whether a group's settings follow an unpromoted mirror of another name.
func (v *View) GroupFollowsOther(group, mirror string) bool {
	name := v.GroupConfigs[group].Copied.Mirror
	other, exists := v.Mirrors[name]
	return name != mirror && exists && !other.Promoted
}

// HandOverShareSettings returns the changes after which no share setting counts as set locally for a
// reverse mirror. They alter no value.
func (v *View) HandOverShareSettings(mirror string) map[string]GroupConfig {
	changes := map[string]GroupConfig{}
	for group, c := range v.GroupConfigs {
		all := maps.Clone(c.Config)
		maps.DeleteFunc(all, func(name, _ string) bool { return !config.ForShares(name) })
		if _, copied := c.Split(mirror); len(copied) < len(all) && !v.GroupFollowsOther(group, mirror) && v.Broken[GroupConfigKey(group)] == "" {
			changes[group] = c.Following(mirror, all)
		}
	}
	return changes
}

// PutGroupConfigs stores configurations by group. One whose key no longer has its ModRevision fails with ErrConflict.
func (w MirrorWriter) PutGroupConfigs(ctx context.Context, configs map[string]GroupConfig) (rev int64, err error) {
	var edits []edit
	for _, group := range slices.Sorted(maps.Keys(configs)) {
		c, key := configs[group], w.f.s.keys.base+GroupConfigKey(group)
		edits = append(edits, edit{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
			if modRevision(kv) != c.ModRevision {
				return nil, ErrConflict
			}
			return replace(key, kv, c, len(c.Config) > 0)
		}})
	}
	rev = w.f.s.many(ctx, edits, w.fence)
	for _, e := range edits {
		err = cmp.Or(err, e.err)
	}
	return rev, err
}
