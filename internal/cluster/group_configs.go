package cluster

import (
	"context"
	"fmt"
	"net/url"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const groupConfigs = "config/groups/"

// GroupConfig is what was set for a consumer group. It outlives the group, as in Kafka.
type GroupConfig struct {
	Config map[string]string `json:"config"`

	ModRevision int64 `json:"-"`
}

// GroupConfigKey is the key of a group's configuration, below the base.
func GroupConfigKey(group string) string { return groupConfigs + url.PathEscape(group) }

// EditGroupConfig is EditBrokerConfig for a group. The key is deleted when nothing is set any more,
// and an invalid value is replaced. The caller checks the feature level.
func (s *Store) EditGroupConfig(ctx context.Context, group string, change func(config map[string]string) (map[string]string, error)) (int64, error) {
	key := s.keys.base + GroupConfigKey(group)
	edits := []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		var c GroupConfig
		if kv != nil {
			c, _ = decode(kv.Value, func(*GroupConfig) error { return nil })
		}
		next, err := change(c.Config)
		if err != nil {
			return nil, err
		}
		return replace(key, kv, GroupConfig{Config: next}, len(next) > 0)
	}}}
	rev := s.many(ctx, edits, nil)
	if err := edits[0].err; err != nil {
		return 0, fmt.Errorf("alter the configuration of group %q: %w", group, err)
	}
	return rev, nil
}
