package securitycmd

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// NewSecurity returns raftsman security.
func NewSecurity() *cobra.Command {
	return cmdutil.Group("security", "Show how the nodes are secured, and use the built-in CA",
		newStatus(), newJoinToken(), newCreateSecret(), newCertificate(), newCA(), newClientSettings(), newCheckToken(),
		newStep(enroll.PathRotate, &cobra.Command{
			Use: "rotate-ca", Short: "Create a new CA, and give every node a certificate from it",
			Long: `Creates a new CA, and waits until every node has a certificate from it. Nothing stops working: the
old CA signs the new one, and stays trusted. Join tokens become invalid.

Then give clients the output of raftsman security ca, replace the certificates of clients and
gateways, and run raftsman security retire-ca.`,
			Example: "  raftsman security rotate-ca",
		}),
		newStep(enroll.PathRetire, &cobra.Command{
			Use: "retire-ca", Short: "Stop trusting the previous CA",
			Long:    "Ends a rotation. Certificates of the previous CA are refused from then on, their connections are\nclosed, and clients that trust only that CA can no longer connect. The command asks first, and a\nscript needs --yes.",
			Example: "  raftsman security retire-ca",
		}))
}

func newStatus() *cobra.Command {
	var (
		to     cmdutil.HTTPFlags
		format output.Format
	)
	cmd := &cobra.Command{
		Use: "status", Short: "Show what each node enforces, and when its certificate expires", Example: "  raftsman security status", Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var status enroll.Status
			if err := to.GetJSON(cmd, enroll.PathStatus, &status); err != nil {
				return err
			}
			return output.Render(cmd, format, status, func(w io.Writer) { statusTable(w, status) })
		},
	}
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func statusTable(w io.Writer, s enroll.Status) {
	if s.Generation > 0 {
		fmt.Fprintf(w, "CA %.16s, generation %d\n", s.Fingerprint, s.Generation)
	}
	if s.Rotating {
		fmt.Fprintln(w, "the previous CA is still trusted; raftsman security retire-ca ends that")
	}
	choose := func(is bool, yes, no any) any { return map[bool]any{true: yes, false: no}[is] }
	output.Heading(w, "NODE", "TLS", "ACLS", "CERTIFICATE EXPIRES", output.Minor("CA GENERATION"), "HOLDS CA KEY")
	for _, n := range s.Nodes {
		switch holds := choose(n.HoldsCA, "yes", "no"); {
		case !n.Registered:
			output.Cells(w, n.Node, output.Bad("down"), "-", "-", "-", holds)
		case !n.Secured:
			output.Cells(w, n.Node, output.Bad("off"), output.Bad("off"), "-", "-", holds)
		default:
			required := choose(len(n.OpenListeners) > 0, output.Warn("partly"), output.Good("required"))
			output.Cells(w, n.Node, choose(n.Plaintext, output.Warn("optional"), required), choose(n.ReportOnly, output.Warn("report-only"), output.Good("enforced")),
				n.Expires.Format(time.DateOnly), choose(n.Generation > 0, n.Generation, "-"), holds)
		}
	}
	openListenersTable(w, s.Nodes)
}

func openListenersTable(w io.Writer, nodes []enroll.NodeStatus) {
	if !slices.ContainsFunc(nodes, func(n enroll.NodeStatus) bool { return len(n.OpenListeners) > 0 }) {
		return
	}
	fmt.Fprintln(w)
	output.Heading(w, "NODE", "LISTENER WITHOUT TLS", "ADDRESS", output.Essential("SECURITY"), "MECHANISMS")
	for _, n := range nodes {
		for _, l := range n.OpenListeners {
			output.Cells(w, n.Node, l.Name, l.Addr, l.Security, output.OrDash(strings.Join(l.Mechanisms, ",")))
		}
	}
}

