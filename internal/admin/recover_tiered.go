package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

const (
	// storeTimeout bounds the wait for the store's marker, and the whole search for a client that may give up after 20 s.
	storeTimeout    = 10 * time.Second
	adoptionsAtOnce = 4
)

// UploadedRecords is what tiered storage has of a partition beyond its survivor.
type UploadedRecords struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// The survivor may lack the offsets from First to End-1. Both are 0 if none was found.
	First     int64 `json:"first_offset"`
	End       int64 `json:"next_offset"`
	TakenOver bool  `json:"taken_over"`
	// Missing are the ranges of offsets, each without its end, that the store no longer has.
	Missing [][2]int64 `json:"missing,omitempty"`
	// Problem says why uploaded records may be left behind.
	Problem string `json:"problem,omitempty"`
}

// planAdoptions searches tiered storage for the records that this node lacks, and describes them in s.
func (o *Service) planAdoptions(ctx context.Context, s *SurvivorState, prefer bool, timeout time.Duration) (plans []partition.Adoption) {
	v := o.Store.View()
	members := slices.DeleteFunc(v.Members(s.group()), func(p cluster.SplitPartition) bool {
		t := v.Topics.Get(p.Topic)
		into, _ := v.SplitInto(p.TP())
		return t.ID != p.TopicID || !v.WasTiered(t) || !v.IsTiered(t) && config.DiscardsRemote(t.Config) || into != 0 && into != s.Shard
	})
	if len(members) == 0 {
		return nil
	}
	slices.SortFunc(members, func(a, b cluster.SplitPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	checking, cancel := dial.WithTimeout(ctx, storeTimeout)
	defer cancel()
	unusable := o.Tiering.CheckStore(checking, v.TieredStorage.ID)
	found, planned := make([]UploadedRecords, len(members)), make([]*partition.Adoption, len(members))
	var searches errgroup.Group
	searches.SetLimit(adoptionsAtOnce)
	for i, p := range members {
		if found[i] = (UploadedRecords{Topic: p.Topic, Partition: p.Partition}); unusable != nil {
			found[i].Problem = fmt.Sprint("the store cannot be queried: ", unusable)
			continue
		}
		searches.Go(func() (err error) {
			if planned[i], err = o.planAdoption(ctx, v, s, p, prefer, &found[i]); err != nil {
				found[i].Problem = err.Error()
			}
			return nil
		})
	}
	_ = searches.Wait() // found has the errors
	for _, plan := range planned {
		if plan != nil {
			plans = append(plans, *plan)
		}
	}
	s.Uploaded = slices.DeleteFunc(found, func(u UploadedRecords) bool { return u.End == 0 && u.Problem == "" })
	return plans
}

func (o *Service) planAdoption(ctx context.Context, v *cluster.View, s *SurvivorState, p cluster.SplitPartition, prefer bool, found *UploadedRecords) (*partition.Adoption, error) {
	id, topic := partition.Identity{Slot: p.Slot, TopicID: p.TopicID, Topic: p.Topic, Index: p.Partition}, v.Topics.Get(p.Topic)
	survivor, minEpoch := o.Replicas.Survivor(id), int32(0)
	survivor.Store, survivor.Epoch = v.TieredStorage.ID, topic.TieringEpoch
	survivor.Settings = o.Replicas.Settings(v, p.Topic) // an earlier copy has none
	if prefer {                                         // whatever precedes the uploads counts as expired
		survivor.Settings = partition.Settings{CleanupDelete: true, RetentionBytes: 0}
	}
	if s.Recovered != nil {
		minEpoch = int32(s.Recovered.Term)
	}
	plan, err := o.Tiering.PlanAdoption(ctx, id, survivor, minEpoch)
	if plan == nil {
		return nil, err
	}
	if found.First, found.End = survivor.Next, plan.History.End(); survivor.Log.Start > survivor.End() {
		found.First = survivor.End()
	}
	switch found.First = max(found.First, plan.History.Start); {
	case s.Replica == 0:
		return nil, errors.New("without a survivor, a partition restarts empty")
	case !prefer && (v.StoreSigns.Foreign != "" || v.StoreSigns.Claimed != ""):
		return nil, errors.New("they may be a clone's, because the store has had signs that etcd does not know; if no clone has written them, " +
			"as after a restore of older metadata, give --prefer-tiered-storage, which destroys the survivor's records where they differ")
	case survivor.Foreign || topic.Mirror.Active() && topic.Mirror.State != cluster.TopicSealed:
		return nil, errors.New("a partition that is being mirrored or restored gets its records from its source")
	}
	found.TakenOver, found.Missing = true, plan.Missing
	return plan, err
}

// MayLeaveBehind returns an error that names a partition whose uploaded records a recovery may not take over.
// Missing offsets count too: the survivor's raft log can have them, which cancels a takeover.
func MayLeaveBehind(all []UploadedRecords, prefer bool) error {
	for _, u := range all {
		cause := u.Problem
		if cause == "" && len(u.Missing) > 0 && !prefer {
			cause = "the store lacks earlier offsets"
		}
		if cause != "" {
			return fmt.Errorf("records of %s/%d may be left behind in tiered storage (%s)", u.Topic, u.Partition, cause)
		}
	}
	return nil
}

// adoptionsFor plans what a decision takes over. It fails if that is less than the operator was shown,
// or if it is not everything and the loss is not accepted.
func (o *Service) adoptionsFor(ctx context.Context, s *SurvivorState, req RecoverRequest) ([]partition.Adoption, error) {
	if req.IgnoreTieredStorage {
		return nil, nil
	}
	timeout := httpapi.RecoverySearchTimeout
	if req.TakeOver == 0 {
		timeout = storeTimeout
	}
	plans := o.planAdoptions(ctx, s, req.PreferTieredStorage, timeout)
	if len(plans) < req.TakeOver {
		cause := "the store or the survivor has changed"
		for _, u := range s.Uploaded {
			cause = cmp.Or(u.Problem, cause)
		}
		return nil, httpapi.Refuse(httpapi.Unavailable, fmt.Errorf("the records in tiered storage cannot be taken over as shown (%s); nothing was changed: run the command again", cause))
	}
	if err := MayLeaveBehind(s.Uploaded, req.PreferTieredStorage); err != nil && !req.AcceptLoss {
		return nil, httpapi.Refuse(httpapi.Conflict, fmt.Errorf("%w, so nothing was changed; accept_loss goes ahead without them", err))
	}
	return plans, nil
}
