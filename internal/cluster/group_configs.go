package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/config"
)

const groupConfigs = "config/groups/"

// MaxConfiguredGroups bounds the group configurations, which every node holds in memory.
const MaxConfiguredGroups = 10_000

// GroupConfig is what was set for a consumer group. It outlives the group, as in Kafka.
type GroupConfig struct {
	Config map[string]string `json:"config"`
	Copied CopiedSettings    `json:"copied_by_mirror,omitzero"`
	// Authors has an auth.Caller.Author for each setting that directs copies of records, unless an administrator or
	// an earlier release has stored it. Only records that all of them may read are copied.
	Authors map[string]string `json:"copies_limited_by,omitempty"`

	ModRevision int64 `json:"-"`
}

// SetAuthor changes a copy of Authors. An empty author is an administrator.
func (c *GroupConfig) SetAuthor(setting, author string) {
	next := map[string]string{}
	maps.Copy(next, c.Authors)
	if delete(next, setting); author != "" && config.DirectsCopies(setting) {
		next[setting] = author
	}
	c.Authors = next
}

// CheckNames refuses an unknown setting, which may be a misspelt one.
func (c GroupConfig) CheckNames() error {
	for name := range c.Config {
		if _, known := config.Group(name); !known {
			return fmt.Errorf("unknown configuration %q", name)
		}
	}
	return nil
}

// GroupConfigKey is the key of a group's configuration, below the base.
func GroupConfigKey(group string) string { return groupConfigs + url.PathEscape(group) }

// EditGroupConfig is EditBrokerConfig for a group. The key is deleted when nothing is set any more,
// and an invalid value is replaced. The caller checks the feature level. If nothing changes, it
// returns the revision of the stored value. The named settings no longer follow a mirror.
func (s *Store) EditGroupConfig(ctx context.Context, group string, named []config.Op, authors map[string]string, change func(config map[string]string) (map[string]string, error)) (int64, error) {
	key := s.keys.base + GroupConfigKey(group)
	var stored int64
	edits := []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		var c GroupConfig
		if stored = modRevision(kv); kv != nil {
			c, _ = decode(kv.Value, func(*GroupConfig) error { return nil })
		}
		next, err := change(c.Config)
		if err != nil {
			return nil, err
		}
		for _, op := range named {
			if c.Authors[op.Name] != "" || next[op.Name] != c.Config[op.Name] { // repeating an administrator's choice directs nothing
				c.SetAuthor(op.Name, authors[op.Name])
			}
		}
		return replace(key, kv, c.edited(next, named), len(next) > 0)
	}}}
	rev := s.many(ctx, edits, nil)
	if err := edits[0].err; err != nil {
		return 0, fmt.Errorf("alter the configuration of group %q: %w", group, err)
	}
	return max(rev, stored), nil
}

// ReadGroupConfig reads what is set for a group from etcd itself, not from the view. It fails if the value
// is invalid or has an unknown name, so a setting that the result lacks is certainly not meant to be set.
func (s *Store) ReadGroupConfig(ctx context.Context, group string) (map[string]string, error) {
	cur, err := s.get(ctx, clientv3.OpGet(s.keys.base+GroupConfigKey(group)))
	if err != nil || cur.first(0) == nil {
		return nil, err
	}
	value := cur.first(0).Value
	c, err := decode(value, func(c *GroupConfig) error {
		return cmp.Or(c.CheckNames(), checkFields[GroupConfig](value, "config"))
	})
	return c.Config, err
}
