package clusterfile

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/security/auth"
)

func (c *Cluster) readACLs(ctx context.Context, s *state) error {
	acls, err := clientutil.ListACLs(ctx, c.Node, clientutil.AllACLs())
	if s.unsecured = errors.Is(err, kerr.SecurityDisabled); s.unsecured {
		return nil
	}
	for _, a := range acls {
		s.acls[a] = 0
	}
	if err != nil {
		return err
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	tagged.WantStanding.Mark(req)
	resp, err := req.RequestWith(ctx, c.Node)
	if err == nil {
		s.caller, _ = tagged.Standing.Get(resp)
		s.mayAlter = resp.ClusterAuthorizedOperations&(1<<auth.Alter) != 0
	}
	return err
}

// mechanisms are those that each user gets, with their numbers in the Kafka protocol.
var mechanisms = []struct {
	name string
	id   int8
}{{auth.ScramSHA512, 2}, {auth.ScramSHA256, 1}}

const loginsAtOnce = 8

// readUsers compares passwords by logging in, because no API returns a credential.
func (c *Cluster) readUsers(ctx context.Context, s *state, want *Document) error {
	resp, err := new(kmsg.DescribeUserSCRAMCredentialsRequest).RequestWith(ctx, c.Node)
	if err != nil {
		return err
	}
	var compared []credential
	for _, u := range resp.Results {
		s.users[u.User] = user{}
		if password := want.users[u.User].password; password != "" && !s.unsecured {
			compared = append(compared, credential{u.User, password})
		}
	}
	return errors.Join(clientutil.Code(resp.ErrorCode, resp.ErrorMessage), c.comparePasswords(ctx, s, compared, loginsAtOnce))
}

// comparePasswords continues with one login at a time after a failure, because a node closes a burst of
// connections that exceeds the quota of their address.
func (c *Cluster) comparePasswords(ctx context.Context, s *state, users []credential, atOnce int) error {
	var (
		mu   sync.Mutex
		left []credential
	)
	logins, untilFailure := errgroup.WithContext(ctx)
	logins.SetLimit(atOnce)
	for _, u := range users {
		logins.Go(func() error {
			outdated, err := c.refuses(untilFailure, u.user, u.password)
			mu.Lock()
			defer mu.Unlock()
			if s.outdated[u.user] = outdated; err != nil {
				left = append(left, u)
			}
			return err
		})
	}
	if err := logins.Wait(); err == nil || atOnce == 1 && len(left) == len(users) {
		return err
	}
	return c.comparePasswords(ctx, s, left, 1)
}

// refuses tries each mechanism, because an interrupted change may have reached only one.
func (c *Cluster) refuses(ctx context.Context, name, password string) (bool, error) {
	for _, m := range mechanisms {
		if err := c.LogIn(ctx, name, password, m.name); errors.Is(err, kerr.SaslAuthenticationFailed) {
			return true, nil
		} else if err != nil {
			return false, fmt.Errorf("try the password of %q: %w", name, err)
		}
	}
	return false, nil
}

func (c *Cluster) readQuotas(ctx context.Context, s *state) error {
	all, err := census.ReadQuotas(ctx, c.Node)
	for entity, limits := range all.Limits {
		s.quotas[entity] = quota{limits: limits}
	}
	for _, entity := range all.Foreign {
		s.leaveOut("the quota of %s: raftsman has no quotas of this type", entity)
	}
	return err
}
