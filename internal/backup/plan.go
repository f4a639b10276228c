package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
)

// maxPlanAge is how long a plan counts as current. A daily run must not finish yesterday's backup in
// place of its own.
const maxPlanAge = 12 * time.Hour

// plan returns that of an interrupted backup, or writes a new one. It takes the backup's lock.
func (c *creator) plan(ctx context.Context, known []Listed) (m Manifest, err error) {
	cluster, err := c.src.adm.BrokerMetadata(ctx)
	if err != nil {
		return m, fmt.Errorf("get the cluster: %w", err)
	}
	if err := c.lookBack(ctx, known, cluster.Cluster); err != nil {
		return m, err
	}
	if n := len(known); n > 0 && !known[n-1].Complete && known[n-1].Err == nil && !c.opts.New {
		m, err := readManifest(ctx, c.place, known[n-1])
		if err != nil {
			return m, fmt.Errorf("%w; start another backup with --new", err)
		}
		parts, err := listParts(ctx, c.place, m.ID)
		if err != nil {
			return m, err
		}
		// A new plan reads compacted topics again. Doing that every time, a backup might never end.
		mustFinish := n > 1 && !known[n-2].Complete && m.hasCompactedPart(parts)
		why, err := c.outdated(ctx, &m, cluster.Cluster, parts, mustFinish)
		if err != nil {
			return m, err
		}
		if why == "" {
			c.opts.Note(fmt.Sprintf("backup %s was interrupted and is resumed", m.ID))
			c.announce(ctx, m.ID)
			c.overdue = c.isOld(&m)
			return m, nil
		}
		c.opts.Note(fmt.Sprintf("backup %s was interrupted and %s; a new one begins", m.ID, why))
		c.replaced, c.replacedParts = m.ID, parts
	}
	now := c.opts.Now().UTC().Truncate(time.Millisecond)
	m = Manifest{
		Format: Format, ID: now.Format(idLayout), ClusterID: cluster.Cluster, Created: now,
		Selection: c.opts.Topics, NoGroups: c.opts.NoGroups, Topics: []Topic{}, Groups: []Group{}, Gaps: []Gap{},
	}
	if slices.ContainsFunc(known, func(l Listed) bool { return l.ID >= m.ID }) {
		return m, fmt.Errorf("%s has a backup dated now or later: check the clock", c.place)
	}
	if err := c.checkHidden(ctx); err != nil {
		return m, err
	}
	if m.Topics, err = c.topics(ctx); err != nil {
		return m, err
	}
	if err := c.checkSelection(m.Topics); err != nil {
		return m, err
	}
	if !c.wanted(config.SchemasTopic) {
		if visible, _ := c.src.topics(ctx); visible.Has(config.SchemasTopic) { // asking by name could be denied
			c.opts.Note("the backup leaves out the schema registry, without which Avro and Protobuf records cannot be read: add the topic " + config.SchemasTopic)
		}
	}
	// This also waits for nodes that still know an earlier topic by one of the names.
	if err := c.dropDeleted(ctx, &m); err != nil {
		return m, err
	}
	if err := c.readExisting(ctx, &m, func(ctx context.Context) error { return c.fillPlan(ctx, &m) }); err != nil {
		return m, err
	}
	// What was read so far has waited for leaders, which a cut must not.
	if err := c.makeAtomic(ctx, &m); err != nil {
		return m, err
	}
	if err := c.leaveOut(ctx, &m); err != nil {
		return m, err
	}
	m.Locked = c.announce(ctx, m.ID)
	_, err = putDocument(ctx, c.place, planName(m.ID), m)
	return m, err
}

// fillPlan reads the configurations, the group offsets and the ranges of the plan's topics.
func (c *creator) fillPlan(ctx context.Context, m *Manifest) error {
	m.Groups, m.Missing = []Group{}, nil
	if err := c.configure(ctx, m.Topics); err != nil {
		return err
	}
	// Before the ends: no group may be behind the end of its partition.
	if !c.opts.NoGroups {
		if err := c.groups(ctx, m); err != nil {
			return err
		}
	}
	return c.planRanges(ctx, m)
}

// hasCompactedPart reports whether one of a plan's finished parts has records of a compacted topic.
func (m *Manifest) hasCompactedPart(parts map[string]string) bool {
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			if p.Start < p.End && parts[partKey(t.ID, int32(i))] != "" && t.Compacted() {
				return true
			}
		}
	}
	return false
}

func (c *creator) isOld(plan *Manifest) bool { return c.opts.Now().Sub(plan.Created) > maxPlanAge }

