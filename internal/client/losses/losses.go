// Package losses says what a change of settings would delete, skip or stop protecting. The rules are the config.Risks
// in each setting's row. Between applies them, and is pure. A node counts what its result deletes, and refuses the
// change by that Verdict. Commands, the HTTP API and the console ask for the verdict with a Change.
//
// A mirror reports the result as settings_loss, and not in loss. That list is about what has not been copied, and
// released scripts wait for it to become empty.
package losses

import (
	"slices"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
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
