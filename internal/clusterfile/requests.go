package clusterfile

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/security/auth"
)

const requestTimeoutMillis = 30_000

// requests sends batches of changes. Each method returns a result for each part, in their order.
type requests struct {
	node         kmsg.Requestor
	validateOnly bool // not for users and ACLs
	acceptLoss   bool
	// verdicts collects the node's, if it is not nil. The caller then decides about them.
	verdicts map[clientutil.ConfigResource]losses.Verdict
}

func (r requests) alterConfigs(ctx context.Context, parts []alteration) (results []error, _ error) {
	for i := range parts {
		tagged.WantVerdict.Set(&parts[i], r.acceptLoss)
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: parts, ValidateOnly: r.validateOnly}).RequestWith(ctx, r.node)
	if err != nil {
		return nil, err
	}
	for _, result := range resp.Resources {
		err := clientutil.Code(result.ErrorCode, result.ErrorMessage)
		if verdict, found := losses.VerdictOf(&result); found && r.verdicts != nil {
			of := clientutil.ConfigResource{Type: result.ResourceType, Name: result.ResourceName}
			verdict.Losses = append(r.verdicts[of].Losses, verdict.Losses...) // a topic's factor has a request of its own
			r.verdicts[of] = verdict
			if verdict.Deletes() && errors.Is(err, kerr.PolicyViolation) {
				err = nil
			}
		}
		results = append(results, err)
	}
	return results, nil
}

func (r requests) createTopics(ctx context.Context, parts []kmsg.CreateTopicsRequestTopic) (results []error, err error) {
	resp, err := (&kmsg.CreateTopicsRequest{Topics: parts, TimeoutMillis: requestTimeoutMillis, ValidateOnly: r.validateOnly}).RequestWith(ctx, r.node)
	for i := 0; err == nil && i < len(resp.Topics); i++ {
		results = append(results, clientutil.Code(resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage))
	}
	return results, err
}

func (r requests) createPartitions(ctx context.Context, parts []kmsg.CreatePartitionsRequestTopic) (results []error, err error) {
	resp, err := (&kmsg.CreatePartitionsRequest{Topics: parts, TimeoutMillis: requestTimeoutMillis, ValidateOnly: r.validateOnly}).RequestWith(ctx, r.node)
	for i := 0; err == nil && i < len(resp.Topics); i++ {
		results = append(results, clientutil.Code(resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage))
	}
	return results, err
}

func (r requests) alterQuotas(ctx context.Context, parts []kmsg.AlterClientQuotasRequestEntry) (results []error, err error) {
	resp, err := (&kmsg.AlterClientQuotasRequest{Entries: parts, ValidateOnly: r.validateOnly}).RequestWith(ctx, r.node)
	for i := 0; err == nil && i < len(resp.Entries); i++ {
		results = append(results, clientutil.Code(resp.Entries[i].ErrorCode, resp.Entries[i].ErrorMessage))
	}
	return results, err
}

func (r requests) createACLs(ctx context.Context, acls []auth.ACL) ([]error, error) {
	return clientutil.CreateACLs(ctx, r.node, acls)
}

func (r requests) deleteACLs(ctx context.Context, acls []auth.ACL) ([]error, error) {
	return clientutil.DeleteACLs(ctx, r.node, acls)
}

func (r requests) setPasswords(ctx context.Context, users []credential) ([]error, error) {
	return r.alterUsers(ctx, users, func(req *kmsg.AlterUserSCRAMCredentialsRequest, c credential, mechanism int8, hash auth.Hash) error {
		salt := make([]byte, auth.SaltBytes)
		rand.Read(salt)
		salted, err := hash.Salted(cmp.Or(c.password, rand.Text()), salt, auth.MinIterations)
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: c.user, Mechanism: mechanism, Iterations: auth.MinIterations, Salt: salt, SaltedPassword: salted,
		})
		return err
	})
}

func (r requests) deleteUsers(ctx context.Context, users []credential) ([]error, error) {
	return r.alterUsers(ctx, users, func(req *kmsg.AlterUserSCRAMCredentialsRequest, c credential, mechanism int8, _ auth.Hash) error {
		req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: c.user, Mechanism: mechanism})
		return nil
	})
}

// alterUsers sends a request for each mechanism, because one may change only one credential of a user.
func (r requests) alterUsers(ctx context.Context, users []credential, add func(*kmsg.AlterUserSCRAMCredentialsRequest, credential, int8, auth.Hash) error) (results []error, err error) {
	failed := map[string]error{}
	for _, m := range mechanisms {
		var req kmsg.AlterUserSCRAMCredentialsRequest
		for _, c := range users {
			if err := add(&req, c, m.id, auth.HashOf(m.name)); err != nil {
				return nil, err
			}
		}
		resp, err := req.RequestWith(ctx, r.node)
		if err != nil {
			return nil, err
		}
		for _, result := range resp.Results {
			if result.ErrorCode != 0 && result.ErrorCode != kerr.ResourceNotFound.Code {
				failed[result.User] = clientutil.Code(result.ErrorCode, result.ErrorMessage)
			}
		}
	}
	for _, c := range users {
		results = append(results, failed[c.user])
	}
	return results, nil
}
