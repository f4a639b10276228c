package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Operation, ResourceType, Pattern and Permission have the numbers of the Kafka protocol.
type (
	// Operation is what is done to a resource.
	Operation int8
	// ResourceType is a kind of resource.
	ResourceType int8
	// Pattern says how an ACL's name is compared with that of a resource.
	Pattern int8
	// Permission says whether an ACL allows or denies.
	Permission int8
)

// Operations. AnyOperation is only for filters.
const (
	AnyOperation Operation = iota + 1
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// Resource types. AnyType is only for filters. ACLs of the last two are stored for Kafka's
// tools, and guard nothing.
const (
	AnyType ResourceType = iota + 1
	TopicType
	GroupType
	ClusterType
	TransactionalIDType
	DelegationTokenType
	UserType
)

// Patterns. AnyPattern and Match are only for filters.
const (
	AnyPattern Pattern = iota + 1
	Match
	Literal
	Prefixed
)

// Permissions. AnyPermission is only for filters.
const (
	AnyPermission Permission = iota + 1
	Deny
	Allow
)

var (
	operationNames = map[Operation]string{
		All: "all", Read: "read", Write: "write", Create: "create", Delete: "delete", Alter: "alter", Describe: "describe",
		ClusterAction: "cluster-action", DescribeConfigs: "describe-configs", AlterConfigs: "alter-configs",
		IdempotentWrite: "idempotent-write", CreateTokens: "create-tokens", DescribeTokens: "describe-tokens", TwoPhaseCommit: "two-phase-commit",
	}
	typeNames = map[ResourceType]string{
		TopicType: "topic", GroupType: "group", ClusterType: "cluster", TransactionalIDType: "transactional-id",
		DelegationTokenType: "delegation-token", UserType: "user",
	}
	patternNames    = map[Pattern]string{Literal: "literal", Prefixed: "prefixed"}
	permissionNames = map[Permission]string{Deny: "deny", Allow: "allow"}
)

func (o Operation) String() string    { return nameOf(operationNames, o) }
func (t ResourceType) String() string { return nameOf(typeNames, t) }
func (p Pattern) String() string      { return nameOf(patternNames, p) }
func (p Permission) String() string   { return nameOf(permissionNames, p) }

// MarshalText implements encoding.TextMarshaler.
func (o Operation) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// MarshalText implements encoding.TextMarshaler.
func (t ResourceType) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// MarshalText implements encoding.TextMarshaler.
func (p Pattern) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// MarshalText implements encoding.TextMarshaler.
func (p Permission) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText also takes Kafka's spellings, such as DescribeConfigs and DESCRIBE_CONFIGS.
func (o *Operation) UnmarshalText(text []byte) error {
	return parseName(operationNames, "operation", text, o)
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *ResourceType) UnmarshalText(text []byte) error {
	return parseName(typeNames, "resource type", text, t)
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Pattern) UnmarshalText(text []byte) error {
	return parseName(patternNames, "pattern", text, p)
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Permission) UnmarshalText(text []byte) error {
	return parseName(permissionNames, "permission", text, p)
}

func nameOf[T ~int8](names map[T]string, v T) string {
	if name, ok := names[v]; ok {
		return name
	}
	return fmt.Sprint(int8(v))
}

var separators = strings.NewReplacer("-", "", "_", "")

func parseName[T ~int8](names map[T]string, what string, text []byte, into *T) error {
	var known []string
	for _, v := range slices.Sorted(maps.Keys(names)) {
		if strings.EqualFold(separators.Replace(names[v]), separators.Replace(string(text))) {
			*into = v
			return nil
		}
		known = append(known, names[v])
	}
	return fmt.Errorf("unknown %s %.40q: use %s", what, text, strings.Join(known, ", "))
}

// Resource is something that an operation is done to.
type Resource struct {
	Type ResourceType
	Name string
}

// ClusterName is the name of the only resource of ClusterType.
const ClusterName = "kafka-cluster"

// Cluster returns the cluster as a resource.
func Cluster() Resource { return Resource{ClusterType, ClusterName} }

// Topic returns a topic as a resource.
func Topic(name string) Resource { return Resource{TopicType, name} }

// Group returns a consumer group as a resource.
func Group(name string) Resource { return Resource{GroupType, name} }

// TransactionalID returns a transactional id as a resource.
func TransactionalID(name string) Resource { return Resource{TransactionalIDType, name} }

func (r Resource) String() string {
	if r.Type == ClusterType {
		return "cluster"
	}
	return r.Type.String() + ":" + r.Name
}

// Operations returns those that apply to a type of resource.
func (t ResourceType) Operations() []Operation {
	switch t {
	case TopicType:
		return []Operation{Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs}
	case GroupType:
		return []Operation{Read, Delete, Describe, DescribeConfigs, AlterConfigs}
	case ClusterType:
		return []Operation{Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite}
	case TransactionalIDType:
		return []Operation{Write, Describe}
	}
	return nil
}

// AppliesTo reports whether an ACL for the operation can have an effect on a type of resource.
func (o Operation) AppliesTo(t ResourceType) bool {
	return o == All || o == Delete && t == ClusterType || slices.Contains(t.Operations(), o)
}
