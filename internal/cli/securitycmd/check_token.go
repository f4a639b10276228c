package securitycmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/oauth"
)

// checkTokenTimeout lets a node fetch the issuer's keys first.
const checkTokenTimeout = 15 * time.Second

func newCheckToken() *cobra.Command {
	var format output.Format
	to := cmdutil.HTTPFlags{NodeTimeout: checkTokenTimeout}
	cmd := &cobra.Command{
		Use: "check-token", Short: "Show whom a provider's token names, or which setting refuses it", Args: noToken,
		Long: `Reads a token from standard input, and has a node check it with its oauth settings. It prints
the principal, the groups, what each check found, and what to change. The input may also be the
JSON response of a provider's token endpoint. As in the console, its ID token counts if its access
token is for another service.

The command logs in with your profile, and needs describe on the cluster. It exits with 3 if the
node would refuse the token.`,
		Example: `  raftsman security check-token < token.jwt
  gcloud auth print-identity-token | raftsman security check-token -o json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			tokens, err := readTokens(cmd.InOrStdin())
			if err != nil {
				return exitcode.Invalid(err)
			}
			if err := requireTLS(cmd); err != nil {
				return exitcode.Invalid(err)
			}
			report, err := checkTokens(cmd, &to, tokens)
			if err != nil {
				return err
			}
			if err := output.Render(cmd, format, report, func(w io.Writer) { printTokenReport(w, report) }); err != nil {
				return err
			}
			if !report.Accepted {
				return exitcode.With(exitcode.Refused, nil)
			}
			return nil
		},
	}
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// noToken is cmdutil.NoArgs, but does not repeat the argument.
func noToken(_ *cobra.Command, args []string) error {
	if len(args) > 0 {
		return exitcode.Invalid(errors.New("the token is read from standard input, so that it stays out of the shell's history: pipe it in, or redirect a file with < FILE"))
	}
	return nil
}

// checkTokens returns the report on the first token, unless that is meant for somebody else and the second does better.
func checkTokens(cmd *cobra.Command, to *cmdutil.HTTPFlags, given tokens) (access.TokenReport, error) {
	check := func(token string) (report access.TokenReport, err error) {
		err = to.Call(cmd, http.MethodPost, httpapi.PathCheckToken, httpapi.TokenCheck{Token: token}, &report)
		return report, err
	}
	first, err := check(given.first)
	if err != nil || given.second == "" || !isForOthers(first) {
		return first, err
	}
	second, err := check(given.second)
	if err != nil || passed(second) <= passed(first) {
		return first, err
	}
	output.Warnf(cmd.ErrOrStderr(), "the access_token is not for this cluster, so this is the id_token")
	return second, nil
}

// isForOthers reports whether a token has failed a check after which the console would try the ID token.
func isForOthers(r access.TokenReport) bool {
	return slices.ContainsFunc(r.Checks, func(f oauth.Finding) bool {
		return f.Result == oauth.Failed && slices.Contains([]string{"format", "signature", "issuer", "audience", "user"}, f.Check)
	})
}

func passed(r access.TokenReport) (checks int) {
	for _, f := range r.Checks {
		if f.Result != oauth.Failed {
			checks++
		}
	}
	return checks
}

func requireTLS(cmd *cobra.Command) error {
	p, err := cmdutil.Profile(cmd.Context())
	if err != nil {
		return err
	}
	cfg, err := p.TLSConfig()
	if err == nil && cfg == nil {
		return errors.New("the token is sent only over TLS: give the profile of a secured cluster with --profile-file")
	}
	return err
}

func printTokenReport(w io.Writer, r access.TokenReport) {
	printVerdict(w, r)
	fmt.Fprintln(w)
	tones := map[string]output.Tone{oauth.OK: output.Good(oauth.OK), oauth.Warning: output.Warn(oauth.Warning), oauth.Failed: output.Bad(oauth.Failed)}
	output.Heading(w, "CHECK", "RESULT", output.Essential("FOUND"))
	var advice strings.Builder
	for _, f := range r.Checks {
		output.Cells(w, f.Check, tones[f.Result], textio.Printable(f.Found))
		if f.Do != "" {
			fmt.Fprintf(&advice, "%s: %s\n", f.Check, textio.Printable(f.Do))
		}
	}
	if advice.Len() > 0 {
		fmt.Fprint(w, "\n", advice.String())
	}
}

func printVerdict(w io.Writer, r access.TokenReport) {
	if !r.Accepted {
		fmt.Fprintln(w, "the token is refused")
		return
	}
	principal := r.Principal
	if r.Superuser {
		principal += " (superuser)"
	}
	groups := cmp.Or(strings.Join(r.Groups, ", "), "none")
	if r.UnknownGroups {
		groups = "unknown"
	}
	fmt.Fprintf(w, "principal: %s\ngroups: %s\n", textio.Printable(principal), textio.Printable(groups))
}
