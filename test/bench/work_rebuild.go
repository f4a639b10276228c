package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

const rebuildTimeout = 30 * time.Minute

// rebuild compares the rebuild of a node in an idle cluster with a local copy of its segments.
func rebuild(ctx context.Context, e *env) (figures, error) {
	r, err := stopFilledNode(ctx, e)
	if err != nil {
		return nil, err
	}
	copying, err := r.timeCopy()
	if err != nil {
		return nil, err
	}
	if err := r.emptyDisk(); err != nil {
		return nil, err
	}
	f, err := r.run(ctx)
	if err != nil {
		return nil, err
	}
	f["copy_s"], f["of_copy"] = copying.Seconds(), copying.Seconds()/f["rebuild_s"]
	return f, nil
}

// A starter starts a load.
type starter func(context.Context, *env) (*load, error)

func startSingles(ctx context.Context, e *env) (*load, error) {
	return startLoad(ctx, e, loading{window: 1, clients: e.cfg.clients, linger: linger})
}

// besideRebuild measures producers' latency while a node is down, and then while it is rebuilt.
func (start starter) besideRebuild(ctx context.Context, e *env) (figures, error) {
	r, err := stopFilledNode(ctx, e)
	if err != nil {
		return nil, err
	}
	if err := r.emptyDisk(); err != nil {
		return nil, err
	}
	l, err := start(ctx, e)
	if err != nil {
		return nil, err
	}
	defer l.close()
	if err := e.warmUp(ctx, l); err != nil {
		return nil, err
	}
	before, during := new(histogram), new(histogram)
	l.latency.Store(before)
	if err := pass(ctx, e.cfg.round); err != nil {
		return nil, err
	}
	l.latency.Store(during)
	f, err := r.run(ctx)
	l.latency.Store(new(histogram))
	if err != nil {
		return nil, err
	}
	f["p50_ms"], f["p99_ms"], f["p99_ms.alone"] = millis(during.quantile(0.5)), millis(during.quantile(0.99)), millis(before.quantile(0.99))
	return f, l.finish(ctx)
}

// A replacement is a stopped node that gets an empty disk.
type replacement struct {
	*env
	node  *process
	dir   string
	bytes int64 // of its segments when it stopped
}

// stopFilledNode writes -read-bytes and stops the last node.
func stopFilledNode(ctx context.Context, e *env) (r replacement, err error) {
	if e.system.jvm() {
		return r, errors.New("only raftsman's nodes are rebuilt: append @raftsman to the workload")
	}
	if _, err := writeBacklog(ctx, e, e.cfg.readBytes); err != nil {
		return r, err
	}
	return stopLastNode(ctx, e)
}

func stopLastNode(ctx context.Context, e *env) (r replacement, err error) {
	if _, err := e.settled(ctx, rebuildTimeout); err != nil {
		return r, err
	}
	nodes := e.ps.nodes()
	node := nodes[len(nodes)-1]
	if err := node.Signal(syscall.SIGTERM); err != nil {
		return r, err
	}
	select {
	case <-node.Done():
	case <-ctx.Done():
		return r, context.Cause(ctx)
	}
	r = replacement{env: e, node: node, dir: filepath.Join(e.ps.dir, node.Name)}
	if r.bytes, err = r.segmentBytes(); err == nil && r.bytes == 0 {
		err = fmt.Errorf("%s has no segments", r.dir)
	}
	return r, err
}

func eachSegment(dir string, f func(path string, bytes int64) error) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".log" || filepath.Base(filepath.Dir(path)) == "staged" {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		return f(path, info.Size())
	})
}

func (r replacement) segmentBytes() (bytes int64, err error) {
	err = eachSegment(r.dir, func(_ string, size int64) error {
		bytes += size
		return nil
	})
	return bytes, err
}

// timeCopy copies the segments one after another. It leaves out the write-ahead log, as a rebuild does.
func (r replacement) timeCopy() (time.Duration, error) {
	target := r.dir + "-copy"
	syscall.Sync()
	began := time.Now()
	err := eachSegment(r.dir, func(path string, _ int64) error { return copyDurably(path, target+path[len(r.dir):]) })
	took := time.Since(began)
	return took, errors.Join(err, os.RemoveAll(target))
}

func copyDurably(from, to string) error {
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	dst, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, src)
	return errors.Join(err, dst.Sync(), dst.Close())
}

func (r replacement) emptyDisk() error {
	defer syscall.Sync()
	return os.RemoveAll(r.dir)
}

// run measures from the node's start until it is in sync in every partition.
func (r replacement) run(ctx context.Context) (figures, error) {
	began := time.Now()
	if err := r.node.Start(); err != nil {
		return nil, err
	}
	var took time.Duration
	err := r.measure(func() error {
		return r.ps.until(ctx, "the rebuild", rebuildTimeout, func(ctx context.Context) error {
			if _, err := r.client.leaders(ctx); err != nil {
				return err
			}
			took = time.Since(began)
			bytes, err := r.segmentBytes()
			if err == nil && bytes < r.bytes*99/100 { // the newest records may be in the write-ahead log only
				err = fmt.Errorf("%s counts as in sync with %d of %d bytes", r.node.Name, bytes, r.bytes)
			}
			return err
		})
	})
	return figures{"rebuild_s": took.Seconds(), "rebuild_mib_s": float64(r.bytes) / (1 << 20) / took.Seconds(), "server_cores": r.used.servers() / r.used.Seconds}, err
}
