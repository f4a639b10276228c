package nodehealth

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/replica/tiering"
)

const (
	// storeFailsAfter hides a failure that the first retries overcome.
	storeFailsAfter = 3 * time.Second
	// These keep a report small. An error holds a location and an object's name before its cause.
	maxStorePartitions, maxStoreDetail = 10, 800
)

func (m *Monitor) storeProblems(partitions []tiering.Problem, now time.Time) []health.StoreProblem {
	all := append(summarize(partitions, now), m.StoreProblems()...)
	if since, err := m.PurgeFailure(); err != nil && now.Sub(since) >= storeFailsAfter {
		all = append(all, health.StoreProblem{Why: health.StoreDelete, Detail: fmt.Sprintf("%.*s", maxStoreDetail, err), Seconds: int64(now.Sub(since).Seconds())})
	}
	if request, idle := m.StoreMeter.Hanging(); request != "" {
		all = append(all, health.StoreProblem{Why: health.StoreHanging, Detail: request, Seconds: int64(idle.Seconds())})
	}
	return all
}

// summarize makes one entry for each kind of problem, with the error of the first.
func summarize(problems []tiering.Problem, now time.Time) (all []health.StoreProblem) {
	for _, p := range problems {
		why, age := string(p.Operation), now.Sub(p.Since)
		if p.Lost && p.Operation != tiering.Evicting { // a failed eviction leaves the records on the nodes
			why = health.StoreLost
		} else if age < storeFailsAfter {
			continue
		} else if errors.Is(p.Err, tiering.ErrOtherCopy) {
			why = health.StoreApart
		}
		at := slices.IndexFunc(all, func(s health.StoreProblem) bool { return s.Why == why })
		if at < 0 {
			text := p.Err.Error()
			at, all = len(all), append(all, health.StoreProblem{Why: why, Detail: text[:min(len(text), maxStoreDetail)], Seconds: int64(age.Seconds())})
		}
		if other, ok := errors.AsType[tiering.UnconfirmedError](p.Err); ok && len(all[at].Partitions) == 0 {
			all[at].Peer = other.Node
		}
		if s := &all[at]; len(s.Partitions) < maxStorePartitions {
			s.Partitions = append(s.Partitions, fmt.Sprintf("%s/%d", p.Partition.Topic, p.Partition.Index))
		} else {
			s.More++
		}
	}
	return all
}
