package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// invalidConfigs finds configurations that were written into etcd by hand and have no
// effect, because their names are unknown or their values invalid.
func invalidConfigs(in *Input) []Finding {
	var keys, why []string
	check := func(rel string, set map[string]string, find func(string) (*config.Def, bool)) {
		for _, name := range slices.Sorted(maps.Keys(set)) {
			if d, known := find(name); !known {
				keys, why = append(keys, in.Base+rel), append(why, fmt.Sprintf("%s: unknown configuration %q", rel, name))
			} else if err := d.Check(set[name]); err != nil {
				keys, why = append(keys, in.Base+rel), append(why, fmt.Sprintf("%s: %v", rel, err))
			}
		}
	}
	for _, name := range in.View.TopicNames() {
		check("topics/"+name, in.View.Topics.Get(name).Config, config.Topic)
	}
	for _, node := range slices.Sorted(maps.Keys(in.View.Configs)) {
		rel := fmt.Sprint("config/brokers/", node)
		if node == 0 {
			rel = "config/brokers/default"
		}
		check(rel, in.View.Configs[node].Config, config.Broker)
	}
	for _, name := range slices.Sorted(maps.Keys(in.View.GroupConfigs)) {
		check(cluster.GroupConfigKey(name), in.View.GroupConfigs[name].Config, config.Group)
	}
	if len(keys) == 0 {
		return nil
	}
	return []Finding{{
		Kind: "config-invalid", Severity: Degraded, Keys: slices.Compact(keys),
		What: fmt.Sprintf("%s in etcd without effect: %s", plural(len(why), "configuration"), some(why)),
		Do:   "correct or remove it: etcdctl get " + keys[0],
	}}
}
