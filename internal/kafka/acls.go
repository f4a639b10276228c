package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// What the ACL APIs (keys 29 to 31) share. Version 0 knows only literal patterns, version 2 is
// flexible, and version 3 adds the resource type User. Any node takes them.

// aclShape is that of an ACL, and of a filter.
const aclShape = "1 s 1@1+ s s 1 1"

// maxACLChanges bounds the ACLs that one request creates, and its filters. Kafka takes as many records.
const maxACLChanges = 10_000

var (
	errSecurityDisabled = backend.Errorf(kerr.SecurityDisabled, "security is off on this node, so it has no authorizer: start it with --secure")
	errTooManyACLs      = backend.Errorf(kerr.PolicyViolation, "a request may have at most %d ACLs or filters", maxACLChanges)
	errNoPolicy         = backend.Errorf(kerr.RequestTimedOut, "this node has no metadata yet")
)

// policy authorizes a request on the cluster, and returns what it is about.
func (s *controlServer) policy(x *exchange) (*auth.Policy, error) {
	if err := x.cluster(); err != nil {
		return nil, err
	}
	if s.opts.Access == nil || s.opts.Access.Policy() == nil {
		return nil, errNoPolicy
	}
	return s.opts.Access.Policy(), nil
}

// mayChangeACLs is the error of a whole request with n changes, or nil.
func (s *controlServer) mayChangeACLs(x *exchange, n int) error {
	switch err := x.security(); {
	case s.opts.Gate == nil:
		return errSecurityDisabled
	case err == nil && n > maxACLChanges:
		return errTooManyACLs
	default:
		return err
	}
}

func invalid(err error) error {
	if err == nil {
		return nil
	}
	return backend.Errorf(kerr.InvalidRequest, "%v", err)
}

func aclFilter(f *kmsg.DeleteACLsRequestFilter) auth.Filter {
	return auth.Filter{
		Permission: auth.Permission(f.PermissionType), Principal: f.Principal, Host: f.Host, Operation: auth.Operation(f.Operation),
		Type: auth.ResourceType(f.ResourceType), Name: f.ResourceName, Pattern: auth.Pattern(f.ResourcePatternType),
	}
}

func createdACL(c *kmsg.CreateACLsRequestCreation) auth.ACL {
	return auth.ACL{
		Permission: auth.Permission(c.PermissionType), Principal: c.Principal, Host: c.Host, Operation: auth.Operation(c.Operation),
		Type: auth.ResourceType(c.ResourceType), Name: c.ResourceName, Pattern: auth.Pattern(c.ResourcePatternType),
	}
}

func deletedACL(m *kmsg.DeleteACLsResponseResultMatchingACL) auth.ACL {
	return createdACL(&kmsg.CreateACLsRequestCreation{
		PermissionType: m.PermissionType, Principal: m.Principal, Host: m.Host, Operation: m.Operation,
		ResourceType: m.ResourceType, ResourceName: m.ResourceName, ResourcePatternType: m.ResourcePatternType,
	})
}
