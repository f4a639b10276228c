package kubecmd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
)

func (p *pod) newCreateSecret() *cobra.Command {
	return &cobra.Command{
		Use:   "create-secret NAME",
		Short: "Create the Secret of a new cluster, unless it exists",
		Long: `Creates a Secret in the pod's namespace, with random values for join-secret,
gateway-secret and admin-password. It neither reads nor changes an existing Secret.`,
		Example: `  raftsman kubernetes create-secret raftsman`,
		Args:    cmdutil.ExactArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, err := p.callAPI(cmd, http.MethodPost, "/api/v1/namespaces/{namespace}/secrets", &object{
				Metadata:   metadata{Name: args[0], Labels: map[string]string{"app.kubernetes.io/name": "raftsman"}},
				StringData: map[string]string{"join-secret": rand.Text(), "gateway-secret": rand.Text(), "admin-password": rand.Text()},
			})
			switch {
			case errors.Is(err, errConflict):
				fmt.Fprintf(cmd.OutOrStdout(), "Secret %s already exists\n", args[0])
			case err != nil:
				return err
			default:
				fmt.Fprintf(cmd.OutOrStdout(), "created Secret %s\n", args[0])
			}
			return nil
		},
	}
}
