package kafka

import (
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// All authorized operations (KIP-430): bit n stands for the operation with Kafka's code n.
const (
	clusterOperations = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
	topicOperations   = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
)

func init() { maps.Copy(versionCases, accessCases) }

func readCreation(principal string) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: principal, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
}

func anyACL() kmsg.DeleteACLsRequestFilter {
	return kmsg.DeleteACLsRequestFilter{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
}

func describeAllACLs() *kmsg.DescribeACLsRequest {
	f := anyACL()
	return &kmsg.DescribeACLsRequest{ResourceType: f.ResourceType, ResourcePatternType: f.ResourcePatternType, Operation: f.Operation, PermissionType: f.PermissionType}
}

func storedACLs(r *rig) []auth.ACL { return r.srv.opts.Access.Policy().ACLs(aclFilter(new(anyACL()))) }

type (
	entityPart = kmsg.AlterClientQuotasRequestEntryEntity
	quotaOp    = kmsg.AlterClientQuotasRequestEntryOp
)

// accessCases are asked of a server with secure(true).
var accessCases = map[int16]versionCase{
	17: {
		func(r *rig, v int16) kmsg.Request { return &kmsg.SASLHandshakeRequest{Mechanism: "SCRAM-SHA-256"} },
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			h := resp.(*kmsg.SASLHandshakeResponse)
			if wantCode(t, "handshake", h.ErrorCode, nil); !slices.Contains(h.SupportedMechanisms, "SCRAM-SHA-256") {
				t.Errorf("mechanisms %v", h.SupportedMechanisms)
			}
		},
	},
	29: {
		func(r *rig, v int16) kmsg.Request { return describeAllACLs() },
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			d := resp.(*kmsg.DescribeACLsResponse)
			wantCode(t, "describe", d.ErrorCode, nil)
			if len(d.Resources) != 1 || d.Resources[0].ResourceName != "t" || len(d.Resources[0].ACLs) != 1 ||
				d.Resources[0].ACLs[0].Principal != "User:alice" || d.Resources[0].ACLs[0].Operation != kmsg.ACLOperationRead {
				t.Errorf("%+v", d.Resources)
			}
		},
	},
	30: {
		func(r *rig, v int16) kmsg.Request {
			return &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{readCreation("User:bob"), readCreation("bob"), readCreation("User:alice")}}
		},
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			for i, want := range []*kerr.Error{nil, kerr.InvalidRequest, nil} {
				wantCode(t, "create", resp.(*kmsg.CreateACLsResponse).Results[i].ErrorCode, want)
			}
			bobReads := aliceReads
			bobReads.Principal = "User:bob"
			if got := storedACLs(r); !slices.Equal(got, []auth.ACL{aliceReads, bobReads}) {
				t.Errorf("%v", got)
			}
		},
	},
	31: {
		func(r *rig, v int16) kmsg.Request {
			other, unknown := anyACL(), anyACL()
			other.Principal, unknown.Operation = new("User:bob"), kmsg.ACLOperationUnknown
			return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{anyACL(), other, unknown}}
		},
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			rs := resp.(*kmsg.DeleteACLsResponse).Results
			for i, want := range []*kerr.Error{nil, nil, kerr.InvalidRequest} {
				wantCode(t, "delete", rs[i].ErrorCode, want)
			}
			if len(rs[0].MatchingACLs) != 1 || len(rs[1].MatchingACLs)+len(rs[2].MatchingACLs)+len(storedACLs(r)) != 0 {
				t.Errorf("%+v, and %v are left", rs, storedACLs(r))
			}
		},
	},
	36: {
		func(r *rig, v int16) kmsg.Request {
			return &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("n,,n=alice,r=x")}
		},
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			wantCode(t, "without a handshake", resp.(*kmsg.SASLAuthenticateResponse).ErrorCode, kerr.IllegalSaslState)
		},
	},
	48: {
		func(r *rig, v int16) kmsg.Request { return &kmsg.DescribeClientQuotasRequest{} },
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			d := resp.(*kmsg.DescribeClientQuotasResponse)
			wantCode(t, "describe", d.ErrorCode, nil)
			if len(d.Entries) != 1 || *d.Entries[0].Entity[0].Name != "alice" || d.Entries[0].Values[0].Key != "producer_byte_rate" || d.Entries[0].Values[0].Value != 1024 {
				t.Errorf("%+v", d.Entries)
			}
		},
	},
	49: {
		func(r *rig, v int16) kmsg.Request {
			return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
				Entity: []entityPart{{Type: "user", Name: new("alice")}},
				Ops:    []quotaOp{{Key: "producer_byte_rate", Remove: true}, {Key: "consumer_byte_rate", Value: 2048}},
			}}}
		},
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			e := resp.(*kmsg.AlterClientQuotasResponse).Entries[0]
			wantCode(t, "alter", e.ErrorCode, nil)
			got := r.srv.opts.Access.Policy().Quotas[auth.Entity{User: auth.Named("alice")}]
			if *e.Entity[0].Name != "alice" || !maps.Equal(got, auth.Limits{"consumer_byte_rate": 2048}) {
				t.Errorf("%+v, and alice has %v", e, got)
			}
		},
	},
	50: {
		func(r *rig, v int16) kmsg.Request {
			return &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "alice"}, {Name: "none"}, {Name: "twice"}, {Name: "twice"}}}
		},
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			rs := resp.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results
			if len(rs) != 3 || len(rs[0].CredentialInfos) != 2 || rs[0].CredentialInfos[1].Mechanism != 2 || rs[0].CredentialInfos[1].Iterations != 4096 {
				t.Fatalf("%+v", rs)
			}
			for i, want := range []*kerr.Error{nil, kerr.ResourceNotFound, kerr.DuplicateResource} {
				wantCode(t, rs[i].User, rs[i].ErrorCode, want)
			}
		},
	},
	51: {
		func(r *rig, v int16) kmsg.Request {
			req := &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{
				{Name: "alice", Mechanism: 1}, {Name: "none", Mechanism: 1}, {Name: "twice", Mechanism: 1},
			}}
			set := func(name string, mechanism int8, iterations int32, salt, salted string) {
				req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
					Name: name, Mechanism: mechanism, Iterations: iterations, Salt: []byte(salt), SaltedPassword: []byte(salted),
				})
			}
			set("bob", 2, 8192, "salt", "salted")
			set("twice", 2, 4096, "salt", "salted")
			set("mechanism", 3, 4096, "salt", "salted")
			set("few", 1, 4095, "salt", "salted")
			set("many", 1, 16385, "salt", "salted")
			set("unsalted", 1, 4096, "", "salted")
			set("empty", 1, 4096, "salt", "")
			set("", 1, 4096, "salt", "salted")
			set("ANONYMOUS", 1, 4096, "salt", "salted")
			return req
		},
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			want := map[string]*kerr.Error{
				"alice": nil, "bob": nil, "none": kerr.ResourceNotFound, "twice": kerr.DuplicateResource, "mechanism": kerr.UnsupportedSaslMechanism,
			}
			for _, name := range []string{"few", "many", "unsalted", "empty", "", "ANONYMOUS"} {
				want[name] = kerr.UnacceptableCredential
			}
			rs := resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results
			for _, result := range rs {
				wantCode(t, result.User, result.ErrorCode, want[result.User])
			}
			users := r.srv.opts.Access.Policy().Users
			if len(rs) != len(want) || len(users) != 2 || len(users["alice"].SCRAM) != 1 || users["bob"].SCRAM["SCRAM-SHA-512"].Iterations != 8192 {
				t.Errorf("%d results, and the users are %v", len(rs), users)
			}
		},
	},
}
