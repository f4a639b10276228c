package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/testkit/testminio"
)

const (
	// parallelDownloads is the concurrency of the parallel baseline. The other has one request at a time.
	parallelDownloads = 8
	// leastSegment is the size below which an active segment stays local.
	leastSegment   = 1 << 20
	defaultSegment = 256 << 20
)

// replacing measures the rebuild of a node that keeps half of -read-bytes, of a history of so many
// times -read-bytes.
func replacing(times int64) func(context.Context, *env) (figures, error) {
	return func(ctx context.Context, e *env) (figures, error) {
		local := e.cfg.readBytes / 2 / int64(e.partitions)
		segment := max(local/4, leastSegment)
		if err := errors.Join(e.setBytes(ctx, "segment.bytes", segment), e.setBytes(ctx, "local.retention.bytes", local)); err != nil {
			return nil, err
		}
		if _, err := writeBacklog(ctx, e, times*e.cfg.readBytes); err != nil {
			return nil, err
		}
		if err := e.awaitEviction(ctx, local+segment); err != nil {
			return nil, err
		}
		r, err := stopLastNode(ctx, e)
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
		f["local_mib"] = float64(r.bytes) / (1 << 20)
		return f, nil
	}
}

// readRemote compares one consumer of evicted records with downloads of the same objects.
func readRemote(ctx context.Context, e *env) (figures, error) {
	store, gib := e.ps.store, float64(e.cfg.readBytes)/(1<<30)
	if err := e.setBytes(ctx, "segment.bytes", min(max(e.cfg.readBytes/parallelDownloads, leastSegment), defaultSegment)); err != nil {
		return nil, err
	}
	store.puts.Store(0)
	store.others.Store(0)
	b, err := writeBacklog(ctx, e, e.cfg.readBytes)
	if err != nil {
		return nil, err
	}
	if err := e.setBytes(ctx, "local.retention.bytes", 0); err != nil {
		return nil, err
	}
	if err := e.awaitEviction(ctx, leastSegment); err != nil {
		return nil, err
	}
	puts, gets := store.puts.Load(), store.others.Load()
	// Otherwise only the first measurement would wait for the store's disk.
	if _, err := downloadSegments(ctx, store.addr(), parallelDownloads); err != nil {
		return nil, err
	}
	if err := e.emptyCaches(ctx); err != nil {
		return nil, err
	}
	store.others.Store(0)
	if err := e.measure(func() error { return b.readWith(ctx, 1) }); err != nil {
		return nil, err
	}
	f := e.perMessage(b.consumed.Load())
	f["write_puts_gib"], f["write_gets_gib"], f["read_gets_gib"] = float64(puts)/gib, float64(gets)/gib, float64(store.others.Load())/gib
	f["read_mib_s"] = gib * 1024 / e.used.Seconds
	for name, atOnce := range map[string]int{"sequential": 1, "parallel": parallelDownloads} {
		rate, err := downloadSegments(ctx, store.addr(), atOnce)
		if err != nil {
			return nil, fmt.Errorf("%s download: %w", name, err)
		}
		f[name+"_mib_s"], f["of_"+name] = rate, f["read_mib_s"]/rate
	}
	return f, nil
}

// setBytes changes a setting of the topic.
func (e *env) setBytes(ctx context.Context, name string, bytes int64) error {
	all, err := e.client.adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: new(strconv.FormatInt(bytes, 10))}}, topic)
	for _, r := range all {
		err = errors.Join(err, r.Err)
	}
	if err != nil {
		return fmt.Errorf("set %s: %w", name, err)
	}
	return nil
}

// awaitEviction waits until no node has more than so many bytes in any partition's segments.
func (e *env) awaitEviction(ctx context.Context, limit int64) error {
	defer syscall.Sync()
	return e.ps.until(ctx, "the eviction", backlogTimeout, func(context.Context) error {
		sizes, err := partitionBytes(e.ps)
		for dir, bytes := range sizes {
			if bytes > limit {
				return fmt.Errorf("%s has %d bytes", dir, bytes)
			}
		}
		return err
	})
}

// partitionBytes returns the size of all nodes' segments, by directory.
func partitionBytes(ps *processes) (sizes map[string]int64, err error) {
	sizes = make(map[string]int64)
	for _, node := range ps.nodes() {
		err = errors.Join(err, eachSegment(filepath.Join(ps.dir, node.Name), func(name string, bytes int64) error {
			sizes[filepath.Dir(name)] += bytes
			return nil
		}))
	}
	return sizes, err
}

// emptyCaches restarts the nodes, which remember the indexes that they have uploaded.
func (e *env) emptyCaches(ctx context.Context) error {
	for _, node := range e.ps.nodes() {
		node.Kill()
		if err := node.Start(); err != nil {
			return err
		}
	}
	if _, err := e.settled(ctx, time.Minute); err != nil {
		return err
	}
	return pass(ctx, e.cfg.warm)
}

// downloadSegments reads each segment object with one request, discards it, and returns MiB a second.
func downloadSegments(ctx context.Context, addr string, atOnce int) (float64, error) {
	client, err := testminio.Client(addr)
	if err != nil {
		return 0, err
	}
	var names []string
	var bytes int64
	for o := range client.ListObjectsIter(ctx, testminio.Bucket, minio.ListObjectsOptions{Recursive: true}) {
		if o.Err != nil {
			return 0, o.Err
		}
		if path.Ext(o.Key) == ".log" {
			names, bytes = append(names, o.Key), bytes+o.Size
		}
	}
	if len(names) < atOnce {
		return 0, fmt.Errorf("there are only %d objects for %d downloads: raise -read-bytes", len(names), atOnce)
	}
	var downloads errgroup.Group
	downloads.SetLimit(atOnce)
	began := time.Now()
	for _, name := range names {
		downloads.Go(func() error {
			body, _, _, err := minio.Core{Client: client}.GetObject(ctx, testminio.Bucket, name, minio.GetObjectOptions{})
			if err != nil {
				return err
			}
			defer body.Close()
			_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, body, new(copyBuffer)[:]) // Discard's own buffer is small
			return err
		})
	}
	err = downloads.Wait()
	return float64(bytes) / (1 << 20) / time.Since(began).Seconds(), err
}
