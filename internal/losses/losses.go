// Package losses says what a change of settings would delete, skip or stop protecting. Between is the only
// place with such rules, and is pure. A node counts what its result deletes, and refuses the change by that Verdict.
// Commands, the HTTP API and the console ask for the verdict with a Change.
//
// A mirror reports the result as settings_loss, and not in loss. That list is about what has not been copied, and
// released scripts wait for it to become empty.
package losses

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// Settings are those that are set for one topic or group. A topic's have config.ReplicationFactor, if it is known.
type Settings = map[string]string

// State is the part of a cluster's settings that a change concerns.
type State struct {
	Brokers config.Brokers
	// OtherNodes has the own settings of other nodes than that of Brokers. No change alters them.
	OtherNodes []Settings
	// The name "" stands for all topics or groups that have no settings of their own.
	Topics, Groups map[string]Settings
	// Caller makes the change. It is nil if it is unknown, or the ACLs do not change.
	Caller *auth.Standing
	ACLs   []auth.ACL
}

// Between returns what is lost if one state replaces another. A topic or group that after lacks has no settings.
func Between(before, after State) []Loss {
	all := settingLosses(before, after)
	seen := make(map[Loss]bool, len(all))
	for _, l := range all {
		seen[l] = true
	}
	// One node's own settings must not hide what happens on the others.
	for _, own := range slices.Concat(before.OtherNodes, []Settings{nil}) {
		before.Brokers = before.Brokers.With(config.DynamicBroker, own)
		after.Brokers = after.Brokers.With(config.DynamicBroker, own)
		for _, l := range settingLosses(before, after) {
			if !seen[l] {
				seen[l] = true
				all = append(all, l)
			}
		}
	}
	return append(all, accessLosses(before, after)...)
}

func settingLosses(before, after State) []Loss {
	all := clusterLosses(before.Brokers, after.Brokers)
	for _, name := range slices.Sorted(maps.Keys(before.Topics)) {
		all = append(all, topicLosses(name, effective{before.Brokers, before.Topics[name]}, effective{after.Brokers, after.Topics[name]})...)
	}
	for _, name := range slices.Sorted(maps.Keys(before.Groups)) {
		all = append(all, groupLosses(name, effective{before.Brokers, before.Groups[name]}, effective{after.Brokers, after.Groups[name]})...)
	}
	return all
}

func clusterLosses(before, after config.Brokers) (all []Loss) {
	from, _ := before.Broker(config.OffsetsRetention)
	if to, _ := after.Broker(config.OffsetsRetention); shorter(from.Value, to.Value) {
		cut := olderThan(config.Number(to.Value) * time.Minute.Milliseconds())
		all = append(all, Loss{Kind: Offsets, Effect: "groups may lose offsets", Setting: config.OffsetsRetention, From: from.Value, To: to.Value, Cut: cut})
	}
	disables := func(l config.Layer) bool { return config.DeletionDisabled(l.Values, featurelevel.Protection) } // no layer overrides that
	if slices.ContainsFunc(before, disables) && !slices.ContainsFunc(after, disables) {
		all = append(all, Loss{Kind: Protection, Effect: "topics can be deleted", Setting: config.DeleteTopicEnable, From: "false", To: "true"})
	}
	return all
}

// effective is a resource's own settings with those that it inherits.
type effective struct {
	brokers config.Brokers
	own     Settings
}

func (e effective) ofTopic(name string) string {
	if entry, known := e.brokers.Topic(e.own, name); known {
		return entry.Value
	}
	return e.own[name]
}

func (e effective) does(policy string) bool {
	return slices.Contains(config.Items(e.ofTopic("cleanup.policy")), policy)
}

// Retention are the settings in recordLosses that a topic can inherit.
var Retention = []string{"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms"}

// recordLosses has the rules that delete records.
func recordLosses(topic string, before, after effective) (all []Loss) {
	protected := config.Protected(before.own) || config.Protected(after.own)
	add := func(setting string, cut Cut) {
		all = append(all, Loss{
			Kind: Records, Of: Topic, Name: topic, Effect: "may lose records", Cut: cut, Protected: protected,
			Setting: setting, From: before.ofTopic(setting), To: after.ofTopic(setting),
		})
	}
	limit := func(setting string) int64 { return config.Number(after.ofTopic(setting)) }
	shortens := func(setting string) bool { return shorter(before.ofTopic(setting), after.ofTopic(setting)) }
	if after.does("delete") {
		retention := Cut{Millis: limit("retention.ms"), Bytes: limit("retention.bytes")}
		limited := retention.Millis >= 0 || retention.Bytes >= 0
		if limited && !before.does("delete") {
			add("cleanup.policy", retention)
		}
		if shortens("retention.ms") {
			add("retention.ms", olderThan(retention.Millis))
		}
		if shortens("retention.bytes") {
			add("retention.bytes", Cut{Millis: -1, Bytes: retention.Bytes})
		}
	}
	if after.does("compact") {
		if !before.does("compact") {
			add("cleanup.policy", olderThan(limit("min.compaction.lag.ms")))
		}
		for _, setting := range []string{"delete.retention.ms", "min.compaction.lag.ms"} {
			if shortens(setting) {
				add(setting, olderThan(limit(setting)))
			}
		}
	}
	if config.Tiered(before.own) && !config.Tiered(after.own) {
		add(config.RemoteStorage, Cut{Evicted: true})
	}
	return all
}

