package kubecmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
)

const (
	caKey            = "ca.crt"
	fetchTimeout     = 5 * time.Second // for one node
	formationTimeout = 24 * time.Hour  // a new cluster may be waiting for volumes or machines
)

// caSource says where to fetch the built-in CA.
type caSource struct {
	nodes          []string
	joinSecretFile string
}

func (s *caSource) bind(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&s.nodes, "nodes", nil, "HTTP addresses of one or more nodes, HOST:PORT,...")
	cmd.Flags().StringVar(&s.joinSecretFile, "join-secret-file", "", "file with the join secret, which verifies the built-in CA")
}

// awaitCA returns the CA bundle of the first node that proves the join secret.
func (p *pod) awaitCA(cmd *cobra.Command, from caSource, timeout time.Duration) (bundle []byte, err error) {
	err = p.retry(cmd, timeout, func(ctx context.Context) (err error) {
		var errs []error
		for _, addr := range from.nodes {
			attempt, cancel := dial.WithTimeout(ctx, fetchTimeout)
			bundle, err = p.fetchCA(attempt, addr, from.joinSecretFile)
			cancel()
			if err == nil {
				return nil
			}
			errs = append(errs, fmt.Errorf("fetch the CA: %w", err))
		}
		return errors.Join(errs...)
	})
	return bundle, err
}

func (p *pod) newPublishCA() *cobra.Command {
	var from caSource
	cmd := &cobra.Command{
		Use:   "publish-ca CONFIGMAP",
		Short: "Copy the built-in CA's certificates into a ConfigMap",
		Long: `Waits for the cluster, and sets the key ca.crt of an existing ConfigMap. If the key is
already set and no node responds within 20 s, it keeps the key, warns and succeeds.`,
		Example: `  raftsman kubernetes publish-ca raftsman-ca --nodes raftsman:8080 --join-secret-file join-secret`,
		Args:    cmdutil.ExactArgs("CONFIGMAP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(from.nodes) == 0 || from.joinSecretFile == "" {
				return exitcode.Invalid(errors.New("give --nodes and --join-secret-file"))
			}
			return p.publishCA(cmd, args[0], from)
		},
	}
	from.bind(cmd)
	return cmd
}

func (p *pod) publishCA(cmd *cobra.Command, name string, from caSource) error {
	path := "/api/v1/namespaces/{namespace}/configmaps/" + url.PathEscape(name)
	configMap, err := p.callAPI(cmd, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	published, timeout := configMap.Data[caKey] != "", formationTimeout
	if published {
		timeout = p.optionalTimeout
	}
	bundle, err := p.awaitCA(cmd, from, timeout)
	if err != nil && published {
		output.Warnf(cmd.ErrOrStderr(), "ConfigMap %s keeps its CA: %v", name, err)
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := p.callAPI(cmd, http.MethodPatch, path, &object{Data: map[string]string{caKey: string(bundle)}}); err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "published the CA in ConfigMap %s\n", name)
	return nil
}
