package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	diskName    = "view.json"
	diskFormat  = 1
	maxDiskSize = 1 << 30
)

// diskView is view.json, or one of its change files (disk_changes.go).
type diskView struct {
	Format        int       `json:"format"`
	Base          string    `json:"base"`
	EtcdClusterID string    `json:"etcd_cluster_id"` // hex, as etcdctl prints it
	Revision      int64     `json:"revision"`
	Frozen        string    `json:"frozen,omitempty"`
	Sticky        bool      `json:"sticky,omitempty"`
	Seen          time.Time `json:"seen,omitzero"`     // when etcd was last seen to hold it
	Series        string    `json:"changes,omitempty"` // of the change files that follow view.json
	Deleted       []string  `json:"deleted,omitempty"` // keys that a change file removes
	Keys          []diskKey `json:"keys"`
}

type diskKey struct {
	Key            string          `json:"key"` // below the base
	Value          json.RawMessage `json:"value,omitempty"`
	Bytes          []byte          `json:"bytes,omitempty"` // instead of Value when that is no JSON
	CreateRevision int64           `json:"create_revision"`
	ModRevision    int64           `json:"mod_revision"`
	Lease          int64           `json:"lease,omitempty"`
	Good           json.RawMessage `json:"last_good,omitempty"` // the last value that made sense
	Gone           bool            `json:"gone,omitempty"`      // etcd has no such key, and should
}

// picture is what is saved, and what loading gives back.
type picture struct {
	memory
	items   map[string]item
	base    string // that was read
	series  string
	deleted []string
}

func encodePicture(keys Keys, p picture) ([]byte, error) {
	dv := diskView{
		Format: diskFormat, Base: keys.base, EtcdClusterID: strconv.FormatUint(p.etcdID, 16), Series: p.series, Deleted: p.deleted,
		Revision: p.revision, Frozen: p.frozen, Sticky: p.sticky, Seen: p.at.UTC().Truncate(time.Second),
	}
	return encodeView(dv, p.items)
}

func decodePicture(keys Keys, data []byte) (p picture, err error) {
	dv, err := decodeView(data)
	if err != nil {
		return p, err
	}
	if dv.Format != diskFormat {
		return p, fmt.Errorf("format %d", dv.Format)
	}
	if keys.base != "" && dv.Base != keys.base {
		return p, fmt.Errorf("%w: it is of %s, not of %s", errForeign, dv.Base, keys.base)
	}
	if p.etcdID, err = strconv.ParseUint(dv.EtcdClusterID, 16, 64); err != nil {
		return p, fmt.Errorf("etcd_cluster_id: %w", err)
	}
	p.revision, p.frozen, p.sticky, p.at = dv.Revision, dv.Frozen, dv.Sticky, dv.Seen
	p.base, p.series, p.deleted = dv.Base, dv.Series, dv.Deleted
	p.items = make(map[string]item, len(dv.Keys))
	for _, dk := range dv.Keys {
		value := []byte(dk.Value)
		if dk.Value == nil {
			value = dk.Bytes
		}
		p.items[dk.Key] = item{value: value, createRevision: dk.CreateRevision, modRevision: dk.ModRevision, lease: dk.Lease, good: dk.Good, gone: dk.Gone}
	}
	return p, nil
}

var (
	// errDamaged is a view.json that can't be read as what it is.
	errDamaged = errors.New("damaged")
	// errForeign is a sound view.json of another cluster.
	errForeign = errors.New("this is another cluster's view")
)

// LastEtcd is the cluster id of the etcd that a data directory's view.json is from; 0 when
// there is none that can be read.
func LastEtcd(fsys vfs.FS, dir string, keys Keys) uint64 {
	p, _, err := readPicture(fsys, dir, keys)
	if err != nil {
		return 0 // the node says why
	}
	return p.etcdID
}

// SavedAssignments returns the valid assignments in a data directory's view.json, of whichever
// cluster it is.
func SavedAssignments(fsys vfs.FS, dir string) (map[TopicPartition]Assignment, error) {
	p, _, err := readPicture(fsys, dir, Keys{})
	all := make(map[TopicPartition]Assignment)
	for rel, it := range p.items {
		if k := parseKey(rel); k.kind == kindAssignment {
			if a, err := decode(it.value, (*Assignment).check); err == nil {
				all[k.tp] = a
			}
		}
	}
	return all, err
}

// SavedView returns the view in a data directory, of whichever cluster it is. Its Meta is nil if
// none was saved. The directory's node may be running.
func SavedView(fsys vfs.FS, dir string) (*View, error) {
	p, _, err := readPicture(fsys, dir, Keys{})
	if err != nil {
		return nil, err
	}
	saved := testimony{pic: p}
	return saved.view(Keys{base: p.base}), nil
}

// readViewFile reads view.json or a change file; ok is false when there is none. Zero keys match any cluster.
func readViewFile(fsys vfs.FS, name string, keys Keys) (p picture, ok bool, err error) {
	f, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return p, false, nil
	}
	if err != nil {
		return p, false, fmt.Errorf("open the view: %w", err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return p, false, fmt.Errorf("read %s: %w", name, err)
	}
	if size > maxDiskSize {
		return p, false, fmt.Errorf("%s: %d bytes: %w", name, size, errDamaged)
	}
	data := make([]byte, size)
	if n, err := f.ReadAt(data, 0); n < len(data) && err != nil {
		if vfs.Unreadable(err) {
			err = fmt.Errorf("%w: %w", errDamaged, err)
		}
		return p, false, fmt.Errorf("read %s: %w", name, err)
	}
	if !vfs.Whole(data) {
		return p, false, fmt.Errorf("%s: %w: its checksum is wrong", name, errDamaged)
	}
	p, err = decodePicture(keys, data)
	if errors.Is(err, errForeign) {
		return p, false, fmt.Errorf("%s: %w", name, err)
	}
	if err != nil {
		return p, false, fmt.Errorf("%s: %w: %w", name, errDamaged, err)
	}
	return p, true, nil
}