func topicLosses(topic string, before, after effective) []Loss {
	all := recordLosses(topic, before, after)
	check := func(kind Kind, effect, setting string, loses func(from, to string) bool) {
		if from, to := before.ofTopic(setting), after.ofTopic(setting); loses(from, to) {
			all = append(all, Loss{Kind: kind, Of: Topic, Name: topic, Effect: effect, Setting: setting, From: from, To: to})
		}
	}
	if config.Tiered(before.own) && config.Tiered(after.own) {
		check(Copies, "may have new records only on the nodes' disks", "remote.log.copy.disable", turnedOn)
	}
	check(Copies, "may keep fewer copies", config.ReplicationFactor, func(from, to string) bool { return from != "" && to != "" && shorter(from, to) })
	check(Copies, "may acknowledge records with fewer copies", "min.insync.replicas", func(from, to string) bool {
		replicas := config.Number(cmp.Or(after.own[config.ReplicationFactor], before.own[config.ReplicationFactor]))
		return max(config.Number(to), replicas/2+1) < min(config.Number(from), cmp.Or(replicas, config.Number(from))) // a majority always has them
	})
	check(Protection, "can be deleted and trimmed", config.DeletionProtection, turnedOff)
	return all
}

// untilExpiry says when a dropped job is lost.
const untilExpiry = ", and a redrive cannot return them once their records expire"

func groupLosses(group string, before, after effective) (all []Loss) {
	from, to := before.brokers.ShareSettings(before.own), after.brokers.ShareSettings(after.own)
	add := func(kind Kind, effect, setting, from, to string) {
		all = append(all, Loss{Kind: kind, Of: Group, Name: group, Effect: effect, Setting: setting, From: from, To: to})
	}
	switch {
	case from.DeadLetterTopic != "" && to.DeadLetterTopic == "":
		add(DeadLetters, "may drop rejected and failing jobs, also those that wait to become dead letters"+untilExpiry,
			config.DeadLetterTopic, from.DeadLetterTopic, "")
	case from.DeadLetterTopic != "" && from.CopyRecords && !to.CopyRecords:
		add(DeadLetters, "may lose the keys and values of dead letters", config.DeadLetterCopy, "true", "false")
	case to.DeadLetterTopic == "" && to.DeliveryLimit < from.DeliveryLimit:
		add(Jobs, "may drop failing jobs sooner"+untilExpiry, config.ShareDeliveryLimit, strconv.Itoa(int(from.DeliveryLimit)), strconv.Itoa(int(to.DeliveryLimit)))
	}
	if !to.Earliest && (from.Earliest || to.ResetAge < from.ResetAge) {
		add(Jobs, "may skip the jobs that a topic has before the group first reads it", config.ShareOffsetReset,
			before.brokers.Group(before.own, config.ShareOffsetReset).Value, after.brokers.Group(after.own, config.ShareOffsetReset).Value)
	}
	return all
}

// accessLosses tries the resources that some ACL names, because no decision about another can change.
func accessLosses(before, after State) (all []Loss) {
	if before.Caller == nil {
		return nil
	}
	from, to := auth.NewPolicy(nil, before.ACLs, nil), auth.NewPolicy(nil, after.ACLs, nil)
	tried := map[auth.Resource]bool{}
	for _, a := range slices.SortedFunc(slices.Values(slices.Concat(before.ACLs, after.ACLs)), auth.ACL.Compare) {
		r := auth.Resource{Type: a.Type, Name: a.Name}
		if a.Type == auth.ClusterType {
			r = auth.Cluster()
		}
		if tried[r] {
			continue
		}
		tried[r] = true
		lost := slices.DeleteFunc(r.Type.Operations(), func(op auth.Operation) bool {
			return !before.Caller.Granted(from, op, r) || before.Caller.Granted(to, op, r)
		})
		if len(lost) > 0 {
			all = append(all, lostAccess(before.Caller.Principal, lost, r))
		}
	}
	return all
}

// shorter compares two limits. A negative one is no limit.
func shorter(before, after string) bool {
	from, to := config.Number(before), config.Number(after)
	return to >= 0 && (from < 0 || to < from)
}

func turnedOff(before, after string) bool { return config.Bool(before) && !config.Bool(after) }
func turnedOn(before, after string) bool  { return turnedOff(after, before) }
