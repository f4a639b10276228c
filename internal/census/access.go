package census

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/kafka/clientutil"
)

// Openness says what a cluster allows without an ACL. A copy of its ACLs does not give those rights.
type Openness struct {
	Everything bool // it enforces no ACLs
	Unnamed    bool // a resource without ACLs is open to all
	SuperUsers bool // Kafka has some, and does not say who they are
}

// Openness takes a setting whose value Kafka does not show for one that is on.
func (c Census) Openness() Openness {
	if c.noAuthorizer || c.standing != nil && c.standing.ReportOnly {
		return Openness{Everything: true}
	}
	o := Openness{Unnamed: c.standing != nil && c.standing.AllowUnnamed}
	for _, b := range c.Brokers {
		for _, s := range b.Settings {
			switch s.Name {
			case "allow.everyone.if.no.acl.found":
				o.Unnamed = o.Unnamed || s.Secret || strings.EqualFold(strings.TrimSpace(s.Value), "true")
			case "super.users":
				o.SuperUsers = o.SuperUsers || s.Secret || s.Value != ""
			}
		}
	}
	return o
}

// Beyond returns the part of a source's openness that its copy lacks. A copy that opens unnamed resources is as
// open as a source without ACLs, except where somebody has given it ACLs.
func (o Openness) Beyond(target Openness) Openness {
	switch {
	case target.Everything:
		return Openness{}
	case target.Unnamed:
		return Openness{SuperUsers: o.SuperUsers}
	}
	return o
}

// Explain returns a sentence for each way in which a source is open, with what keeps its clients working on a
// secured copy.
func (o Openness) Explain() (all []string) {
	if o.Everything {
		all = append(all, "the source enforces no ACLs, so its clients have none: give them ACLs, or start the nodes with --acl-allow-unnamed")
	}
	if o.Unnamed {
		all = append(all, "the source sets allow.everyone.if.no.acl.found, so some clients may have no ACLs: give them ACLs, or start the nodes with --acl-allow-unnamed")
	}
	if o.SuperUsers {
		all = append(all, "the source has super.users, whose names it does not show: give ACLs to those that are applications, or add them to the nodes' --super-users")
	}
	return all
}

func (c *Census) readStanding(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	clientutil.AskForStanding(req)
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		c.standing = clientutil.StandingOf(resp)
	}
	return err
}

func (c *Census) readACLs(ctx context.Context, client *kgo.Client) error {
	acls, err := clientutil.ListACLs(ctx, client, clientutil.AllACLs())
	disabled := errors.Is(err, kerr.SecurityDisabled)
	if err != nil && !disabled {
		return err
	}
	slices.SortFunc(acls, auth.ACL.Compare)
	c.ACLs = slices.Compact(acls)
	c.noAuthorizer = disabled
	return nil
}

func (c *Census) readUsers(ctx context.Context, client *kgo.Client) error {
	// An empty list means all users. So does a null one, but Kafka never responds if it denies that.
	req := kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	c.Users = nil
	for _, r := range resp.Results {
		if r.ErrorCode != kerr.ResourceNotFound.Code {
			c.Users = append(c.Users, r.User)
		}
	}
	slices.Sort(c.Users)
	return nil
}
