package kubecmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/profile"
)

// replicasAnnotation is the count that the chart last gave the StatefulSet.
const replicasAnnotation = "raftsman/replicas"

type resizeFlags struct {
	caSource
	caFile, passwordFile string
}

func (p *pod) newResize() *cobra.Command {
	var flags resizeFlags
	cmd := &cobra.Command{
		Use:   "resize STATEFULSET N",
		Short: "Prepare the cluster for a new number of pods",
		Long: `Runs raftsman cluster resize N as admin, before the chart changes the StatefulSet. It does
nothing if there is no StatefulSet. If the count stays the same, it tries for 20 s and only
warns of a failure, so that an upgrade can repair a broken cluster.`,
		Example: `  raftsman kubernetes resize raftsman 3 --nodes raftsman:8080 \
    --join-secret-file join-secret --admin-password-file admin-password`,
		Args: cmdutil.ExactArgs("STATEFULSET", "N"),
		RunE: func(cmd *cobra.Command, args []string) error {
			count, err := strconv.Atoi(args[1])
			if err != nil || count < 1 {
				return exitcode.Invalid(fmt.Errorf("%q is not a number of pods: give 1 or more", args[1]))
			}
			if len(flags.nodes) == 0 || flags.passwordFile == "" || (flags.caFile == "") == (flags.joinSecretFile == "") {
				return exitcode.Invalid(errors.New("give --nodes, --admin-password-file, and either --join-secret-file or --tls-ca"))
			}
			return p.prepareScaling(cmd, args[0], count, flags)
		},
	}
	flags.bind(cmd)
	cmd.Flags().StringVar(&flags.caFile, "tls-ca", "", "PEM file with your own CA, instead of --join-secret-file")
	cmd.Flags().StringVar(&flags.passwordFile, "admin-password-file", "", "file with the password of admin")
	return cmd
}

func (p *pod) prepareScaling(cmd *cobra.Command, name string, count int, flags resizeFlags) error {
	set, err := p.callAPI(cmd, http.MethodGet, "/apis/apps/v1/namespaces/{namespace}/statefulsets/"+url.PathEscape(name), nil)
	if errors.Is(err, errNotFound) {
		fmt.Fprintf(cmd.OutOrStdout(), "StatefulSet %s does not exist yet: nothing to resize\n", name)
		return nil
	}
	if err != nil {
		return err
	}
	if set.Spec.Replicas > count || set.Metadata.Annotations[replicasAnnotation] != strconv.Itoa(count) {
		return p.resizeCluster(cmd, count, flags)
	}
	// The count is unchanged, but an abandoned scale-down may have left nodes to readmit.
	ctx, cancel := context.WithTimeout(cmd.Context(), p.optionalTimeout)
	defer cancel()
	cmd.SetContext(ctx)
	if err := p.resizeCluster(cmd, count, flags); err != nil {
		output.Warnf(cmd.ErrOrStderr(), "continuing, because the number of pods does not change: %v", err)
	}
	return nil
}

// resizeCluster runs raftsman cluster resize with a temporary profile. It fetches the built-in CA
// from the nodes, because the published copy is out of date after a rotation.
func (p *pod) resizeCluster(cmd *cobra.Command, count int, flags resizeFlags) (err error) {
	var bundle []byte
	if flags.caFile != "" {
		bundle, err = os.ReadFile(flags.caFile)
	} else {
		bundle, err = p.awaitCA(cmd, flags.caSource, p.startTimeout)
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
	dir, err := os.MkdirTemp("", "raftsman-resize-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "profile.yaml")
	if err := errors.Join(os.WriteFile(file, settings, 0o600), os.WriteFile(filepath.Join(dir, caKey), bundle, 0o600)); err != nil {
		return err
	}
	resize := func(ctx context.Context, mode string) error {
		return p.execute(ctx, cmd, "cluster", "resize", strconv.Itoa(count), mode, "--"+cmdutil.ProfileFileFlag, file)
	}
	// Helm leaves the Job running when it times out. Without this limit, the Job could start to
	// decommission nodes long after a rollback.
	var refusal error
	err = p.retry(cmd, p.startTimeout, func(ctx context.Context) error {
		err := resize(ctx, "--dry-run")
		if exitcode.Chosen(err) && !cmdutil.HasStatus(err, http.StatusConflict) && ctx.Err() == nil {
			refusal, err = err, nil
		}
		return err
	})
	if err = errors.Join(err, refusal); err != nil {
		return fmt.Errorf("the resize was not started: %w", err)
	}
	return resize(cmd.Context(), "--yes")
}
