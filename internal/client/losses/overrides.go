package losses

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/model/config"
)

// Overrides describes the topics to which a changed default does not apply, with a line for each setting.
// A default counts as changed if its value or its source does.
func Overrides(before, after config.Brokers, topics map[string]Settings) (lines []string) {
	for _, setting := range config.TopicNames() {
		from, _ := before.With(config.DynamicBroker, nil).Topic(nil, setting)
		to, _ := after.With(config.DynamicBroker, nil).Topic(nil, setting)
		if from.Value == to.Value && from.Source == to.Source {
			continue
		}
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(topics)), func(topic string) bool {
			own, set := topics[topic][setting]
			return !set || own == to.Normal().Value
		})
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf("the new default of %s does not apply to %s, whose own value overrides it; on the primary, raftsman topic config unset TOPIC %[1]s removes that",
				setting, list(Topic, names, len(names))))
		}
	}
	return lines
}
