package kubecmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/client/profile"
)

// adminFlags say how a Job logs in as admin.
type adminFlags struct {
	caSource
	caFile, passwordFile string
}

func (f *adminFlags) bind(cmd *cobra.Command) {
	f.caSource.bind(cmd)
	cmd.Flags().StringVar(&f.caFile, "tls-ca", "", "PEM file with your own CA, instead of --join-secret-file")
	cmd.Flags().StringVar(&f.passwordFile, "admin-password-file", "", "file with the password of admin")
}

func (f *adminFlags) check() error {
	if len(f.nodes) == 0 || f.passwordFile == "" || (f.caFile == "") == (f.joinSecretFile == "") {
		return exitcode.Invalid(errors.New("give --nodes, --admin-password-file, and either --join-secret-file or --tls-ca"))
	}
	return nil
}

// adminCommand runs a raftsman command as admin.
type adminCommand func(ctx context.Context, args ...string) error

var errChangedSecret = errors.New("the cluster refuses the admin-password in the Secret, which sets the password only at the installation: " +
	`put the former one back, or see "Rotate secrets" in docs/operations/kubernetes.md`)

// asAdmin calls work with a temporary profile. It fetches the built-in CA from the nodes, because the
// published copy is out of date after a rotation.
func (p *pod) asAdmin(cmd *cobra.Command, flags adminFlags, timeout time.Duration, work func(adminCommand) error) (err error) {
	var bundle []byte
	if flags.caFile != "" {
		bundle, err = os.ReadFile(flags.caFile)
		bundle = textio.Lenient(bundle)
	} else {
		bundle, err = p.awaitCA(cmd, flags.caSource, timeout)
	}
	if err != nil {
		return err
	}
	passwordFile, err := filepath.Abs(flags.passwordFile)
	if err != nil {
		return err
	}
	settings, err := yaml.Marshal(profile.Profile{HTTP: flags.nodes, CA: caKey, User: "admin", PasswordFile: passwordFile})
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "raftsman-admin-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "profile.yaml")
	if err := errors.Join(os.WriteFile(file, settings, 0o600), os.WriteFile(filepath.Join(dir, caKey), bundle, 0o600)); err != nil {
		return err
	}
	return work(func(ctx context.Context, args ...string) error {
		err := p.execute(ctx, cmd, append(args, "--"+cmdutil.ProfileFileFlag, file)...)
		if cmdutil.HasStatus(err, http.StatusUnauthorized) || errors.Is(err, kerr.SaslAuthenticationFailed) {
			return fmt.Errorf("%w (%w)", errChangedSecret, err)
		}
		return err
	})
}

// retryUnlessRefused is retry that also ends at an error with its own exit code, unless that passes by itself.
func (p *pod) retryUnlessRefused(cmd *cobra.Command, passes func(error) bool, try func(context.Context) error) error {
	var refusal error
	err := p.retry(cmd, p.startTimeout, func(ctx context.Context) error {
		err := try(ctx)
		if exitcode.Chosen(err) && !passes(err) && ctx.Err() == nil {
			refusal, err = err, nil
		}
		return err
	})
	return errors.Join(err, refusal)
}
