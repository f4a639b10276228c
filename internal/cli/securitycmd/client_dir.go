package securitycmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/security/pki"
)

const (
	// seedAddresses is how many nodes generated settings name, unless the profile has more.
	seedAddresses = 5
	lookupTimeout = 2 * time.Second
)

func newClientSettings() *cobra.Command {
	var (
		format output.Format
		dir    string
	)
	cmd := &cobra.Command{
		Use: "client-settings --dir DIR", Short: "Write the profile's settings for other clients", Args: cmdutil.NoArgs,
		Long: `Writes profile.yaml and the settings of librdkafka, Java and etcdctl, with the credentials of the
profile in use and the addresses of up to five nodes. Run it after you have moved a directory of
client settings, or added nodes. It refers to the profile's certificates, and does not copy them.`,
		Example: "  raftsman --profile-file ~/admin/profile.yaml security client-settings --dir ~/admin",
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, err := cmdutil.Profile(cmd.Context())
			if err != nil {
				return err
			}
			if dir == "" || p.CA == "" || p.User == "" && p.Cert == "" {
				return exitcode.Invalid(errors.New("give --dir, and a profile with the cluster's CA and a user or a certificate (--profile-file)"))
			}
			if err := refuseOtherUser(dir, p); err != nil {
				return err
			}
			p.Brokers, p.HTTP = extended(p.Brokers, otherBrokers(cmd)), extended(p.HTTP, otherHTTP(cmd, p.HTTP))
			if err := p.WriteDir(dir); err != nil {
				return err
			}
			return output.Render(cmd, format, map[string][]string{"brokers": p.Brokers, "http": p.HTTP}, func(w io.Writer) {
				fmt.Fprintf(w, "wrote client settings for %s to %s\n", strings.Join(p.Brokers, ","), dir)
			})
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "directory for the files (required)")
	format.Bind(cmd)
	return cmd
}

func refuseOtherUser(dir string, p profile.Profile) error {
	if old, err := profile.Read(filepath.Join(dir, profile.FileName)); err == nil && old.User != p.User {
		return exitcode.Invalid(fmt.Errorf("%s has the settings of another user: choose another directory", dir))
	}
	return nil
}

// extended adds addresses, so that settings work while a node is down.
func extended(have, others []string) []string {
	have = slices.Clone(have)
	for _, addr := range others {
		if len(have) < seedAddresses && !slices.Contains(have, addr) {
			have = append(have, addr)
		}
	}
	return have
}

// otherBrokers returns the addresses that Metadata gives to clients of the profile's listener.
func otherBrokers(cmd *cobra.Command) (addrs []string) {
	own, err := cmdutil.Profile(cmd.Context())
	if err != nil || len(own.Brokers) == 0 {
		return nil
	}
	client, err := own.Kafka(dial.TCP(lookupTimeout), kgo.SeedBrokers(own.Brokers...))
	if err != nil {
		return nil
	}
	defer client.Close()
	ctx, cancel := dial.WithTimeout(cmd.Context(), lookupTimeout)
	defer cancel()
	metadata, _ := kadm.NewClient(client).BrokerMetadata(ctx) // empty after an error
	for _, b := range metadata.Brokers {
		addrs = append(addrs, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	return addrs
}

// otherHTTP returns the nodes' HTTP addresses, if own has one of them. Otherwise own names a gateway or a
// load balancer, and clients may not reach the nodes.
func otherHTTP(cmd *cobra.Command, own []string) (addrs []string) {
	var nodes []health.Node
	for _, addr := range own {
		status, body, err := cmdutil.RequestOne(cmd, http.MethodGet, addr, "/nodes", nil, lookupTimeout)
		if err == nil && status == http.StatusOK && json.Unmarshal(body, &nodes) == nil {
			break
		}
	}
	if !slices.ContainsFunc(nodes, func(n health.Node) bool { return slices.Contains(own, n.HTTP) }) {
		return nil
	}
	for _, n := range nodes {
		if n.Alive && n.Wish != cluster.WishDecommissioned {
			addrs = append(addrs, n.HTTP)
		}
	}
	return addrs
}

// writeClientDir writes settings with the addresses of the command's own profile, and of other brokers. ca is in PEM;
// if it is empty, that profile's is copied.
func writeClientDir(cmd *cobra.Command, dir, ca string, credentials func(*profile.Profile)) error {
	own, err := cmdutil.Profile(cmd.Context())
	if err != nil {
		return err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if ca == "" {
		text, err := os.ReadFile(own.CA)
		if err != nil {
			return exitcode.Invalid(errors.New("--client-dir needs a profile with the cluster's CA: give --profile-file"))
		}
		ca = string(textio.Lenient(text))
	}
	p := profile.Profile{Brokers: own.Brokers, HTTP: own.HTTP, CA: filepath.Join(dir, profile.CAFile)}
	credentials(&p)
	if err := refuseOtherUser(dir, p); err != nil {
		return err
	}
	p.Brokers = extended(p.Brokers, otherBrokers(cmd)) // more HTTP addresses would change what healthcheck probes
	if err := pki.WriteFile(p.CA, []byte(ca)); err != nil {
		return err
	}
	if err := p.WriteDir(dir); err != nil {
		return err
	}
	if len(p.Brokers) == 1 {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: the settings name only one broker, so clients cannot start while it is down; when more nodes are running, write them again with raftsman security client-settings")
	}
	return nil
}