// outdated says why a plan can't be carried out any more, "" if it can. With mustFinish, neither its
// age nor a risen log start is a reason.
func (c *creator) outdated(ctx context.Context, m *Manifest, cluster string, parts map[string]string, mustFinish bool) (why string, err error) {
	switch {
	case m.ClusterID != cluster:
		return "is of another cluster", nil
	case !slices.Equal(m.Selection, c.opts.Topics) || m.NoGroups != c.opts.NoGroups:
		return "is of other topics", nil
	case !mustFinish && c.isOld(m):
		return fmt.Sprintf("began more than %s ago", units.Span(maxPlanAge)), nil
	case m.Atomicity == nil:
		if may, err := c.src.mayHaveTransactions(ctx); may || err != nil {
			return "is of a release that does not know transactions", err
		}
		m.Atomicity = &Atomicity{Atomic: true}
	}
	details, err := c.src.topics(ctx)
	if err != nil {
		return "", fmt.Errorf("list topics: %w", err)
	}
	for _, t := range m.Topics {
		if uuidOf(details[t.Name].ID) != t.ID {
			return fmt.Sprintf("topic %s was deleted since", t.Name), nil
		}
	}
	now, err := c.src.ranges(ctx, m.Topics, c.opts.LeaderWait)
	if err != nil {
		return "", err
	}
	for _, t := range m.Topics {
		for i, planned := range t.Partitions {
			p, led := now[topicPartition{t.Name, int32(i)}]
			switch _, missing := m.missing(t.Name, int32(i)); {
			case led && missing:
				return fmt.Sprintf("%s/%d has a leader again", t.Name, i), nil
			case !led && !missing:
				return fmt.Sprintf("%s/%d has no leader now", t.Name, i), nil
			case led && p.end < planned.End:
				return fmt.Sprintf("%s/%d ends at offset %d now, not at %d", t.Name, i, p.end, planned.End), nil
			case !mustFinish && led && p.start > planned.Start && parts[partKey(t.ID, int32(i))] == "":
				return fmt.Sprintf("%s/%d starts at offset %d now, not at %d", t.Name, i, p.start, planned.Start), nil
			}
		}
	}
	return "", nil
}

// topics lists those that were asked for, without their configurations.
func (c *creator) topics(ctx context.Context) (topics []Topic, err error) {
	for _, pattern := range c.opts.Topics {
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, fmt.Errorf("topic %q is no pattern: %w", pattern, err)
		}
	}
	details, err := c.src.topics(ctx)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	for _, t := range details.Sorted() {
		if t.IsInternal || !c.wanted(t.Topic) || errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			continue
		}
		if t.Err != nil {
			return nil, fmt.Errorf("topic %s: %w", t.Topic, t.Err)
		}
		topic := Topic{Name: t.Topic, ID: uuidOf(t.ID), ReplicationFactor: int16(max(t.Partitions.NumReplicas(), 1)), Partitions: make([]Partition, len(t.Partitions))}
		topics = append(topics, topic)
	}
	if len(topics) == 0 {
		return []Topic{}, nil
	}
	return topics, nil
}

// configure fills in the configurations and the replication factors of topics.
func (c *creator) configure(ctx context.Context, topics []Topic) error {
	if len(topics) == 0 {
		return nil
	}
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	configs, err := c.src.adm.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return fmt.Errorf("get the topics' configurations: %w", err)
	}
	factors, err := clientutil.Factors(ctx, c.src.client, names...)
	if err != nil {
		return fmt.Errorf("get the topics' replication factors: %w", err)
	}
	for i, t := range topics {
		rc, err := configs.On(t.Name, nil)
		if err == nil {
			err = rc.Err
		}
		if err != nil {
			return fmt.Errorf("get the configuration of topic %s: %w", t.Name, err)
		}
		topics[i].Config = changed(rc)
		topics[i].Inherited = inherited(rc)
		// A move adds replicas. A factor that the cluster cannot place would stop a restore.
		if factor, known := factors[t.Name]; known {
			topics[i].ReplicationFactor = min(int16(factor.Replicas), t.ReplicationFactor)
			topics[i].Provisional = factor.Provisional
		}
	}
	return nil
}

func (c *creator) wanted(topic string) bool {
	return len(c.opts.Topics) == 0 || slices.ContainsFunc(c.opts.Topics, func(pattern string) bool { return selects(pattern, topic) })
}

func selects(pattern, topic string) bool {
	ok, _ := path.Match(pattern, topic) // topics has checked the syntax
	return ok
}

// checkSelection refuses a name or pattern that selects none of the topics.
func (c *creator) checkSelection(topics []Topic) error {
	for _, pattern := range c.opts.Topics {
		if !slices.ContainsFunc(topics, func(t Topic) bool { return selects(pattern, t.Name) }) {
			return fmt.Errorf("there is no topic %q", pattern)
		}
	}
	return nil
}

