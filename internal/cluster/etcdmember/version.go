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

	"github.com/raftsman/raftsman/internal/featurelevel"
)

// etcd's leader raises the cluster version, and with it the storage format, as soon as every member
// reports a newer server. An older server then refuses the data. So that an upgrade can be rolled back,
// the cluster version is held until the feature level is raised:
//
//   - A member reports the held version to its peers. That leaves no state behind.
//   - A sole member asks no peer, so it has etcd's downgrade enabled instead. That setting does not
//     suit larger clusters, because no member can join while it is on.

// heldVersion is etcd's cluster version below featurelevel.EtcdStorage.
var heldVersion = version.V3_6

// reportHeldVersion answers the peers' requests for the member's version while that is held, and passes on all others.
func reportHeldVersion(server *etcdserver.EtcdServer, level func() int, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/version" || level() >= featurelevel.EtcdStorage {
			next.ServeHTTP(w, r)
			return
		}
		current := server.ClusterVersion()
		if current == nil { // a new member, which has not caught up
			current = &heldVersion
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(version.Versions{Server: heldVersion.String(), Cluster: current.String()}) // the peer asks again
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

// FollowLevel keeps the downgrade enabled exactly as long as the server is the only member, and the
// feature level holds etcd's version. Level 0 means that the level is not known yet.
func FollowLevel(ctx context.Context, server *etcdserver.EtcdServer, level int) error {
	sole := len(server.Cluster().Members()) == 1
	if sole && level == 0 {
		return nil
	}
	wanted := sole && level < featurelevel.EtcdStorage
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

func (m *Membership) level() int {
	if m.cfg.Level == nil {
		return featurelevel.Known
	}
	return m.cfg.Level()
}
