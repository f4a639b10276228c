package backupcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/backup"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/security/auth"
)

const exportTimeout = 30 * time.Second

// exportSecurity collects the security state from all nodes, and warns of those that do not answer.
func exportSecurity(cmd *cobra.Command, client *kgo.Client, warn func(string)) (json.RawMessage, error) {
	var all enroll.Export
	err := new(cmdutil.HTTPFlags).Call(cmd, http.MethodPost, enroll.PathExport, struct{}{}, &all)
	if cmdutil.HasStatus(err, http.StatusNotFound) {
		return nil, fmt.Errorf("%w; --security needs the address of a node in --http, not a gateway's", err)
	} else if err != nil {
		return nil, fmt.Errorf("export the security state: %w", err)
	}
	brokers, err := kadm.NewClient(client).BrokerMetadata(cmd.Context())
	if err != nil {
		return nil, fmt.Errorf("get the cluster: %w", err)
	}
	if brokers.Cluster != all.ClusterID {
		return nil, fmt.Errorf("the brokers are of cluster %s, and the HTTP addresses of cluster %s: check --brokers and --http", brokers.Cluster, all.ClusterID)
	}
	for _, id := range slices.Sorted(maps.Keys(all.Others)) {
		if part, err := exportNode(cmd, all.Others[id]); err != nil {
			all.State.Warnings = append(all.State.Warnings, fmt.Sprintf("the backup lacks the deny file of node %d: %v", id, err))
		} else {
			all.Merge(id, part)
		}
	}
	for _, text := range all.State.Warnings {
		warn(text)
	}
	return all.Encode()
}

func exportNode(cmd *cobra.Command, addr string) (part enroll.Export, err error) {
	if addr == "" {
		return part, errors.New("it is down")
	}
	status, body, err := cmdutil.RequestOne(cmd, http.MethodPost, addr, enroll.PathExport, []byte("{}"), exportTimeout)
	if err != nil {
		return part, err
	}
	if status != http.StatusOK {
		return part, fmt.Errorf("it answers %d %s", status, http.StatusText(status))
	}
	err = json.Unmarshal(body, &part)
	return part, err
}

// preparedRestore is what backup restore-security shows.
type preparedRestore struct {
	ID     string `json:"id"`
	Users  int    `json:"users"`
	ACLs   int    `json:"acls"`
	Quotas int    `json:"quotas"`
	Denied int    `json:"denied"`
	CA     bool   `json:"ca"`
	// The flags are quoted for a shell.
	Flags          string `json:"flags"`
	FirstNodeFlags string `json:"first_node_flags"`
}

func preparedOf(r enroll.Restore) preparedRestore {
	s := r.State
	p := preparedRestore{
		ID: r.Backup, Users: len(s.Users), ACLs: len(s.ACLs), Quotas: len(s.Quotas), Denied: len(s.Denied), CA: s.Authority != nil,
		FirstNodeFlags: "--bootstrap --secure",
	}
	if slices.Equal(s.SuperUsers, []string{auth.UserPrefix + enroll.Admin}) { // the default that older backups have stored
		s.SuperUsers = []string{auth.LocalPrefix + enroll.Admin}
	}
	if admin := auth.LocalPrefix + enroll.RestoreAdmin; !slices.Contains(s.SuperUsers, admin) {
		s.SuperUsers = append(s.SuperUsers, admin)
	}
	p.Flags = "--super-users=" + suggest.Quote(strings.Join(s.SuperUsers, ";"))
	for _, name := range slices.Sorted(maps.Keys(s.Flags)) {
		p.Flags += fmt.Sprintf(" --%s=%s", name, suggest.Quote(s.Flags[name]))
	}
	if id := s.HighestDeniedNode(); id > 0 && p.CA { // else the certificate has the id
		p.FirstNodeFlags += fmt.Sprint(" --node-id=", id+1)
	}
	return p
}

func (p preparedRestore) table(w io.Writer) {
	output.Heading(w, "ID", "USERS", "ACLS", "QUOTAS", "DENIED", "BUILT-IN CA")
	output.Cells(w, p.ID, p.Users, p.ACLs, p.Quotas, p.Denied, p.CA)
	fmt.Fprintf(w, "\nStart every node with:\n  %s\nStart this node first, and also with:\n  %s\n", p.Flags, p.FirstNodeFlags)
}

func newBackupRestoreSecurity() *cobra.Command {
	var (
		place       placeFlags
		id, dataDir string
		form        output.Format
	)
	cmd := &cobra.Command{
		Use:   "restore-security PLACE",
		Short: "Prepare a new cluster with the users, ACLs, quotas and CA of a backup",
		Long: `Copies the security state of a backup from backup create --security into the empty data directory
of a new cluster's first node, and prints the flags for the nodes. Run it as the user that runs the
node. The node installs the state at its first start, before it serves clients.

` + placeHelp + `

docs/operations/backup.md`,
		Example: "  raftsman backup restore-security /var/backups/raftsman --key-file backup.key --data-dir /var/lib/raftsman",
		Args:    cmdutil.ExactArgs("PLACE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if dataDir == "" || place.keyFile == "" { // anybody can write a plain backup
				return exitcode.Invalid(errors.New("give --data-dir and --key-file"))
			}
			from, err := place.open(cmd, args[0])
			if err != nil {
				return err
			}
			m, err := findToRestore(cmd.Context(), from, id, backup.Wanted{Security: true})
			if err != nil {
				return err
			}
			if m.Security == nil {
				return fmt.Errorf("backup %s was made without --security: choose another from raftsman backup list with --id", m.ID)
			}
			r := enroll.Restore{Backup: m.ID}
			if err := textio.UnmarshalStrict(m.Security, &r.State); err != nil { // an unknown field may be a restriction
				return fmt.Errorf("the security state of backup %s needs a newer binary: %w", m.ID, err)
			}
			if err := r.Prepare(textio.ExpandHome(dataDir)); err != nil {
				return err
			}
			for _, text := range r.State.Warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", text)
			}
			done := preparedOf(r)
			return output.Render(cmd, form, done, done.table)
		},
	}
	cmd.Flags().StringVar(&id, "id", "", restoreIDHelp)
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "empty data directory of the new cluster's first node (required)")
	place.bind(cmd)
	form.Bind(cmd)
	return cmd
}
