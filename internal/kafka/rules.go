package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// rule is what an API requires of its caller: the operation on each type of resource that a
// request names. A handler asks for the resource, and the rule supplies the operation. A type
// without one is denied. The rules follow Kafka's code.
type rule struct {
	topic, group, transaction, cluster auth.Operation

	beforeLogin bool // it is part of logging in
	anyCaller   bool // it needs a login and no ACL
}

func (r *rule) operation(t auth.ResourceType) auth.Operation {
	switch t {
	case auth.TopicType:
		return r.topic
	case auth.GroupType:
		return r.group
	case auth.TransactionalIDType:
		return r.transaction
	}
	return r.cluster
}

func deniedCode(t auth.ResourceType) *kerr.Error {
	switch t {
	case auth.TopicType:
		return kerr.TopicAuthorizationFailed
	case auth.GroupType:
		return kerr.GroupAuthorizationFailed
	case auth.TransactionalIDType:
		return kerr.TransactionalIDAuthorizationFailed
	}
	return kerr.ClusterAuthorizationFailed
}

// authorize decides about a resource that the request names, whether it exists or not.
func (x *exchange) authorize(r auth.Resource) error {
	op := x.api.rule.operation(r.Type)
	if op == 0 {
		return deniedCode(r.Type)
	}
	return x.conn.srv.opts.Gate.Authorize(x.caller, x.api.name, op, r)
}

func (x *exchange) topic(name string) error     { return x.authorize(auth.Topic(name)) }
func (x *exchange) group(name string) error     { return x.authorize(auth.Group(name)) }
func (x *exchange) transaction(id string) error { return x.authorize(auth.TransactionalID(id)) }
func (x *exchange) cluster() error              { return x.authorize(auth.Cluster()) }

// security is cluster for a change of users or ACLs, which report-only mode does not let pass.
func (x *exchange) security() error {
	return x.conn.srv.opts.Gate.Enforce(x.caller, x.api.name, x.api.rule.cluster, auth.Cluster())
}

// topicOrCluster authorizes an operation that the cluster's ACLs can allow for all topics.
func (x *exchange) topicOrCluster(op auth.Operation, name string) error {
	gate := x.conn.srv.opts.Gate
	if gate.Granted(x.caller, op, auth.Cluster()) {
		return nil
	}
	return gate.Authorize(x.caller, x.api.name, op, auth.Topic(name))
}

// sees is for listings, which leave out what is not allowed without recording a denial.
func (x *exchange) sees(op auth.Operation, r auth.Resource) bool {
	return x.conn.srv.opts.Gate.Permits(x.caller, op, r)
}

func (x *exchange) seesTopic(name string) bool { return x.sees(auth.Describe, auth.Topic(name)) }

// operations has a bit for each operation that the caller may do on a resource (KIP-430).
func (x *exchange) operations(r auth.Resource) (bits int32) {
	for _, op := range r.Type.Operations() {
		if x.sees(op, r) {
			bits |= 1 << op
		}
	}
	return bits
}

func (x *exchange) clusterOperations() int32 {
	if !x.sees(auth.Describe, auth.Cluster()) {
		return 0
	}
	return x.operations(auth.Cluster())
}
