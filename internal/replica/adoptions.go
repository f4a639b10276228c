package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// What a recovery takes over from tiered storage can be too large for etcd. It stays in a file on the
// survivor's node, from before the decision is recorded until the new replica has its first manifest.

const maxAdoptionsFile = 64 << 20

type adoptionsFile struct {
	Plans []partition.Adoption `json:"plans"`
}

func (r *Manager) adoptionsPath(note *cluster.Recovery) string {
	return vfs.Join(filepath.Dir(r.dir), fmt.Sprintf("recovery-%d-%d.json", note.Into, note.At.UnixNano()))
}

// Survivor describes what this node has of a partition, in a replica or as an earlier copy.
func (r *Manager) Survivor(id partition.Identity) (s partition.Survivor) {
	var life int64
	if c, ok := r.earlier(id); ok && !c.Corrupt {
		s, life = c.Manifest.Survivor(), c.Manifest.Log.Life()
	}
	if p, ok := r.Get(idOf(id)); ok {
		if open := p.Tier().Survivor(); (Seed{p.Storage().Life(), open.Next}).rank() >= (Seed{life, s.Next}).rank() {
			return open
		}
	}
	return s
}

// SaveAdoptions durably stores the plans of a recovery that is about to be recorded.
func (r *Manager) SaveAdoptions(note *cluster.Recovery, plans []partition.Adoption) error {
	b, err := json.Marshal(adoptionsFile{plans})
	if err != nil || len(plans) == 0 {
		return err
	}
	if len(b) > maxAdoptionsFile/2 { // the records matter more than their producers' sequences
		for i := range plans {
			plans[i].Producers = nil
		}
		if b, err = json.Marshal(adoptionsFile{plans}); err != nil {
			return err
		}
	}
	return vfs.WriteSealed(r.Fs, r.adoptionsPath(note), b)
}

// DropAdoptions removes the plans of a recovery that is complete or was refused.
func (r *Manager) DropAdoptions(note *cluster.Recovery) error {
	if err := r.Fs.Remove(r.adoptionsPath(note)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// adoptions returns the plans of a recovery, or nil.
func (r *Manager) adoptions(note *cluster.Recovery) (*partition.Adoptions, error) {
	var f adoptionsFile
	b, err := vfs.ReadSealed(r.Fs, r.adoptionsPath(note), maxAdoptionsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err == nil {
		err = json.Unmarshal(b, &f)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; removing %s lets the recovery go on, but gives up the records that are only in tiered storage", err, r.adoptionsPath(note))
	}
	return &partition.Adoptions{Plans: f.Plans, Logger: r.log}, nil
}
