package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/client/userinput"
)

const (
	clusterSettingsKind = "cluster settings"
	nodeSettingsKind    = "node settings"
	groupSettingsKind   = "the settings of groups"
	needsSecurity       = "only a backup with --security has them"
)

var errHidden = errors.New("ACLs hide some from this user")

// neverCopied is what no backup has, and what the Kafka protocol does not list.
var neverCopied = Omission{
	Kind:   "the nodes' other flags, the placement of replicas, mirrors that have no topic yet, and the state of running clients",
	Reason: "no backup has them",
}

// A probe lists the things of one kind that the cluster has, and the backup lacks. It may return some with an error.
type probe struct {
	kind, reason string
	list         func(context.Context, *Manifest) ([]string, error)
}

func (c *creator) probes(m *Manifest) []probe {
	groupsReason := "they have no offsets in its topics"
	if m.NoGroups {
		groupsReason = "--no-groups"
	}
	all := []probe{
		{"topics", "they were not selected, or were created meanwhile", c.otherTopics},
		{"groups", groupsReason, c.otherGroups},
		{groupSettingsKind, "the groups are left out, or the user lacks describe-configs on them", c.otherGroupSettings},
		{"the extra replicas of partitions", "a restore gives each partition its topic's factor", c.extraReplicas},
		{"mirrors", "their topics are restored as plain ones", c.mirrors},
		{"transactional ids", "their producers register them again", c.transactionalIDs},
	}
	if m.Security != nil {
		return all
	}
	return append(all, probe{"users", needsSecurity, c.users}, probe{"ACLs", needsSecurity, c.acls}, probe{"quotas", needsSecurity, c.quotas})
}

// account compares a finished backup with all that the cluster has, and sets Manifest.Omitted. It also takes the
// retention from the nodes' settings. What it cannot read does not fail the backup.
func (c *creator) account(ctx context.Context, m *Manifest) {
	ctx, cancel := dial.WithTimeout(ctx, 2*askTimeout)
	defer cancel()
	probes := c.probes(m)
	found := make([][]Omission, len(probes))
	var wg sync.WaitGroup
	for i, p := range probes {
		wg.Go(func() {
			names, err := p.list(ctx, m)
			found[i] = append(omit(p.kind, names, p.reason), unlistable(p.kind, err)...)
		})
	}
	nodes, err := c.src.nodeSettings(ctx)
	wg.Wait()

	if len(nodes) > 0 {
		m.OffsetsRetention = nodes.offsetsRetention()
		m.keepLongest(nodes.topicDefaults())
	}
	m.Omitted = slices.Concat(slices.Concat(found...), nodes.omissions(), unlistable("settings of the cluster and its nodes", err), []Omission{neverCopied})
}

func (n nodeSettings) omissions() []Omission {
	ofCluster, ofNodes := n.chosen()
	return slices.Concat(
		omit(clusterSettingsKind, ofCluster, "raftsman cluster config set sets them"),
		omit(nodeSettingsKind, ofNodes, "they come from flags, or from raftsman cluster config set --node"),
	)
}

// unlistable returns the Omission for a failed listing. A cluster that lacks the feature has nothing to leave out.
func unlistable(kind string, err error) []Omission {
	err = clientutil.FirstShardError(err)
	if err == nil || errors.Is(err, kerr.SecurityDisabled) || errors.Is(err, kerr.UnsupportedVersion) {
		return nil
	}
	return []Omission{{Kind: strings.TrimPrefix(kind, "the "), Reason: err.Error(), Unread: true}}
}

func (c *creator) otherTopics(ctx context.Context, m *Manifest) ([]string, error) {
	others, err := c.src.topics(ctx) // without the internal ones, which hold the offsets and the transactional ids
	if err != nil {
		return nil, err
	}
	for _, t := range m.Topics {
		delete(others, t.Name)
	}
	for _, name := range m.LeftOut {
		delete(others, name)
	}
	hides, err := clientutil.HidesTopics(ctx, c.src.client)
	if hides {
		err = errHidden
	}
	return others.Names(), err
}

func (c *creator) otherGroups(ctx context.Context, m *Manifest) ([]string, error) {
	others, hidden, err := clientutil.ListVisibleGroups(ctx, c.src.client)
	for _, g := range m.Groups {
		delete(others, g.Group)
	}
	if hidden {
		err = errHidden
	}
	return others.Groups(), err
}

func (c *creator) otherGroupSettings(ctx context.Context, m *Manifest) ([]string, error) {
	names, err := clientutil.ConfiguredGroups(ctx, c.src.client)
	stored := m.groupSettings()
	return slices.DeleteFunc(names, func(name string) bool { return stored[name] != nil }), err
}

// groupSettings returns all that the backup has, by group.
func (m *Manifest) groupSettings() map[string]losses.Settings {
	all := make(map[string]losses.Settings)
	maps.Copy(all, m.GroupConfigs)
	for _, g := range m.Groups {
		if len(g.Config) > 0 {
			all[g.Group] = g.Config
		}
	}
	return all
}

func (c *creator) extraReplicas(ctx context.Context, m *Manifest) (names []string, _ error) {
	details, err := c.src.topics(ctx)
	for _, t := range m.Topics {
		for _, p := range details[t.Name].Partitions {
			if len(p.Replicas) > int(t.ReplicationFactor) {
				names = append(names, fmt.Sprintf("%s/%d", t.Name, p.Partition))
			}
		}
	}
	return names, err
}

func (c *creator) mirrors(ctx context.Context, m *Manifest) (names []string, _ error) {
	var mirrored []string
	for _, t := range m.Topics {
		if t.Mirrored {
			mirrored = append(mirrored, t.Name)
		}
	}
	err := losses.Read(ctx, c.src.client, nil, kmsg.ConfigResourceTypeTopic, mirrored, func(d *losses.Description) error {
		if hold, _ := tagged.Mirror.Get(d); hold.Mirror != "" {
			names = append(names, hold.Mirror)
		}
		return describeError(d)
	})
	return names, err
}

func (c *creator) transactionalIDs(ctx context.Context, _ *Manifest) ([]string, error) {
	listed, err := c.src.adm.ListTransactions(ctx, nil, nil)
	return listed.TransactionalIDs(), err
}

func (c *creator) users(ctx context.Context, _ *Manifest) ([]string, error) {
	users, err := c.src.adm.DescribeUserSCRAMs(ctx)
	return slices.Collect(maps.Keys(users)), err
}

func (c *creator) acls(ctx context.Context, _ *Manifest) (names []string, _ error) {
	acls, err := clientutil.ListACLs(ctx, c.src.client, clientutil.AllACLs())
	for _, acl := range acls {
		names = append(names, acl.String())
	}
	return names, err
}

func (c *creator) quotas(ctx context.Context, _ *Manifest) (names []string, _ error) {
	quotas, err := c.src.adm.DescribeClientQuotas(ctx, false, nil)
	for _, q := range quotas {
		names = append(names, entityName(q.Entity))
	}
	return names, err
}

func entityName(entity kadm.ClientQuotaEntity) string {
	var parts []string
	for _, part := range entity {
		name := userinput.DefaultEntity
		if part.Name != nil {
			name = *part.Name
		}
		parts = append(parts, part.Type+" "+name)
	}
	return strings.Join(parts, " with ")
}