// groups notes what groups have committed for the topics.
func (c *creator) groups(ctx context.Context, m *Manifest) error {
	size := make(map[string]int)
	for _, t := range m.Topics {
		size[t.Name] = len(t.Partitions)
	}
	listed, coordinators, err := c.listGroups(ctx)
	if err != nil {
		return fmt.Errorf("list groups: %w", err)
	}
	names := listed.Groups()
	offsets, err := c.src.offsets(ctx, names)
	if err != nil {
		return err
	}
	for _, name := range names {
		g := Group{Group: name}
		for _, o := range offsets[name].Sorted() {
			if o.At >= 0 && int(o.Partition) < size[o.Topic] {
				g.Offsets = append(g.Offsets, Offset{o.Topic, o.Partition, o.At, o.Metadata})
			}
		}
		if len(g.Offsets) > 0 {
			m.Groups = append(m.Groups, g)
		}
	}
	for i := range int32(len(coordinators)) {
		if coordinators[topicPartition{offsetsTopic, i}].node < 0 {
			c.standInGroups(m, i, int32(len(coordinators)))
		}
	}
	if c.cutting {
		return nil
	}
	if err := c.shareGroups(ctx, m, clientutil.ShareGroups(listed), size); err != nil {
		return err
	}
	return c.groupConfigs(ctx, m, names)
}

// listGroups lists the groups that have a coordinator, and returns the coordinators. Each
// node lists its own groups, so some may be left out if a coordinator changes meanwhile.
func (c *creator) listGroups(ctx context.Context) (listed kadm.ListedGroups, coordinators map[topicPartition]leadership, err error) {
	until := time.Now().Add(c.opts.LeaderWait)
	var hidden bool
	err = retry(ctx, func() error {
		before, err := c.src.leaderships(ctx, offsetsTopic)
		if err != nil {
			return err
		}
		leaderless := false
		for _, l := range before {
			leaderless = leaderless || l.node < 0
		}
		if leaderless && time.Now().Before(until) {
			return kerr.CoordinatorNotAvailable
		}
		listed, hidden, err = clientutil.ListVisibleGroups(ctx, c.src.client)
		expected := leaderless && errors.Is(err, kerr.CoordinatorNotAvailable) // the caller reports those partitions
		if err != nil && !expected {
			return err
		}
		coordinators, err = c.src.leaderships(ctx, offsetsTopic)
		if err == nil && !maps.Equal(before, coordinators) {
			err = errors.New("the group coordinators keep changing")
		}
		return err
	})
	if err == nil && hidden && len(c.opts.Topics) == 0 {
		err = errHiddenGroup
	}
	return listed, coordinators, err
}

// leaveOut removes the topics that are being restored: the newest backup would have a part
// of them only. It keeps and marks mirrored topics.
func (c *creator) leaveOut(ctx context.Context, m *Manifest) error {
	for _, t := range slices.Clone(m.Topics) {
		var restoring, mirrored bool
		err := c.src.whileExisting(ctx, []Topic{t}, func(ctx context.Context) (err error) {
			restoring, mirrored, err = c.src.restoring(ctx, t, m)
			return err
		})
		switch {
		case errors.Is(err, errTopicDeleted):
			m.markDeleted([]string{t.Name})
		case err != nil:
			return err
		case restoring:
			m.LeftOut = append(m.LeftOut, t.Name)
		case mirrored:
			m.Topics[slices.IndexFunc(m.Topics, func(o Topic) bool { return o.Name == t.Name })].Mirrored = true
		}
	}
	if len(m.LeftOut) == 0 {
		return nil
	}
	if len(m.LeftOut) == len(m.Topics) {
		return fmt.Errorf("all selected topics are being restored (%s): try again when the restore has finished, or delete them if it was abandoned", strings.Join(m.LeftOut, ", "))
	}
	m.removeTopics(m.LeftOut)
	return nil
}

// changed are the settings that are the topic's own, and cleanup.policy in any case: it says how a topic
// is backed up. Older releases restore only these, so a long inherited retention.ms is among them too.
func changed(rc kadm.ResourceConfig) map[string]string {
	own := make(map[string]string)
	for _, c := range rc.Configs {
		taken := c.Source == kmsg.ConfigSourceDynamicTopicConfig
		switch c.Key {
		case "cleanup.policy":
			taken = true
		case "retention.ms":
			taken = taken || outlastsDefault(c.MaybeValue())
		}
		if c.Value != nil && taken {
			own[c.Key] = *c.Value
		}
	}
	return own
}

func outlastsDefault(retention string) bool {
	def, _ := config.Topic("retention.ms")
	ms := config.Number(retention)
	return ms < 0 || ms > config.Number(def.Default)
}
