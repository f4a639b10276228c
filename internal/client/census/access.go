package census

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Openness says what a cluster allows without an ACL. A copy of its ACLs does not give those rights.
type Openness struct {
	Everything   bool // it enforces no ACLs
	Unnamed      bool // a resource without ACLs is open to all
	MaybeUnnamed bool // Kafka has a setting for that, and hides whether it is on
	SuperUsers   bool // Kafka has some, and does not say who they are
	Unknown      bool // what would show it could not be read
}

// Openness returns all that the cluster may allow. It is zero only for a cluster that is known to be closed.
func (c Census) Openness() Openness {
	if c.noAuthorizer || c.standing != nil && c.standing.ReportOnly {
		return Openness{Everything: true}
	}
	o := Openness{
		Unnamed: c.standing != nil && c.standing.AllowUnnamed,
		Unknown: slices.ContainsFunc(c.Unread, c.hidesOpenness),
	}
	for _, b := range c.Brokers {
		for _, s := range b.Settings {
			switch s.Name {
			case "allow.everyone.if.no.acl.found":
				o.Unnamed = o.Unnamed || strings.EqualFold(strings.TrimSpace(s.Value), "true")
				o.MaybeUnnamed = o.MaybeUnnamed || s.Secret
			case "super.users":
				o.SuperUsers = o.SuperUsers || s.Secret || s.Value != ""
			}
		}
	}
	o.MaybeUnnamed = o.MaybeUnnamed && !c.namesEverything()
	return o
}

// hidesOpenness reports whether Openness needs a part, and has no earlier values of it.
func (c Census) hidesOpenness(f Failure) bool {
	switch f.Part {
	case brokerSettingsPart:
		return len(c.Brokers) == 0 && !c.IsRaftsman()
	case aclsPart:
		return len(c.ACLs) == 0 && !f.Denied() // a denial shows that there is an authorizer
	}
	return false
}

// namesEverything reports whether each resource of applications has an ACL, as after the usual grants for a
// mirror. Then allow.everyone.if.no.acl.found has no effect, whatever its value is.
func (c Census) namesEverything() bool {
	named := map[auth.ResourceType]bool{}
	for _, a := range c.ACLs {
		if a.Pattern == auth.Literal && (a.Name == auth.Wildcard || a.Type == auth.ClusterType) {
			named[a.Type] = true
		}
	}
	return named[auth.TopicType] && named[auth.GroupType] && named[auth.TransactionalIDType] && named[auth.ClusterType]
}

// Principal returns whom a raftsman takes the client for. Kafka does not say that.
func (c Census) Principal() string {
	if c.standing == nil {
		return ""
	}
	return c.standing.Principal
}

// Beyond returns the part of a source's openness that its copy lacks. A copy that opens unnamed resources is as
// open as a source without ACLs, except where somebody has given it ACLs.
func (o Openness) Beyond(target Openness) Openness {
	switch {
	case target.Everything:
		return Openness{}
	case target.Unnamed:
		return Openness{SuperUsers: o.SuperUsers, Unknown: o.Unknown}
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
		all = append(all, "the source opens resources without ACLs to all, so some clients may have none: give them ACLs, or start the nodes with --acl-allow-unnamed")
	}
	if o.MaybeUnnamed {
		all = append(all, "Kafka hides the value of the source's allow.everyone.if.no.acl.found: if it is false, nothing is needed; if it is true, give ACLs to the clients that have none")
	}
	if o.SuperUsers {
		all = append(all, "Kafka hides the names of the source's super.users: give ACLs to those that are applications; nothing is needed for the others")
	}
	if o.Unknown {
		all = append(all, "it is unknown whether the source gives rights without an ACL, since its broker settings or ACLs cannot be read: if it does, give those clients ACLs")
	}
	return all
}

func (c *Census) readStanding(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	tagged.WantStanding.Mark(req)
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		c.standing, _ = tagged.Standing.Get(resp)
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
