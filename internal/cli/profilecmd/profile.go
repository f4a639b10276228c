// Package profilecmd has the commands for named profiles.
package profilecmd

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/profile"
)

// New returns raftsman profile.
func New() *cobra.Command {
	cmd := cmdutil.Group("profile", "Keep the addresses and credentials of clusters under names", newCreate(), newImport(), newList(), newDescribe(), newUse(), newDelete())
	cmd.Long = `A profile holds a cluster's addresses and credentials. Profiles are files in
~/.config/raftsman/profiles, or below XDG_CONFIG_HOME.

A command takes its addresses from the first of these that has any: --brokers or --http;
--profile or --profile-file; RAFTSMAN_BROKERS or RAFTSMAN_HTTP; RAFTSMAN_PROFILE or
RAFTSMAN_PROFILE_FILE; the current profile; 127.0.0.1. The current profile is not used at all
if an address is given, so its credentials never go to another cluster.`
	return cmd
}

// summary is a profile without its secrets.
type summary struct {
	Name     string   `json:"name"`
	Current  bool     `json:"current"`
	Brokers  []string `json:"brokers"`
	HTTP     []string `json:"http"`
	TLS      bool     `json:"tls"`
	Login    string   `json:"login"`
	Registry string   `json:"schema_registry,omitempty"`
	File     string   `json:"file"`
	Problem  string   `json:"problem,omitempty"` // why it can't be read
}

var urlLogin = regexp.MustCompile(`(?s)^(\w+://)?.*@`)

func describe(name string) summary {
	store := profile.UserStore()
	current, _ := store.Current() // then none is
	s := summary{Name: name, Current: name == current}
	var p profile.Profile
	var err error
	if s.File, err = store.Find(name); err == nil {
		p, err = profile.Read(s.File)
	}
	if err != nil {
		s.Problem = err.Error()
	}
	s.Brokers, s.HTTP, s.TLS = output.ListOf(p.Brokers), output.ListOf(p.HTTP), p.TLS || p.CA != "" || p.Cert != ""
	s.Registry = urlLogin.ReplaceAllString(p.Registry.URL, "$1")
	switch {
	case p.User != "":
		s.Login = "user " + p.User
	case p.TokenFile != "":
		s.Login = "token"
	case p.Cert != "":
		s.Login = "certificate"
	}
	return s
}

func yesNo(b bool) string { return map[bool]string{true: "yes", false: "no"}[b] }

func newList() *cobra.Command {
	var format output.Format
	cmd := &cobra.Command{
		Use: "list", Short: "List the profiles", Example: "  raftsman profile list", Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			names, err := profile.UserStore().Names()
			if err != nil {
				return err
			}
			all := []summary{}
			for _, name := range names {
				all = append(all, describe(name))
			}
			return output.Render(cmd, format, all, func(w io.Writer) {
				output.Heading(w, "PROFILE", "CURRENT", output.Essential("ADDRESSES"), "TLS", "LOGIN")
				for _, s := range all {
					addresses := any(strings.Join(slices.Concat(s.Brokers, s.HTTP), ","))
					if s.Problem != "" {
						addresses = output.Bad(s.Problem)
					}
					output.Cells(w, s.Name, yesNo(s.Current), addresses, yesNo(s.TLS), output.OrDash(s.Login))
				}
			})
		},
	}
	format.Bind(cmd)
	return cmd
}

func newDescribe() *cobra.Command {
	var format output.Format
	cmd := &cobra.Command{
		Use: "describe NAME", Aliases: []string{"show"}, Short: "Show a profile, without its password", Example: "  raftsman profile describe prod",
		Args: cmdutil.ExactArgs("NAME"), ValidArgsFunction: cmdutil.CompleteProfiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			s := describe(args[0])
			if s.Problem != "" {
				return exitcode.Invalid(errors.New(s.Problem))
			}
			return output.Render(cmd, format, s, func(w io.Writer) {
				output.Cells(w, "profile", s.Name)
				output.Cells(w, "current", yesNo(s.Current))
				output.Cells(w, "brokers", output.OrDash(strings.Join(s.Brokers, ",")))
				output.Cells(w, "http", output.OrDash(strings.Join(s.HTTP, ",")))
				output.Cells(w, "tls", yesNo(s.TLS))
				output.Cells(w, "login", output.OrDash(s.Login))
				if s.Registry != "" {
					output.Cells(w, "schema registry", s.Registry)
				}
				output.Cells(w, "file", s.File)
			})
		},
	}
	format.Bind(cmd)
	return cmd
}

func newUse() *cobra.Command {
	var (
		none   bool
		format output.Format
	)
	cmd := &cobra.Command{
		Use: "use NAME", Short: "Make a profile the current one", Example: "  raftsman profile use prod\n  raftsman profile use --none",
		ValidArgsFunction: cmdutil.CompleteProfiles,
		Args: func(cmd *cobra.Command, args []string) error {
			if none {
				return cmdutil.NoArgs(cmd, args)
			}
			return cmdutil.ExactArgs("NAME")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			name := strings.Join(args, "")
			if err := profile.UserStore().Use(name); err != nil {
				return exitcode.Invalid(err)
			}
			return output.Render(cmd, format, map[string]string{"current": name}, func(w io.Writer) {
				if name == "" {
					fmt.Fprintln(w, "no profile is current")
				} else {
					fmt.Fprintf(w, "the current profile is %s\n", name)
				}
			})
		},
	}
	cmd.Flags().BoolVar(&none, "none", false, "make no profile current")
	format.Bind(cmd)
	return cmd
}

func newDelete() *cobra.Command {
	var (
		confirm cmdutil.Confirmation
		format  output.Format
	)
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a profile", Example: "  raftsman profile delete staging",
		Args: cmdutil.ExactArgs("NAME"), ValidArgsFunction: cmdutil.CompleteProfiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			store := profile.UserStore()
			if _, err := store.Find(args[0]); err != nil {
				return exitcode.Invalid(err)
			}
			if err := confirm.Confirm(cmd, fmt.Sprintf("Delete profile %s, and the password if it holds one?", args[0])); err != nil {
				return err
			}
			if err := store.Delete(args[0]); err != nil {
				return err
			}
			return output.Render(cmd, format, map[string]string{"deleted": args[0]}, func(w io.Writer) { fmt.Fprintf(w, "deleted profile %s\n", args[0]) })
		},
	}
	confirm.Bind(cmd)
	format.Bind(cmd)
	return cmd
}