func newJoinToken() *cobra.Command {
	var (
		to     cmdutil.HTTPFlags
		format output.Format
		ttl    time.Duration
	)
	cmd := &cobra.Command{
		Use: "join-token", Short: "Print a token with which new nodes get their certificates", Args: cmdutil.NoArgs,
		Long:    "Prints a token for raftsman serve --join-token. Until it expires, whoever has it can become a node,\nwith access to everything.",
		Example: "  raftsman security join-token --ttl 10m",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var token enroll.JoinToken
			if err := to.Call(cmd, http.MethodPost, enroll.PathTokens, enroll.TokenRequest{TTLSeconds: int64(ttl.Seconds())}, &token); err != nil {
				return err
			}
			if format == "json" || format == "yaml" {
				return output.Render(cmd, format, token, nil)
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), token.Token) // a table would wrap it
			return err
		},
	}
	cmd.Flags().DurationVar(&ttl, "ttl", enroll.DefaultTokenTTL, "how long the token is valid")
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func newCA() *cobra.Command {
	var to cmdutil.HTTPFlags
	cmd := &cobra.Command{
		Use: "ca", Short: "Print the CAs that clients must trust, in PEM", Args: cmdutil.NoArgs,
		Example: "  raftsman security ca > new.pem && mv new.pem ca.pem",
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, body, err := to.Get(cmd, enroll.PathCA, cmdutil.AdminTimeout)
			if err == nil && status != http.StatusOK {
				err = fmt.Errorf("the node responded with %d: %s", status, strings.Join(strings.Fields(string(body)), " "))
			}
			if err == nil {
				_, err = cmd.OutOrStdout().Write(body)
			}
			return err
		},
	}
	to.Bind(cmd)
	return cmd
}

func newStep(path string, cmd *cobra.Command) *cobra.Command {
	var (
		to      cmdutil.HTTPFlags
		format  output.Format
		step    enroll.Step
		timeout time.Duration
		confirm cmdutil.Confirmation
	)
	cmd.Args = cmdutil.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if path == enroll.PathRetire {
			if err := confirmRetirement(cmd, &to, &confirm, step.Force); err != nil {
				return err
			}
		}
		var status enroll.Status
		if err := to.Call(cmd, http.MethodPost, path, step, &status); err != nil {
			return err
		}
		status, err := awaitGeneration(cmd, &to, status, step.Force, timeout)
		if err != nil {
			return err
		}
		return output.Render(cmd, format, status, func(w io.Writer) { statusTable(w, status) })
	}
	if path == enroll.PathRetire {
		confirm.Bind(cmd)
	}
	cmd.Flags().BoolVar(&step.Force, "force", false, "go on although nodes are down or behind; they may need a join token afterwards")
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "how long to wait for all nodes")
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

// awaitGeneration waits for all nodes, or with force for those that are up.
func awaitGeneration(cmd *cobra.Command, to *cmdutil.HTTPFlags, status enroll.Status, force bool, timeout time.Duration) (enroll.Status, error) {
	defer output.Waiting(cmd, "the nodes")()
	for deadline := time.Now().Add(timeout); ; {
		if !slices.ContainsFunc(status.Nodes, func(n enroll.NodeStatus) bool { return n.Generation < status.Generation && (n.Secured || !force) }) {
			return status, nil
		}
		if time.Now().After(deadline) {
			return status, fmt.Errorf("the CA has changed, and nodes %s have not taken that up within %v; raftsman security status shows them", output.Numbers(status.Behind()), timeout)
		}
		if err := pace.Sleep(cmd.Context(), cmdutil.PollInterval); err != nil {
			return status, err
		}
		var now enroll.Status
		err := to.GetJSON(cmd, enroll.PathStatus, &now)
		if errors.As(err, new(*tls.CertificateVerificationError)) {
			return status, fmt.Errorf("the CA has changed, and this profile does not have the new one: %w", err)
		}
		if err == nil && now.Generation >= status.Generation {
			status = now
		}
	}
}

func confirmRetirement(cmd *cobra.Command, to *cmdutil.HTTPFlags, confirm *cmdutil.Confirmation, force bool) error {
	var status enroll.Status
	if err := to.GetJSON(cmd, enroll.PathStatus, &status); err != nil {
		return err
	}
	if err := checkOwnTrust(cmd, status); err != nil && !force {
		return err
	}
	return confirm.Confirm(cmd, "Permanently invalidate all certificates of the previous CA, and close their connections?")
}

// checkOwnTrust keeps operators from locking themselves out.
func checkOwnTrust(cmd *cobra.Command, status enroll.Status) error {
	p, _ := cmdutil.Profile(cmd.Context()) // it has just been used
	text, _ := os.ReadFile(p.CA)
	cas, _ := pki.ParseCertificates(text)
	if p.CA == "" || !status.Rotating || slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return pki.Fingerprint(ca) == status.Fingerprint }) {
		return nil
	}
	return fmt.Errorf("%s lacks the new CA, so this profile would stop working: replace it with the output of raftsman security ca, here and for all clients", p.CA)
}
