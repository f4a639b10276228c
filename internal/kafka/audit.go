package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// changed records one change. A denial has been recorded as such.
func (x *exchange) changed(r auth.Resource, detail string, err error) {
	if !errors.Is(err, deniedCode(r.Type)) && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		x.conn.srv.opts.Gate.Changed(x.caller, x.api.name, r.String(), detail, err)
	}
}

// audit records what a request has changed, from its response.
func (x *exchange) audit(response kmsg.Response) {
	note := func(r auth.Resource, code int16, format string, args ...any) {
		x.changed(r, fmt.Sprintf(format, args...), kerr.ErrorForCode(code))
	}
	if !x.auditTopics(response, note) && !x.auditConfigs(response, note) && !x.auditOperations(response, note) && !x.auditAccess(response, note) &&
		!x.auditGroups(response, note) {
		panic("BUG: no audit record is defined for " + x.api.name)
	}
}

type auditNote = func(r auth.Resource, code int16, format string, args ...any)

func (x *exchange) auditTopics(response kmsg.Response, note auditNote) bool {
	switch resp := response.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, t := range resp.Topics {
			if !x.change.(*kmsg.CreateTopicsRequest).ValidateOnly {
				note(auth.Topic(t.Topic), t.ErrorCode, "")
			}
		}
	case *kmsg.DeleteTopicsResponse:
		for _, t := range resp.Topics {
			if _, preview := clientutil.PreviewedTopic(x.change.(*kmsg.DeleteTopicsRequest)); !preview {
				note(auth.Topic(*cmp.Or(t.Topic, new(""))), t.ErrorCode, "")
			}
		}
	case *kmsg.CreatePartitionsResponse:
		for _, t := range resp.Topics {
			if !x.change.(*kmsg.CreatePartitionsRequest).ValidateOnly {
				note(auth.Topic(t.Topic), t.ErrorCode, "")
			}
		}
	case *kmsg.DeleteRecordsResponse:
		for i, t := range resp.Topics {
			for j, p := range t.Partitions {
				if !clientutil.PreviewsTrim(&x.change.(*kmsg.DeleteRecordsRequest).Topics[i].Partitions[j]) {
					note(auth.Topic(t.Topic), p.ErrorCode, "partition %d now starts at %d", p.Partition, p.LowWatermark)
				}
			}
		}
	default:
		return false
	}
	return true
}

// auditConfigs relies on responses that list the resources in the order of their requests.
func (x *exchange) auditConfigs(response kmsg.Response, note auditNote) bool {
	switch req := x.change.(type) {
	case *kmsg.AlterConfigsRequest:
		for i, r := range response.(*kmsg.AlterConfigsResponse).Resources {
			var set []string
			for _, c := range req.Resources[i].Configs {
				set = append(set, setting(c.Name, c.Value, r.ErrorCode))
			}
			if !req.ValidateOnly {
				note(configured(r.ResourceType, r.ResourceName), r.ErrorCode, "%s", strings.Join(set, " "))
			}
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for i, r := range response.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			var set []string
			for _, c := range req.Resources[i].Configs {
				set = append(set, strings.ToLower(c.Op.String())+" "+setting(c.Name, c.Value, r.ErrorCode))
			}
			if !req.ValidateOnly {
				note(configured(r.ResourceType, r.ResourceName), r.ErrorCode, "%s", strings.Join(set, ", "))
			}
		}
	default:
		return false
	}
	return true
}

// setting leaves out a value that was refused: it may be one of Kafka's passwords.
func setting(name string, value *string, code int16) string {
	if value == nil || code != 0 {
		return name
	}
	return name + "=" + *value
}

func (x *exchange) auditOperations(response kmsg.Response, note auditNote) bool {
	switch resp := response.(type) {
	case *kmsg.DeleteGroupsResponse:
		for _, g := range resp.Groups {
			note(auth.Group(g.Group), g.ErrorCode, "")
		}
	case *kmsg.OffsetDeleteResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				note(auth.Group(x.change.(*kmsg.OffsetDeleteRequest).Group), p.ErrorCode, "%s/%d", t.Topic, p.Partition)
			}
		}
	case *kmsg.AlterShareGroupOffsetsResponse:
		req := x.change.(*kmsg.AlterShareGroupOffsetsRequest)
		if clientutil.IsRedrive(req) {
			auditRedrive(req, resp.ErrorCode, note)
		} else if len(resp.Topics) == 0 {
			note(auth.Group(req.GroupID), resp.ErrorCode, "")
		}
		for i, t := range resp.Topics {
			for j, p := range t.Partitions {
				note(auth.Group(req.GroupID), p.ErrorCode, "%s/%d=%d", t.Topic, p.Partition, req.Topics[i].Partitions[j].StartOffset)
			}
		}
	case *kmsg.DeleteShareGroupOffsetsResponse:
		group := auth.Group(x.change.(*kmsg.DeleteShareGroupOffsetsRequest).GroupID)
		if len(resp.Topics) == 0 {
			note(group, resp.ErrorCode, "")
		}
		for _, t := range resp.Topics {
			note(group, t.ErrorCode, "%s", t.Topic)
		}
	case *kmsg.WriteTxnMarkersResponse:
		for _, m := range resp.Markers {
			for _, t := range m.Topics {
				for _, p := range t.Partitions {
					note(auth.Topic(t.Topic), p.ErrorCode, "abort producer %d in partition %d", m.ProducerID, p.Partition)
				}
			}
		}
	case *kmsg.ElectLeadersResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				note(auth.Topic(t.Topic), p.ErrorCode, "partition %d", p.Partition)
			}
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		req := x.change.(*kmsg.AlterPartitionAssignmentsRequest)
		for i, t := range resp.Topics {
			for j, p := range t.Partitions {
				note(auth.Topic(t.Topic), p.ErrorCode, "partition %d to nodes %v", p.Partition, req.Topics[i].Partitions[j].Replicas)
			}
		}
	default:
		return false
	}
	return true
}

func (x *exchange) auditAccess(response kmsg.Response, note auditNote) bool {
	switch resp := response.(type) {
	case *kmsg.CreateACLsResponse:
		for i, r := range resp.Results {
			note(auth.Cluster(), r.ErrorCode, "%s", createdACL(&x.change.(*kmsg.CreateACLsRequest).Creations[i]))
		}
	case *kmsg.DeleteACLsResponse:
		for _, r := range resp.Results {
			for i := range r.MatchingACLs {
				note(auth.Cluster(), 0, "%s", deletedACL(&r.MatchingACLs[i]))
			}
		}
	case *kmsg.AlterClientQuotasResponse:
		req := x.change.(*kmsg.AlterClientQuotasRequest)
		for i, r := range resp.Entries {
			entity, _ := quotaEntity(req.Entries[i].Entity)
			var set []string
			for _, op := range req.Entries[i].Ops {
				if op.Remove {
					set = append(set, "remove "+op.Key)
				} else {
					set = append(set, fmt.Sprintf("%s=%.10g", op.Key, op.Value))
				}
			}
			if !req.ValidateOnly {
				note(auth.Cluster(), r.ErrorCode, "%s: %s", entity.Path(), strings.Join(set, ", "))
			}
		}
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		changes, _ := credentialChanges(x.change.(*kmsg.AlterUserSCRAMCredentialsRequest))
		for _, r := range resp.Results {
			note(auth.Resource{Type: auth.UserType, Name: r.User}, r.ErrorCode, "%s", changes[r.User])
		}
	default:
		return false
	}
	return true
}
