package securitycmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// aclFlags describe ACLs to create, or select some. In a selection, what is left out matches any.
type aclFlags struct {
	allow, deny, principals     []string
	topics, groups, txnIDs      []string
	operationNames, hosts       []string
	cluster, prefixed, matching bool

	// Made by parse. An empty name stands for any.
	grants     []grant
	resources  []auth.Resource
	operations []auth.Operation
	pattern    auth.Pattern
	creates    bool
}

type grant struct {
	permission auth.Permission
	principal  string
}

func (f *aclFlags) bind(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringArrayVar(&f.allow, "allow", nil, "principal that is allowed, User:NAME, User:* for all, or Group:NAME; may be repeated")
	fs.StringArrayVar(&f.deny, "deny", nil, "principal that is denied; may be repeated")
	fs.StringSliceVar(&f.topics, "topic", nil, "topics, or * for all")
	fs.StringArrayVar(&f.groups, "group", nil, "consumer group, or * for all; may be repeated")
	fs.StringArrayVar(&f.txnIDs, "transactional-id", nil, "transactional id, or * for all; may be repeated")
	fs.BoolVar(&f.cluster, "cluster", false, "the cluster as the resource")
	fs.BoolVar(&f.prefixed, "prefixed", false, "the names are prefixes")
	fs.StringSliceVar(&f.operationNames, "operation", nil, "read, write, create, delete, alter, describe, describe-configs, alter-configs, idempotent-write or all")
	fs.StringSliceVar(&f.hosts, "host", nil, "IP addresses or CIDR ranges of the clients (default: any)")
	if cmd.Name() != "create" {
		fs.StringArrayVar(&f.principals, "principal", nil, "principal that is allowed or denied; may be repeated")
		fs.BoolVar(&f.matching, "matching", false, "also the ACLs whose prefix or wildcard covers the names")
	}
}

// parse checks the flags. To create ACLs they must be complete.
func (f *aclFlags) parse(create bool) error {
	for flag, list := range map[string][]string{"topic": f.topics, "host": f.hosts, "operation": f.operationNames} {
		if list != nil && len(list) == 0 { // perhaps from a variable that is not set
			return fmt.Errorf("--%s is empty: give a value, or leave the flag out to mean any", flag)
		}
	}
	for permission, principals := range map[auth.Permission][]string{auth.Allow: f.allow, auth.Deny: f.deny, auth.AnyPermission: f.principals} {
		for _, principal := range principals {
			if auth.CheckPrincipal(principal) != nil {
				return fmt.Errorf("principal %q: use User:NAME or Group:NAME", principal)
			}
			f.grants = append(f.grants, grant{permission, principal})
		}
	}
	for kind, names := range map[auth.ResourceType][]string{auth.TopicType: f.topics, auth.GroupType: f.groups, auth.TransactionalIDType: f.txnIDs} {
		for _, name := range names {
			if name == "" {
				return fmt.Errorf("--%s is empty: give a name, or * for all", kind)
			}
			f.resources = append(f.resources, auth.Resource{Type: kind, Name: name})
		}
	}
	if f.cluster {
		f.resources = append(f.resources, auth.Cluster())
	}
	f.operations = make([]auth.Operation, len(f.operationNames))
	for i, name := range f.operationNames {
		if err := f.operations[i].UnmarshalText([]byte(name)); err != nil {
			return fmt.Errorf("--operation: %w", err)
		}
	}
	switch f.pattern = auth.AnyPattern; {
	case f.prefixed && f.matching:
		return errors.New("give either --prefixed or --matching")
	case f.prefixed:
		f.pattern = auth.Prefixed
	case f.matching:
		f.pattern = auth.Match
	case create:
		f.pattern = auth.Literal
	}
	f.creates = create
	if create {
		return f.checkComplete()
	}
	return nil
}

// checkComplete checks the ACLs to create.
func (f *aclFlags) checkComplete() error {
	if len(f.grants) == 0 || len(f.resources) == 0 || len(f.operations) == 0 {
		return errors.New("an ACL needs --allow or --deny, a resource (--topic, --group, --transactional-id or --cluster), and --operation")
	}
	for _, op := range f.operations {
		if !slices.ContainsFunc(f.resources, func(r auth.Resource) bool { return op.AppliesTo(r.Type) }) {
			return fmt.Errorf("--operation %s does not apply to any of these resources", op)
		}
	}
	if len(f.hosts) == 0 {
		f.hosts = []string{auth.Wildcard}
	}
	if slices.Contains(f.hosts, "") {
		return errors.New("--host has an empty entry: remove the extra comma")
	}
	for _, a := range f.acls() {
		if err := userinput.CheckACL(a); err != nil {
			return err
		}
	}
	return nil
}

// acls returns those that complete flags describe.
func (f *aclFlags) acls() (all []auth.ACL) {
	for _, w := range f.filters() {
		all = append(all, aclOf(w.ResourceType, *w.ResourceName, w.ResourcePatternType, *w.Principal, *w.Host, w.Operation, w.PermissionType))
	}
	return all
}

func (f *aclFlags) selectsAll() bool {
	return len(f.grants)+len(f.resources)+len(f.operations)+len(f.hosts) == 0 && !f.prefixed
}

// filters has one for each combination of the flags, but for operations that don't apply to a resource.
func (f *aclFlags) filters() (all []kmsg.DeleteACLsRequestFilter) {
	for _, g := range orAny(f.grants, grant{permission: auth.AnyPermission}) {
		for _, r := range orAny(f.resources, auth.Resource{Type: auth.AnyType}) {
			for _, op := range orAny(f.operations, auth.AnyOperation) {
				for _, host := range orAny(f.hosts, "") {
					pattern := f.pattern
					if r.Type == auth.ClusterType && pattern == auth.Prefixed {
						pattern = auth.Literal
					}
					if f.creates && !op.AppliesTo(r.Type) {
						continue
					}
					all = append(all, kmsg.DeleteACLsRequestFilter{
						ResourceType: kmsg.ACLResourceType(r.Type), ResourceName: orNil(r.Name), ResourcePatternType: kmsg.ACLResourcePatternType(pattern),
						Principal: orNil(g.principal), Host: orNil(host), Operation: kmsg.ACLOperation(op), PermissionType: kmsg.ACLPermissionType(g.permission),
					})
				}
			}
		}
	}
	return all
}

func orAny[T any](given []T, anything T) []T {
	if len(given) == 0 {
		return []T{anything}
	}
	return given
}

func orNil(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}
