package securitycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/userinput"
	"github.com/raftsman/raftsman/internal/security/auth"
)

var errNoMatch = exitcode.Refusef("no ACL matches, so none was deleted; raftsman acl list shows all")

// NewACL returns raftsman acl.
func NewACL() *cobra.Command {
	var (
		all     bool
		confirm cmdutil.Confirmation
		remove  *cobra.Command
		sends   = cmdutil.Sends{Of: []kmsg.Key{kmsg.DeleteACLs}}
	)
	remove = newACLCommand(&cobra.Command{
		Use: "delete", Short: "Delete the ACLs that match, and list them",
		Long:    "Deletes the ACLs that raftsman acl list shows with the same flags.",
		Example: "  raftsman acl delete --allow User:alice --topic orders --operation read\n  raftsman acl delete --principal User:alice",
	}, func(ctx context.Context, client *kgo.Client, f *aclFlags) ([]auth.ACL, error) {
		if f.selectsAll() != all {
			return nil, exitcode.Invalid(errors.New("say which ACLs to delete, or give only --all"))
		}
		listed, err := listACLs(ctx, client, f)
		mayOnlyAlter := confirm.Given() && errors.Is(err, kerr.ClusterAuthorizationFailed)
		if err != nil && !mayOnlyAlter {
			return nil, err
		}
		if !confirm.Given() {
			switch {
			case len(listed) == 0 && all:
				return nil, nil
			case len(listed) == 0:
				return nil, errNoMatch
			}
			if err := confirm.Confirm(remove, fmt.Sprintf("Delete %s, which raftsman acl list shows?", output.Plural(len(listed), "ACL", "ACLs"))); err != nil {
				return nil, err
			}
		}
		ctx, cancel := context.WithTimeout(remove.Context(), cmdutil.AdminTimeout)
		defer cancel()
		deleted, err := deleteACLs(ctx, client, f)
		if err != nil {
			return nil, err
		}
		if sends.Repeated() { // the response lacks what an earlier attempt has deleted
			deleted = append(deleted, listed...)
		}
		switch {
		case len(deleted) > 0 || all:
			return deleted, nil
		case sends.Repeated():
			return nil, errors.New("no ACL matches now, but this command may have deleted some: a response was lost")
		}
		return nil, errNoMatch
	}, kgo.WithHooks(&sends))
	confirm.Bind(remove)
	remove.Flags().BoolVar(&all, "all", false, "delete every ACL")
	return cmdutil.Group("acl", "Allow and deny operations on topics, groups and the cluster",
		newACLCommand(&cobra.Command{
			Use: "create", Short: "Create an ACL for each principal, resource, operation and host",
			Long: `Creates an ACL for each principal, resource, operation and host. A deny wins over an allow, and
what no ACL allows is denied. Allowing read, write, delete or alter also allows describe.

A producer needs write on its topic. A consumer needs read on its topic and on its group.`,
			Example: `  raftsman acl create --allow User:alice --topic orders --operation write
  raftsman acl create --allow User:bob --topic orders --group billing --operation read
  raftsman acl create --allow User:ci --topic test- --prefixed --operation all --host 10.1.0.0/16`,
		}, createACLs),
		newACLCommand(&cobra.Command{
			Use: "list", Short: "List the ACLs that match",
			Long:    "Lists the ACLs that match all flags. A name selects the ACLs with exactly that name; with\n--matching, also those whose prefix or wildcard covers it.",
			Example: "  raftsman acl list\n  raftsman acl list --topic orders --matching",
		}, listACLs), remove)
}

func newACLCommand(cmd *cobra.Command, run func(context.Context, *kgo.Client, *aclFlags) ([]auth.ACL, error), opts ...kgo.Opt) *cobra.Command {
	var (
		kafka  cmdutil.KafkaFlags
		format output.Format
		flags  aclFlags
	)
	cmd.Args = cmdutil.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := flags.parse(cmd.Name() == "create"); err != nil {
			return exitcode.Invalid(err)
		}
		client, err := kafka.Connect(cmd, append(opts, cmdutil.AwaitEtcd())...)
		if err != nil {
			return err
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(cmd.Context(), cmdutil.AdminTimeout)
		defer cancel()
		acls, err := run(ctx, client, &flags)
		if err != nil {
			return err
		}
		acls = slices.Compact(slices.SortedFunc(slices.Values(acls), auth.ACL.Compare))
		return output.Render(cmd, format, output.ListOf(acls), func(w io.Writer) {
			output.Heading(w, "PERMISSION", output.Essential("PRINCIPAL"), "HOST", output.Essential("OPERATION"), output.Essential("TYPE"), output.Essential("RESOURCE"), output.Essential("PATTERN"))
			for _, a := range acls {
				output.Cells(w, a.Permission.String(), a.Principal, a.Host, a.Operation.String(), a.Type.String(), a.Name, a.Pattern.String())
			}
		})
	}
	flags.bind(cmd)
	kafka.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func createACLs(ctx context.Context, client *kgo.Client, f *aclFlags) ([]auth.ACL, error) {
	acls := f.acls()
	err := clientutil.CheckGroupACLs(ctx, client, acls)
	if errors.Is(err, userinput.ErrGroupsIgnored) {
		return nil, exitcode.Invalid(err)
	} else if err != nil {
		return nil, err
	}
	results, err := clientutil.CreateACLs(ctx, client, acls)
	if err = cmp.Or(append(results, err)...); err != nil {
		return nil, fmt.Errorf("create ACLs: %w", err)
	}
	return acls, nil
}

func aclOf(kind kmsg.ACLResourceType, name string, pattern kmsg.ACLResourcePatternType, principal, host string, op kmsg.ACLOperation, permission kmsg.ACLPermissionType) auth.ACL {
	return auth.ACL{
		Permission: auth.Permission(permission), Principal: principal, Host: host, Operation: auth.Operation(op),
		Type: auth.ResourceType(kind), Name: name, Pattern: auth.Pattern(pattern),
	}
}

func listACLs(ctx context.Context, client *kgo.Client, f *aclFlags) (acls []auth.ACL, err error) {
	for _, w := range f.filters() {
		found, err := clientutil.ListACLs(ctx, client, &kmsg.DescribeACLsRequest{
			ResourceType: w.ResourceType, ResourceName: w.ResourceName, ResourcePatternType: w.ResourcePatternType,
			Principal: w.Principal, Host: w.Host, Operation: w.Operation, PermissionType: w.PermissionType,
		})
		if err != nil {
			return nil, fmt.Errorf("list ACLs: %w", err)
		}
		acls = append(acls, found...)
	}
	return acls, nil
}

func deleteACLs(ctx context.Context, client *kgo.Client, f *aclFlags) (acls []auth.ACL, err error) {
	resp, err := (&kmsg.DeleteACLsRequest{Filters: f.filters()}).RequestWith(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("delete ACLs: %w", err)
	}
	for _, r := range resp.Results {
		if err := clientutil.Code(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, fmt.Errorf("delete ACLs: %w", err)
		}
		for _, m := range r.MatchingACLs {
			acls = append(acls, aclOf(m.ResourceType, m.ResourceName, m.ResourcePatternType, m.Principal, m.Host, m.Operation, m.PermissionType))
		}
	}
	return acls, nil
}
