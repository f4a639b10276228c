package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// UpdateFeatures (key 57) (KIP-584)
//
//	1    validation only; safe and unsafe downgrades
//	2    one error for the whole request
//
// Features follow the cluster's feature level, so only a request that changes nothing succeeds.
var updateFeaturesAPI = declaration{
	handler:  synchronous((*controlServer).updateFeatures),
	versions: versions(0, 2),
	shape:    mustShape("4 [{ s 2 1 }] 1@1+"),
	area:     administrationArea,
	rule:     rule{cluster: auth.Alter}, // it changes nothing
	audit:    notAudited,
	route:    route{to: ToAnyNode, repeatable: true},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,
}

func (s *controlServer) updateFeatures(_ context.Context, x *exchange, req *kmsg.UpdateFeaturesRequest) *kmsg.UpdateFeaturesResponse {
	resp := kmsg.NewPtrUpdateFeaturesResponse()
	err := x.cluster()
	features := s.features()
	for _, u := range req.FeatureUpdates {
		err = cmp.Or(err, features.checkUnchanged(u.Feature, u.MaxVersionLevel))
		resp.Results = append(resp.Results, kmsg.UpdateFeaturesResponseResult{Feature: u.Feature})
	}
	if err != nil {
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = messageOf(err)
		resp.Results = nil
	}
	return resp
}

func (f Features) checkUnchanged(name string, version int16) error {
	var present int16
	for _, one := range f.Finalized {
		if one.Name == name {
			present = one.MaxVersionLevel
		}
	}
	if version == present {
		return nil
	}
	return backend.Errorf(kerr.InvalidUpdateVersion,
		"%s is at version %d, and can't be set to %d: features follow the cluster's level, which only raftsman cluster level --raise changes", name, present, version)
}
