package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// A deployment is a started system.
type deployment struct {
	ps      *processes
	disk    *disk // nil unless the workload wants one of its own
	client  *kafkaClient
	warmth  warmth
	flushes bool // see setFlushing

	migration *migration // nil outside the workload mirror
}

func deploy(ctx context.Context, cfg *config, s *system, w *workload) (*deployment, error) {
	dir, err := os.MkdirTemp(cfg.dir, "round-")
	if err != nil {
		return nil, err
	}
	d := &deployment{ps: &processes{dir: dir}}
	if w.large {
		d.ps.moreNodes = scaleNodes - 3
	}
	if w.limited {
		d.ps.limits = &cfg.volume
	}
	if w.ownDisk {
		d.disk, err = newDisk(ctx, cfg, dir, cfg.room())
	} else if cfg.fs != "" {
		d.ps.newDisk = func(dir string) (*disk, error) { return newDisk(ctx, cfg, dir, cfg.retain+2*nodeOverhead) }
	}
	if err == nil {
		d.client, err = s.start(ctx, cfg, d.ps)
	}
	if err != nil {
		d.remove()
		return nil, err
	}
	return d, nil
}

// remove stops the system and deletes its data.
func (d *deployment) remove() {
	if d.client != nil {
		d.client.close()
	}
	d.ps.stop()
	for _, v := range d.ps.volumes {
		v.remove()
	}
	for _, own := range d.ps.disks {
		own.remove()
	}
	if d.disk != nil {
		d.disk.remove()
	}
	_ = os.RemoveAll(d.ps.dir) // it is scratch
}

// empty deletes the topic, and waits until its files are gone.
func (d *deployment) empty(ctx context.Context) error {
	if _, err := d.client.adm.DeleteTopic(ctx, d.client.topic); err != nil {
		return err
	}
	pattern := topic + "-*" // Kafka's partitions
	if d.migration != nil {
		pattern = "partitions/*/*/log" // those in raftsman's shards
	}
	return d.ps.until(ctx, "the topic's deletion", 5*time.Minute, func(context.Context) error {
		left, err := filepath.Glob(filepath.Join(d.ps.dir, "*", pattern))
		if err == nil && len(left) > 0 {
			err = fmt.Errorf("%d directories are left", len(left))
		}
		return err
	})
}

// standby holds Kafka's brokers between their rounds, idle and empty, because a JVM takes minutes
// to warm up. The key is standbyKey. A nil standby keeps nothing.
type standby map[string]*deployment

// standbyKey is equal for rounds that share their processes, and "" for the others.
func standbyKey(w *choice, s *system) string {
	if w.mirrors {
		return mirrorWorkload
	}
	return s.brokers
}

// take returns a started system without partitions. The caller ends its use with release.
func (kept standby) take(ctx context.Context, cfg *config, w *choice, s *system) (*deployment, error) {
	defer syscall.Sync() // the last round's writes and deletions must not slow this one down
	if d := kept[standbyKey(w, s)]; d != nil && !w.fresh {
		delete(kept, standbyKey(w, s))
		return d, nil
	}
	return deploy(ctx, cfg, s, w.workload)
}

// release keeps a deployment for its next round, or removes it.
func (kept standby) release(ctx context.Context, d *deployment, w *choice, s *system, failed bool) {
	if kept != nil && standbyKey(w, s) != "" && !w.fresh && !failed {
		err := d.empty(ctx)
		if err == nil {
			kept[standbyKey(w, s)] = d
			return
		}
		fmt.Fprintf(os.Stderr, "%s is started again for its next round: %v\n", s.name, err)
	}
	d.remove()
}

func (kept standby) remove() {
	for _, d := range kept {
		d.remove()
	}
}

// roles adds the processes on standby to a round's, so that their CPU counts as that of others.
func (kept standby) roles(ps *processes) map[int]string {
	roles := ps.roles()
	for _, d := range kept {
		for pid := range d.ps.roles() {
			roles[pid] = ""
		}
	}
	return roles
}
