package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Access is the users and ACLs of a secured cluster.
type Access struct {
	Users []string   `json:"users"`
	ACLs  []auth.ACL `json:"acls"`
}

func (d *Dashboard) access(w http.ResponseWriter, r *http.Request) {
	all := Access{[]string{}, []auth.ACL{}}
	ctx, cancel := context.WithTimeout(r.Context(), askTimeout)
	defer cancel()
	err := d.call(r).asViewer(func(adm *kadm.Client, client *kgo.Client) error {
		users, err := adm.DescribeUserSCRAMs(ctx)
		if err != nil {
			return err
		}
		for _, u := range users.Sorted() {
			all.Users = append(all.Users, u.User)
		}
		acls, err := clientutil.ListACLs(ctx, client, clientutil.AllACLs())
		all.ACLs = append(all.ACLs, acls...)
		return err
	})
	d.respondRead(w, all, err)
}

type userRequest struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Exists   bool   `json:"exists"` // change a password, and create nobody
}

func setUser(ctx context.Context, c *call, in userRequest) (any, error) {
	checkName := auth.CheckUserName // an existing user is named exactly as it is listed
	if !in.Exists {
		in.User = userinput.UserName(in.User)
		checkName = userinput.CheckNewUser
	}
	if err := checkName(in.User); err != nil || in.Password == "" {
		return nil, badRequest{cmp.Or(err, errors.New("the password is empty"))}
	}
	return nil, c.asViewer(func(adm *kadm.Client, _ *kgo.Client) error {
		switch found, err := adm.DescribeUserSCRAMs(ctx, in.User); {
		case err != nil:
			return err
		case len(found[in.User].CredInfos) > 0 && !in.Exists:
			return badRequest{fmt.Errorf("user %q exists", in.User)}
		case len(found[in.User].CredInfos) == 0 && in.Exists:
			return unknownError{fmt.Errorf("user %q does not exist", in.User)}
		}
		for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha512, kadm.ScramSha256} { // a request changes one
			done, err := adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: in.User, Mechanism: mechanism, Iterations: auth.MinIterations, Password: in.Password}})
			if err = cmp.Or(err, clientutil.Explain(done[in.User].Err, done[in.User].ErrMessage)); err != nil {
				return err
			}
		}
		return nil
	})
}

func deleteUser(ctx context.Context, c *call, in userRequest) (any, error) {
	if c.caller.Principal == auth.UserPrefix+in.User {
		return nil, badRequest{errors.New("that is your own user: delete it as another one")}
	}
	return nil, c.asViewer(func(adm *kadm.Client, _ *kgo.Client) error {
		found, err := adm.DescribeUserSCRAMs(ctx, in.User)
		if err == nil && len(found[in.User].CredInfos) == 0 {
			return unknownError{fmt.Errorf("user %q does not exist", in.User)}
		}
		for _, cred := range found[in.User].CredInfos {
			err = cmp.Or(err, clientutil.DeleteCredential(ctx, adm, in.User, cred.Mechanism))
		}
		return err
	})
}

func createACL(ctx context.Context, c *call, typed auth.ACL) (any, error) {
	a := userinput.CompleteACL(typed)
	if err := userinput.CheckACL(a); err != nil {
		return nil, badRequest{err}
	}
	return nil, c.asViewer(func(_ *kadm.Client, client *kgo.Client) error {
		if err := clientutil.CheckGroupACLs(ctx, client, []auth.ACL{a}); errors.Is(err, userinput.ErrGroupsIgnored) {
			return badRequest{err}
		} else if err != nil {
			return err
		}
		results, err := clientutil.CreateACLs(ctx, client, []auth.ACL{a})
		return cmp.Or(append(results, err)...)
	})
}

// deleteACL deletes exactly one: a valid ACL has no field that a filter reads as "any".
func deleteACL(ctx context.Context, c *call, a auth.ACL) (any, error) {
	if err := a.Validate(); err != nil {
		return nil, badRequest{err}
	}
	return nil, c.asViewer(func(_ *kadm.Client, client *kgo.Client) error {
		results, err := clientutil.DeleteACLs(ctx, client, []auth.ACL{a})
		return cmp.Or(append(results, err)...)
	})
}
