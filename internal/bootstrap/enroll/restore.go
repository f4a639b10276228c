package enroll

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// RestoreAdmin is the user that the first node of a restored cluster creates instead of Admin, who
// keeps the password from the backup.
const RestoreAdmin = "restore-admin"

// Restore is a backup's State, waiting in a data directory for the node's first start.
type Restore struct {
	Backup string `json:"backup"` // its id
	State  State  `json:"state"`
}

func (d Dir) restore() string { return d.Path("restore.json") }

// RequiresSecurity reports whether the node has run secured, or is prepared to restore a secured cluster.
func (d Dir) RequiresSecurity() bool {
	_, err := os.Stat(d.restore())
	return err == nil || d.Secured()
}

// pendingRestore returns nil if there is none.
func (d Dir) pendingRestore() (*Restore, error) {
	text, err := os.ReadFile(d.restore())
	if errors.Is(err, fs.ErrNotExist) || d.Secured() {
		return nil, nil
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: the data directory must belong to the user that runs the node", err)
	}
	r := new(Restore)
	if err == nil && (json.Unmarshal(text, r) != nil || r.Backup == "") {
		err = fmt.Errorf("%s is corrupt: empty the data directory, and repeat raftsman backup restore-security", d.restore())
	}
	return r, err
}

// Prepare makes a new data directory that of the restored cluster's first node. It can be repeated
// until that node has secured the cluster.
func (r *Restore) Prepare(dataDir string) error {
	d := DirOf(dataDir)
	entries, err := os.ReadDir(dataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	used := d.Secured() || d.Enrolled() || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "security" && e.Name() != "lost+found" })
	if begun, err := d.pendingRestore(); used && (err != nil || begun == nil || begun.Backup != r.Backup) {
		return fmt.Errorf("%s is not empty: the security state is restored only into the new data directory of a new cluster", dataDir)
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return pki.WriteFile(d.restore(), text)
}

// check refuses settings with which the node would not restore the backup. r may be nil.
func (r *Restore) check(o *Options) error {
	if r == nil {
		return nil
	}
	switch ca := r.State.Authority; {
	case !o.Bootstrap || o.Token != "":
		return fmt.Errorf("this data directory is prepared to restore backup %s as the first node: give --bootstrap, and no --join", r.Backup)
	case ca == nil && o.BuiltIn():
		return fmt.Errorf("backup %s is of a cluster with certificates of your own CA: give --tls-cert, --tls-key and --tls-ca", r.Backup)
	case ca != nil && !o.BuiltIn():
		return fmt.Errorf("backup %s has the built-in CA that its clients trust: omit --tls-cert, --tls-key and --tls-ca", r.Backup)
	case ca != nil && ca.Cluster != o.Cluster:
		return fmt.Errorf("the CA in backup %s is for another cluster name: give --cluster %s", r.Backup, ca.Cluster)
	}
	return nil
}

// HighestDeniedNode returns the highest node id in Denied, or 0.
func (s *State) HighestDeniedNode() (highest int32) {
	for _, principal := range s.Denied {
		if id, err := strconv.ParseInt(strings.TrimPrefix(principal, "Node:"), 10, 31); err == nil {
			highest = max(highest, int32(id))
		}
	}
	return highest
}

// record returns what every new node of the restored cluster must enforce. With other settings for
// principals, the deny ACLs and the deny file would miss their clients.
func (r *Restore) record() cluster.SecurityRestored {
	flags := map[string]string{}
	for _, name := range []string{"tls-principal", "tls-principal-mapping-rules", "oauth-claim"} {
		flags[name] = r.State.Flags[name]
	}
	return cluster.SecurityRestored{Backup: r.Backup, Denied: r.State.Denied, Flags: flags}
}

// restore writes a pending Restore to etcd. On every node of a restored cluster it then applies
// the backup's denials, before the node serves for the first time.
func (s *Service) restore(ctx context.Context, v *cluster.View) error {
	r, record := s.creds.restore, v.SecurityRestored()
	if r != nil {
		record = r.record()
	}
	if slices.Contains(record.Denied, pki.NodeIdentity(s.Self).Principal()) {
		return fmt.Errorf("node %d is denied in the restored backup: begin again with an empty data directory and another --node-id", s.Self)
	}
	for name, want := range record.Flags {
		if s.Flags[name] == want {
			continue
		}
		remedy := "omit --" + name
		if want != "" {
			remedy = fmt.Sprintf("give --%s=%s", name, suggest.Quote(want))
		}
		return fmt.Errorf("this node would name principals differently from the ACLs and denials of backup %s: %s", record.Backup, remedy)
	}
	if r != nil {
		if err := s.restoreAccess(ctx, r); err != nil {
			return fmt.Errorf("restore backup %s: %w", r.Backup, err)
		}
	}
	return s.Gate.Ban(record.Denied)
}

func (s *Service) restoreAccess(ctx context.Context, r *Restore) error {
	admin := auth.Caller{Principal: auth.UserPrefix + RestoreAdmin, Host: netip.IPv6Loopback(), Entry: "bootstrap"}
	if !slices.ContainsFunc(s.SuperUsers, admin.IsSuperUser) {
		return fmt.Errorf("add %s to --super-users on every node, so that this new user can restore the topics", auth.LocalPrefix+RestoreAdmin)
	}
	err := s.Store.RestoreAccess(ctx, s.Self, r.record(), r.State.Access)
	detail := fmt.Sprintf("backup %s: %d users, %d ACLs, %d quotas", r.Backup, len(r.State.Users), len(r.State.ACLs), len(r.State.Quotas))
	s.Gate.Changed(&admin, "backup restore-security", auth.Cluster().String(), detail, err)
	if id := r.State.HighestDeniedNode(); err == nil && id > 0 {
		return s.Store.ReserveNodeID(ctx, id)
	}
	return err
}
