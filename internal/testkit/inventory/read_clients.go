package inventory

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const shareGroup = "share"

// listGroups returns each group's type. Classic and consumer groups count as one, because their members choose.
func (s *survey) listGroups(ctx context.Context) (map[string]string, error) {
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, s.client)
	if err != nil {
		return nil, err
	}
	types := map[string]string{}
	for _, g := range resp.Groups {
		types[g.Group] = strings.Replace(strings.ToLower(g.GroupType), "classic", "consumer", 1)
	}
	return types, kerr.ErrorForCode(resp.ErrorCode)
}

func (s *survey) readGroups(ctx context.Context) error {
	types, err := s.listGroups(ctx)
	for name, kind := range types {
		s.add("group", name, "type", kind)
		if kind == shareGroup {
			continue
		}
		fetched, fetchErr := s.admin.FetchOffsets(ctx, name)
		err = cmp.Or(err, fetchErr, fetched.Error())
		fetched.Each(func(o kadm.OffsetResponse) {
			s.add("offset", name, fmt.Sprint(o.Topic, "/", o.Partition), fmt.Sprint(o.At, " ", o.Metadata))
		})
	}
	return err
}

func (s *survey) readShareOffsets(ctx context.Context) error {
	types, err := s.listGroups(ctx)
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for name, kind := range types {
		if kind == shareGroup {
			req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
		}
	}
	if err != nil || len(req.Groups) == 0 {
		return err
	}
	resp, err := req.RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	for _, g := range resp.Groups {
		err = cmp.Or(err, kerr.ErrorForCode(g.ErrorCode))
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				if p.StartOffset >= 0 {
					s.add("share-offset", g.GroupID, fmt.Sprint(t.Topic, "/", p.Partition), p.StartOffset)
				}
			}
		}
	}
	return err
}

func (s *survey) readACLs(ctx context.Context) error {
	req := kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			s.add("acl", a.Principal, fmt.Sprintf("%s %s from %s on %s %s %q", a.PermissionType, a.Operation, a.Host, r.ResourcePatternType, r.ResourceType, r.ResourceName), "exists")
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (s *survey) readUsers(ctx context.Context) error {
	users, err := s.admin.DescribeUserSCRAMs(ctx)
	for name, u := range users {
		for _, c := range u.CredInfos {
			s.add("user", name, c.Mechanism.String(), "exists")
		}
	}
	return cmp.Or(err, users.Error())
}

// readQuotas takes the name of an entity's first part as the subject.
func (s *survey) readQuotas(ctx context.Context) error {
	quotas, err := s.admin.DescribeClientQuotas(ctx, false, nil)
	for _, q := range quotas {
		slices.SortFunc(q.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return cmp.Compare(b.Type, a.Type) })
		for _, v := range q.Values {
			s.add("quota", *cmp.Or(q.Entity[0].Name, new("<default>")), fmt.Sprint(v.Key, " of ", q.Entity), v.Value)
		}
	}
	return err
}

func (s *survey) readTransactions(ctx context.Context) error {
	listed, err := s.admin.ListTransactions(ctx, nil, nil)
	for id := range listed {
		s.add("transactional-id", id, "", "exists")
	}
	return err
}

func (s *survey) readTokens(ctx context.Context) error {
	tokens, err := s.admin.DescribeDelegationTokens(ctx)
	for _, t := range tokens {
		s.add("delegation-token", t.Owner.Name, t.TokenID, "exists")
	}
	return err
}
