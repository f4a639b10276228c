package clusterfile

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
)

// restTimeout keeps a broker that hangs from stalling an export.
const restTimeout = 5 * time.Second

// accountForRest names all that the cluster has and for which a file has no section, or that it cannot read.
func (c *Cluster) accountForRest(ctx context.Context, s *state) error {
	reading, cancel := dial.WithTimeout(ctx, restTimeout)
	defer cancel()
	all := census.Take(reading, c.Client, census.Census{})
	for _, f := range all.Unread {
		s.leaveOut("the %s that cannot be listed: %v", f.Part, f.Err)
	}
	s.keepOpenness(all)
	s.noteBrokers(all)
	for _, r := range all.Resources {
		if r.Type != kmsg.ConfigResourceTypeGroupConfig {
			s.leaveOut("the %s %s (%s): raftsman has none", r.Kind(), r.Name, listOf(r.SettingNames()))
		}
	}
	s.leaveOutAll("the topics %s: you may not describe them", all.Hidden)
	s.leaveOutAll("the passwords of the users %s: no cluster reveals them", all.Users)
	groups := map[string][]string{} // by type
	for _, g := range all.Groups {
		groups[g.Type] = append(groups[g.Type], g.Name)
	}
	for kind, names := range groups {
		s.leaveOut("the %s groups %s: a mirror or a backup copies their offsets", kind, listOf(names))
	}
	listed, err := kadm.NewClient(c.Client).ListTransactions(reading, nil, nil)
	if err != nil {
		s.leaveOut("the transactional ids that cannot be listed: %v", clientutil.FirstShardError(err))
	}
	s.leaveOutAll("the transactional ids %s: their producers register them again", slices.Collect(maps.Keys(listed)))
	return ctx.Err()
}

// noteBrokers names the settings of single brokers. Each raftsman cluster has machines of its own, but whoever leaves
// Kafka may rely on anything in its files, such as a listener.
func (s *state) noteBrokers(all census.Census) {
	settable := map[string][]string{} // brokers by NAME=VALUE
	var converted, others []string
	for _, b := range all.Brokers {
		for _, e := range b.Settings {
			def, known := config.Broker(e.Name)
			switch {
			case e.Source == config.DynamicDefaultBroker, all.IsRaftsman() && e.OfMachine():
			case all.IsRaftsman() && known && e.Source == config.StaticBroker && def.IsDefault(e.Value):
			case s.brokerRetention != nil && isRetention(e.Name):
				if _, exported := s.cluster.config[e.Name]; !exported {
					converted = append(converted, e.Name)
				}
			case known && def.Inert == "" && !def.ReadOnly && !e.Secret:
				settable[e.Name+"="+e.Value] = append(settable[e.Name+"="+e.Value], b.Name)
			default:
				others = append(others, e.Name)
			}
		}
	}
	for setting, brokers := range settable {
		s.leaveOut("%s of broker %s: a single broker's settings are not exported, so set its equivalent under cluster.config if you rely on it", setting, listOf(brokers))
	}
	s.leaveOutAll("the brokers' own %s: the file has the value in effect, in milliseconds", converted)
	s.leaveOutAll("the brokers' own %s: a file cannot set them", others)
}

// leaveOutAll takes a format with one verb, for the names.
func (s *state) leaveOutAll(format string, names []string) {
	if len(names) > 0 {
		s.leaveOut(format, listOf(names))
	}
}

func listOf(names []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
}
