package kafka

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeUserScramCredentials (key 50) (KIP-554)
//
// It tells mechanisms and iterations, never a salt or a key. No users means all.
var describeUserCredentialsAPI = declaration{
	handler:  synchronous((*controlServer).describeUserCredentials),
	versions: versions(0, 0),
	shape:    mustShape("[{ s }]"),
	area:     securityArea,
	rule:     rule{cluster: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToAnyNode, repeatable: true},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: mayShowOldSettings,
}

// scramMechanisms are indexed by their numbers in the protocol.
var scramMechanisms = [...]string{1: auth.ScramSHA256, 2: auth.ScramSHA512}

func (s *controlServer) describeUserCredentials(_ context.Context, x *exchange, req *kmsg.DescribeUserSCRAMCredentialsRequest) *kmsg.DescribeUserSCRAMCredentialsResponse {
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	var names []string
	named := make(map[string]int)
	for _, u := range req.Users {
		named[u.Name]++
		if named[u.Name] == 1 {
			names = append(names, u.Name)
		}
	}
	policy, refused := s.policy(x)
	resp.ErrorCode, resp.ErrorMessage = codeOf(refused), messageOf(refused)
	if refused == nil && len(names) == 0 {
		names = slices.Sorted(maps.Keys(policy.Users))
	}
	for _, name := range names {
		result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: name}
		err := refused
		if err == nil && named[name] > 1 {
			err = backend.Errorf(kerr.DuplicateResource, "user %q appears more than once", name)
		}
		if err == nil {
			result.CredentialInfos, err = credentialInfos(policy, name)
		}
		result.ErrorCode, result.ErrorMessage = codeOf(err), messageOf(err)
		resp.Results = append(resp.Results, result)
	}
	return resp
}

func credentialInfos(policy *auth.Policy, name string) (infos []kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo, err error) {
	for number, mechanism := range scramMechanisms {
		if v, ok := policy.Users[name].SCRAM[mechanism]; ok {
			infos = append(infos, kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: int8(number), Iterations: int32(v.Iterations)})
		}
	}
	if len(infos) == 0 {
		return nil, backend.Errorf(kerr.ResourceNotFound, "user %q does not exist", name)
	}
	return infos, nil
}
