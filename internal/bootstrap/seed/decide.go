package seed

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Member returns the seed with the newest CA among those that serve a cluster, or the zero Answer.
// If clusterID is not empty, other clusters are ignored.
func Member(answers []Answer, clusterID string) (best Answer, err error) {
	for _, a := range answers {
		switch {
		case a.ClusterID == "" || clusterID != "" && a.ClusterID != clusterID:
		case best.ClusterID != "" && a.ClusterID != best.ClusterID:
			return Answer{}, fmt.Errorf("%s is in cluster %s, and %s in cluster %s: name the nodes of only one cluster", best.Addr, best.ClusterID, a.Addr, a.ClusterID)
		case best.ClusterID == "" || a.Generation > best.Generation:
			best = a
		}
	}
	return best, nil
}

// mayCreate returns nil if this node is the first seed, and every seed is empty and agrees that it is.
func mayCreate(self Status, answers []Answer) error {
	var reasons []string
	for i, a := range answers {
		if why := objection(a, answers[0], answers[:i]); why != "" {
			reasons = append(reasons, a.Addr+": "+why)
		}
	}
	switch {
	case len(reasons) > 0:
		return errors.New(strings.Join(reasons, "; "))
	case !self.Empty:
		return errors.New("all seeds are empty, but this data directory belongs to a cluster: name that cluster's nodes in --seeds")
	case answers[0].Process != self.Process:
		return fmt.Errorf("the first seed, %s, has not created the cluster yet", answers[0].Addr)
	}
	return nil
}

// objection says why an answer does not allow the first seed to create a cluster.
func objection(a, first Answer, before []Answer) string {
	switch {
	case a.Err != nil:
		return a.Err.Error()
	case a.ClusterID != "":
		return "it is in another cluster, " + a.ClusterID
	case !a.Empty:
		return "it has data, and waits for its cluster"
	case a.Restore && !first.Restore && first.Err == nil:
		return "it is prepared to restore a backup: name it first in --seeds on all nodes"
	case slices.ContainsFunc(before, func(b Answer) bool { return b.Process == a.Process }):
		return "it is the same node as an earlier seed: check --seeds and DNS"
	case first.hasItsName() && a.Name != "" && !a.hasItsName(): // stale DNS can lead to a new node
		return a.Name + " answers in its place: check DNS, and use the same names in --seeds and --peer-advertise"
	case first.Process != "" && a.First != first.Process:
		return "it does not see " + first.Addr + " as its first seed yet: if this lasts, give all nodes the same --seeds, in the same order"
	}
	return ""
}

func (a Answer) hasItsName() bool {
	host, _, _ := net.SplitHostPort(a.Addr)
	return strings.EqualFold(host, a.Name)
}
