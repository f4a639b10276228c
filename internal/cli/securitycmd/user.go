// Package securitycmd has the commands for users, ACLs, quotas and certificates.
package securitycmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// user is what commands show of one.
type user struct {
	Name       string   `json:"user"`
	Mechanisms []string `json:"mechanisms"`
}

// NewUser returns raftsman user.
func NewUser() *cobra.Command {
	return cmdutil.Group("user", "Create, list and delete the users that log in with a password",
		newSetPassword("create", "Create a user for SCRAM-SHA-256, SCRAM-SHA-512, PLAIN and HTTP", false),
		newSetPassword("set-password", "Change a user's password; open connections stay", true), newUserList(), newUserDelete())
}

// users returns all, or the named one if it exists.
func users(ctx context.Context, adm *kadm.Client, names ...string) (found []kadm.DescribedUserSCRAM, err error) {
	described, err := adm.DescribeUserSCRAMs(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("list users: %w", err)
	}
	for _, u := range described.Sorted() {
		if u.Err == nil {
			found = append(found, u)
		} else if !errors.Is(u.Err, kerr.ResourceNotFound) {
			return nil, clientutil.Explain(u.Err, u.ErrMessage)
		}
	}
	return found, nil
}

// alterUser changes one credential, since a request can't change two of the same user.
func alterUser(ctx context.Context, adm *kadm.Client, name string, set []kadm.UpsertSCRAM) error {
	altered, err := adm.AlterUserSCRAMs(ctx, nil, set)
	if err != nil {
		return err
	}
	return clientutil.Explain(altered[name].Err, altered[name].ErrMessage)
}

func newSetPassword(verb, short string, exists bool) *cobra.Command {
	var (
		kafka     cmdutil.KafkaFlags
		format    output.Format
		fromStdin bool
		clientDir string
	)
	cmd := &cobra.Command{
		Use: verb + " NAME", Short: short, Args: cmdutil.ExactArgs("NAME"),
		Example: fmt.Sprintf("  raftsman user %[1]s alice --password-stdin < password.txt\n  raftsman user %[1]s billing --client-dir ./billing  # with a random password", verb),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := userinput.UserName(args[0])
			password, err := choosePassword(cmd.InOrStdin(), fromStdin, clientDir != "")
			checkName := userinput.CheckNewUser
			if exists {
				checkName = auth.CheckUserName
			}
			if err = cmp.Or(checkName(name), err); err != nil {
				return exitcode.Invalid(err)
			}
			err = kafka.Change(cmd, func(ctx context.Context, adm *kadm.Client) error {
				if err := checkExistence(ctx, adm, name, exists); err != nil {
					return err
				}
				if clientDir != "" { // first, so that a random password is not lost
					if err := writeClientDir(cmd, clientDir, "", func(p *profile.Profile) { p.User, p.Password = name, password }); err != nil {
						return err
					}
				}
				return setPassword(ctx, adm, name, password)
			})
			if err != nil {
				return err
			}
			return output.Render(cmd, format, user{name, []string{auth.ScramSHA256, auth.ScramSHA512}}, func(w io.Writer) {
				if exists {
					fmt.Fprintf(w, "changed the password of user %s\n", textio.Printable(name))
				} else {
					fmt.Fprintf(w, "created user %s; raftsman acl create gives it permissions\n", textio.Printable(name))
				}
			})
		},
	}
	cmd.Flags().BoolVar(&fromStdin, "password-stdin", false, "read the password from standard input")
	cmd.Flags().StringVar(&clientDir, "client-dir", "", "write the user's client settings to this directory; without --password-stdin the password is random")
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func checkExistence(ctx context.Context, adm *kadm.Client, name string, want bool) error {
	switch found, err := users(ctx, adm, name); {
	case err != nil:
		return err
	case len(found) > 0 && !want:
		return exitcode.Refusef("user %q exists; raftsman user set-password changes its password", name)
	case len(found) == 0 && want:
		return exitcode.Refusef("user %q does not exist; raftsman user list shows all", name)
	}
	return nil
}

func setPassword(ctx context.Context, adm *kadm.Client, name, password string) error {
	for i, mechanism := range []kadm.ScramMechanism{kadm.ScramSha512, kadm.ScramSha256} {
		err := alterUser(ctx, adm, name, []kadm.UpsertSCRAM{{User: name, Mechanism: mechanism, Iterations: auth.MinIterations, Password: password}})
		if err != nil && i > 0 {
			return fmt.Errorf("the password is set for SCRAM-SHA-512 alone: %w; run raftsman user set-password", err)
		} else if err != nil {
			return fmt.Errorf("set the password of user %q: %w", name, err)
		}
	}
	return nil
}

// choosePassword reads a password, or makes one.
func choosePassword(stdin io.Reader, fromStdin, mayGenerate bool) (string, error) {
	if !fromStdin && mayGenerate {
		return rand.Text(), nil
	}
	if !fromStdin {
		return "", errors.New("give --password-stdin, or --client-dir for a random password")
	}
	return cmdutil.ReadPassword(stdin)
}

func newUserList() *cobra.Command {
	var (
		kafka  cmdutil.KafkaFlags
		format output.Format
	)
	cmd := &cobra.Command{
		Use: "list", Short: "List the users", Example: "  raftsman user list", Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			listed := []user{}
			if err := kafka.Admin(cmd, func(ctx context.Context, adm *kadm.Client) error {
				found, err := users(ctx, adm)
				for _, u := range found {
					one := user{Name: u.User}
					for _, c := range u.CredInfos {
						one.Mechanisms = append(one.Mechanisms, c.Mechanism.String())
					}
					listed = append(listed, one)
				}
				return err
			}); err != nil {
				return err
			}
			return output.Render(cmd, format, listed, func(w io.Writer) {
				output.Heading(w, "USER", "MECHANISMS")
				for _, u := range listed {
					output.Cells(w, u.Name, strings.Join(u.Mechanisms, ","))
				}
			})
		},
	}
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func newUserDelete() *cobra.Command {
	var (
		confirm cmdutil.Confirmation
		kafka   cmdutil.KafkaFlags
		format  output.Format
	)
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a user and end its connections; its ACLs stay", Example: "  raftsman user delete alice", Args: cmdutil.ExactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := userinput.UserName(args[0])
			if own, err := cmdutil.Profile(cmd.Context()); err == nil && own.User == name {
				return exitcode.Invalid(fmt.Errorf("%q is the profile's own user: delete it as another one", name))
			}
			if err := confirm.Confirm(cmd, fmt.Sprintf("Delete user %q and end its connections?", name)); err != nil {
				return err
			}
			if err := kafka.Change(cmd, func(ctx context.Context, adm *kadm.Client) error { return deleteUser(ctx, adm, name) }); err != nil {
				return err
			}
			return output.Render(cmd, format, map[string]string{"deleted": name}, func(w io.Writer) { fmt.Fprintf(w, "deleted user %s\n", textio.Printable(name)) })
		},
	}
	confirm.Bind(cmd)
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func deleteUser(ctx context.Context, adm *kadm.Client, name string) error {
	found, err := users(ctx, adm, name)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return exitcode.Refusef("user %q does not exist; raftsman user list shows all", name)
	}
	for _, c := range found[0].CredInfos {
		if err := clientutil.DeleteCredential(ctx, adm, name, c.Mechanism); err != nil {
			return fmt.Errorf("delete the %s credential of user %q: %w", c.Mechanism, name, err)
		}
	}
	return nil
}
