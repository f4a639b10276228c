package clusterfile

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
)

// checkDeadLetterTopics returns the problems of the dead-letter topics that a document gives to groups, as
// they will be once it is applied.
func (c *Cluster) checkDeadLetterTopics(ctx context.Context, want *Document, have *state, plan *Plan) (refused Problems, _ error) {
	for _, group := range slices.Sorted(maps.Keys(want.groups)) {
		g := want.groups[group]
		name := strings.TrimSpace(g.config[config.DeadLetterTopic])
		if name == "" || name == strings.TrimSpace(have.groups[group].config[config.DeadLetterTopic]) {
			continue
		}
		topic, err := clientutil.DescribeDeadLetterTopic(ctx, c.Node, name)
		if err != nil {
			return nil, err
		}
		if want.cluster.config != nil {
			topic.Cluster = want.cluster.config
		}
		if listed, ok := want.topics[name]; ok && (topic.Missing || listed.config != nil) {
			topic.Missing = false
			topic.Settings = settings{}
			maps.Copy(topic.Settings, listed.config)
		}
		if err := cmp.Or(topic.Check(), clientutil.CheckLetterLoop(ctx, c.Client, group, &name)); err != nil {
			refused.addf(g.line, "group %s: %w", group, err)
		} else if note := topic.Unchecked(); note != "" {
			plan.Warnings.addf(g.line, "%s", note)
		}
	}
	return refused, nil
}
