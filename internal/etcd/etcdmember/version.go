package etcdmember

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/etcdserver"
	serverversion "go.etcd.io/etcd/server/v3/etcdserver/version"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// etcd's leader raises the cluster version, and with it the storage format, as soon as every member
// reports a newer server. An older server then refuses the data. So that an upgrade can be rolled back,
// the cluster version is held until the feature level is raised:
//
//   - A member reports the held version to its peers. That leaves no state behind.
//   - A sole member asks no peer, so it needs etcd's downgrade enabled. Two members enable it too, because
//     one of them may be removed. Three do not: while it is on, a member of the previous release tells new
//     members not to join.
//   - If the version has risen all the same, the members enable the downgrade until it has fallen again.

// heldVersion is etcd's cluster version below featurelevel.EtcdStorage.
var heldVersion = version.V3_6

// hasRisen reports whether the cluster version is above the held one.
func hasRisen(server *etcdserver.EtcdServer) bool {
	current := server.ClusterVersion() // nil until a new member has caught up
	return current != nil && heldVersion.LessThan(*current)
}

// holdVersion answers the peers' requests about the version while that is held, and passes on all others.
func holdVersion(server *etcdserver.EtcdServer, level func() int, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == etcdserver.DowngradeEnabledPath && level() < featurelevel.EtcdStorage:
			fmt.Fprint(w, false) // a new member would refuse to join
		case r.URL.Path == "/version" && level() < featurelevel.EtcdStorage && !hasRisen(server):
			held := heldVersion.String()
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(version.Versions{Server: held, Cluster: held}) // the peer asks again
		default:
			next.ServeHTTP(w, r)
		}
	}
}

// HoldSoleVersion enables the downgrade in the data directory of a stopped member, if that is the only one and has
// the held version. A running member would raise its version before it could be told not to.
func HoldSoleVersion(dir string) error {
	name := datadir.ToBackendFileName(dir)
	if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	db, err := bbolt.Open(name, 0o600, &bbolt.Options{Timeout: time.Second, NoFreelistSync: true})
	if err != nil {
		return fmt.Errorf("open %s: %w", name, err)
	}
	if err := errors.Join(enableDowngrade(db), db.Close()); err != nil {
		return fmt.Errorf("hold etcd's version in %s: %w", name, err)
	}
	return nil
}

func enableDowngrade(db *bbolt.DB) error {
	tx, err := db.Begin(true)
	if err != nil {
		return err
	}
	defer tx.Rollback() // it has no effect after a commit
	cluster := tx.Bucket(schema.Cluster.Name())
	members := tx.Bucket(schema.Members.Name())
	if cluster == nil || members == nil || members.Stats().KeyN != 1 {
		return nil
	}
	if string(cluster.Get(schema.ClusterClusterVersionKeyName)) != heldVersion.String() {
		return nil
	}
	enabled, err := json.Marshal(serverversion.DowngradeInfo{Enabled: true, TargetVersion: heldVersion.String()})
	if err != nil {
		return err
	}
	if err := cluster.Put(schema.ClusterDowngradeKeyName, enabled); err != nil {
		return err
	}
	return tx.Commit()
}

// FollowLevel keeps the downgrade enabled exactly as long as the feature level needs it. Level 0 means that
// the level is not known yet.
func FollowLevel(ctx context.Context, server *etcdserver.EtcdServer, level int) error {
	if level == 0 {
		return nil
	}
	few := len(server.Cluster().Members()) <= 2
	wanted := level < featurelevel.EtcdStorage && (few || hasRisen(server))
	if wanted == server.DowngradeInfo().Enabled {
		return nil
	}
	// etcd's own API enables a downgrade only once the version has risen.
	versions := etcdserver.NewServerVersionAdapter(server)
	if wanted {
		if err := versions.DowngradeEnable(ctx, &heldVersion); err != nil {
			return fmt.Errorf("hold etcd at version %s: %w", heldVersion, err)
		}
		return nil
	}
	if err := versions.DowngradeCancel(ctx); err != nil {
		return fmt.Errorf("cancel etcd's downgrade: %w", err)
	}
	return nil
}

// mayLeaveSoleMember reports whether this node knows that a sole member would not raise its version wrongly.
func (m *Membership) mayLeaveSoleMember() bool {
	e := m.server()
	return m.level() >= featurelevel.EtcdStorage || e != nil && e.Server.DowngradeInfo().Enabled
}

func (m *Membership) level() int {
	if m.cfg.Level == nil {
		return featurelevel.Known
	}
	return m.cfg.Level()
}
