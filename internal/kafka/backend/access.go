package backend

import (
	"context"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// AccessStore has the cluster's users, ACLs and quotas. What was changed is in force on this node
// when a method returns. Errors are as those of a Node.
type AccessStore interface {
	// Policy does not block. It is nil while the node has no metadata.
	Policy() *auth.Policy
	// CreateACLs stores distinct, valid ACLs, and answers each.
	CreateACLs(ctx context.Context, acls []auth.ACL) []error
	// DeleteACLs returns those that it has deleted, also with an error.
	DeleteACLs(ctx context.Context, match func(auth.ACL) bool) ([]auth.ACL, error)
	// EditUser lets change alter a user's credentials, perhaps more than once.
	EditUser(ctx context.Context, name string, change func(map[string]auth.Verifier) error) error
	// EditQuota lets change alter an entity's quotas, perhaps more than once.
	EditQuota(ctx context.Context, e auth.Entity, change func(auth.Limits)) error
}
