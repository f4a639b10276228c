package securitycmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// certificate is what the command shows of one.
type certificate struct {
	Subject string    `json:"subject"`
	Expires time.Time `json:"expires"`
	File    string    `json:"file"` // with the key
	CA      string    `json:"ca"`
}

func newCertificate() *cobra.Command {
	var (
		to            cmdutil.HTTPFlags
		format        output.Format
		request       enroll.CertificateRequest
		gateway, etcd bool
		dir           string
		ttl           time.Duration
	)
	cmd := &cobra.Command{
		Use: "certificate NAME", Short: "Get a certificate for a client, a gateway or etcdctl", Args: cmdutil.ExactArgs("NAME"),
		Long: `Makes a key, and has the built-in CA sign it. The directory gets cert.pem, which holds both, and
ca.pem. For a client it also gets ready settings, and the principal is User:CN=NAME.

A certificate for a gateway or for etcdctl gives access to everything.`,
		Example: `  raftsman security certificate billing --dir ./billing
  raftsman security certificate edge --gateway --hosts kafka.example.com --dir ./gateway`,
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Name, request.Kind, request.TTLSeconds = args[0], enroll.KindClient, int64(ttl.Seconds())
			switch {
			case dir == "" || gateway && etcd:
				return exitcode.Invalid(errors.New("give --dir, and at most one of --gateway and --etcd"))
			case gateway:
				request.Kind = enroll.KindGateway
			case etcd:
				request.Kind = enroll.KindEtcd
			}
			made, err := getCertificate(cmd, &to, request, dir)
			if err != nil {
				return err
			}
			return output.Render(cmd, format, made, func(w io.Writer) {
				fmt.Fprintf(w, "wrote the certificate of %s, valid until %s, to %s\n", made.Subject, made.Expires.Format(time.DateOnly), made.File)
			})
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "directory for the files (required)")
	cmd.Flags().BoolVar(&gateway, "gateway", false, "for raftsman gateway: give it cert.pem as --tls-cert and --tls-key, and ca.pem as --tls-ca")
	cmd.Flags().BoolVar(&etcd, "etcd", false, "for etcdctl and the embedded etcd")
	cmd.Flags().StringSliceVar(&request.Hosts, "hosts", nil, "names and addresses at which clients reach the gateway")
	cmd.Flags().DurationVar(&ttl, "ttl", 365*24*time.Hour, "how long the certificate is valid")
	to.Bind(cmd)
	format.Bind(cmd)
	return cmd
}

func getCertificate(cmd *cobra.Command, to *cmdutil.HTTPFlags, request enroll.CertificateRequest, dir string) (made certificate, err error) {
	var key string
	if key, request.Request, err = pki.NewRequest(); err != nil {
		return made, err
	}
	var issued enroll.Issued
	if err := to.Call(cmd, http.MethodPost, enroll.PathCertificates, request, &issued); err != nil {
		return made, err
	}
	chain, err := pki.ParseCertificates([]byte(issued.Chain))
	if err != nil {
		return made, fmt.Errorf("the node's answer: %w", err)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return made, err
	}
	made = certificate{pki.DistinguishedName(chain[0]), chain[0].NotAfter, filepath.Join(dir, "cert.pem"), filepath.Join(dir, profile.CAFile)}
	if owner := subjectIn(made.File); owner != "" && owner != made.Subject {
		return made, exitcode.Invalid(fmt.Errorf("%s has the key of %s: choose another directory", made.File, owner))
	}
	if request.Kind == enroll.KindClient {
		err = writeClientDir(cmd, dir, issued.CA, func(p *profile.Profile) { p.Cert, p.Key = made.File, made.File })
	} else {
		err = pki.WriteFile(made.CA, []byte(issued.CA))
	}
	if err != nil {
		return made, err
	}
	return made, pki.WriteFile(made.File, []byte(issued.Chain+key))
}

// subjectIn returns the subject of a file's first certificate, and is empty if it has none.
func subjectIn(file string) string {
	text, _ := os.ReadFile(file) // empty after an error
	chain, _ := pki.ParseCertificates(text)
	if len(chain) == 0 {
		return ""
	}
	return pki.DistinguishedName(chain[0])
}
