package clientutil

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// AllACLs returns a request that matches every ACL.
func AllACLs() *kmsg.DescribeACLsRequest {
	return &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
}

// ListACLs returns the ACLs that match a request.
func ListACLs(ctx context.Context, client kmsg.Requestor, req *kmsg.DescribeACLsRequest) ([]auth.ACL, error) {
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	return ACLsOf(resp), Code(resp.ErrorCode, resp.ErrorMessage)
}

// ACLsOf returns the ACLs in a response.
func ACLsOf(resp *kmsg.DescribeACLsResponse) (acls []auth.ACL) {
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			acls = append(acls, auth.ACL{
				Permission: auth.Permission(a.PermissionType), Principal: a.Principal, Host: a.Host, Operation: auth.Operation(a.Operation),
				Type: auth.ResourceType(r.ResourceType), Name: r.ResourceName, Pattern: auth.Pattern(r.ResourcePatternType),
			})
		}
	}
	return acls
}

// CreateACLs returns the result for each ACL. One that exists is no error.
func CreateACLs(ctx context.Context, client kmsg.Requestor, acls []auth.ACL) (results []error, err error) {
	var req kmsg.CreateACLsRequest
	for _, a := range acls {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(a.Type), ResourceName: a.Name, ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern),
			Principal: a.Principal, Host: a.Host, Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
		})
	}
	resp, err := req.RequestWith(ctx, client)
	for i := 0; err == nil && i < len(resp.Results); i++ {
		results = append(results, Code(resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage))
	}
	return results, err
}

// DeleteACLs returns the result for each ACL. They must be valid, so that a filter reads no field as "any".
func DeleteACLs(ctx context.Context, client kmsg.Requestor, acls []auth.ACL) (results []error, err error) {
	var req kmsg.DeleteACLsRequest
	for _, a := range acls {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(a.Type), ResourceName: &a.Name, ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern),
			Principal: &a.Principal, Host: &a.Host, Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
		})
	}
	resp, err := req.RequestWith(ctx, client)
	for i := 0; err == nil && i < len(resp.Results); i++ {
		results = append(results, Code(resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage))
	}
	return results, err
}
