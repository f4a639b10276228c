package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

const mirrorWorkload = "mirror"

// A migration is what all rounds of the workload mirror share, beside the target's nodes.
type migration struct {
	source   []string          // addresses of Kafka
	worker   connectWorker     // "" if MirrorMaker is not measured
	backlogs map[int][]*ledger // by number of partitions
}

// startMigration starts one Kafka broker and MirrorMaker, and adds them to the target's processes.
func startMigration(ctx context.Context, cfg *config, target *deployment) (*migration, error) {
	ps := &processes{dir: filepath.Join(target.ps.dir, "source")}
	if err := os.Mkdir(ps.dir, 0o755); err != nil {
		return nil, err
	}
	source, err := startKafka(ctx, cfg, ps, 1, 0)
	for _, p := range ps.all {
		p.role = "source"
		target.ps.all = append(target.ps.all, p)
	}
	if err != nil {
		return nil, err
	}
	defer source.close()
	m := &migration{source: source.addrs, backlogs: make(map[int][]*ledger)}
	if slices.ContainsFunc(cfg.systems, func(s *system) bool { return s.name == mirrorMaker }) {
		m.worker, err = startConnectWorker(ctx, cfg, target)
	}
	return m, err
}

// mirroring copies a backlog from Kafka. The first round of each size writes it, and warms up.
func mirroring(ctx context.Context, e *env) (f figures, err error) {
	if e.migration == nil {
		if e.migration, err = startMigration(ctx, e.cfg, e.deployment); err != nil {
			return nil, err
		}
	}
	m := e.migration
	source, err := newKafkaClient(m.source, 1, nil)
	if err != nil {
		return nil, err
	}
	defer source.close()
	source.topic = fmt.Sprint("backlog-", e.partitions)
	if m.backlogs[e.partitions] == nil {
		if err := m.prepare(ctx, e, source); err != nil {
			return nil, err
		}
		m.backlogs[e.partitions] = e.ledgers
	}
	e.ledgers = m.backlogs[e.partitions] // the backlog has no gaps, so MirrorMaker keeps its offsets too
	if e.system.name == mirrorMaker {
		return copyBacklog(ctx, e, source, m.worker.copyTopic)
	}
	return copyBacklog(ctx, e, source, mirrorTopic)
}

// prepare writes a backlog, and has MirrorMaker copy it repeatedly for -jvm-warm.
func (m *migration) prepare(ctx context.Context, e *env, source *kafkaClient) error {
	atSource := *e
	atSource.deployment = &deployment{ps: e.ps, client: source}
	if err := atSource.createWithDefaults(ctx); err != nil {
		return err
	}
	if _, err := writeBacklog(ctx, &atSource, e.cfg.readBytes); err != nil {
		return err
	}
	for started := time.Now(); m.worker != "" && time.Since(started) < e.cfg.jvmWarm; {
		f, err := copyBacklog(ctx, e, source, m.worker.copyTopic)
		if err != nil {
			return fmt.Errorf("warm up: %w", err)
		}
		fmt.Fprintf(os.Stderr, "warm-up of %s in %s: rate=%.0f mirrormaker_us=%s\n", mirrorMaker, e.workload, f["rate"], number(f["mirrormaker_us"]))
		if err := e.empty(ctx); err != nil {
			return err
		}
		syscall.Sync()
	}
	return nil
}

// createWithDefaults creates the topic without settings, and waits for its replicas.
func (e *env) createWithDefaults(ctx context.Context) error {
	if _, err := e.client.adm.CreateTopic(ctx, int32(e.partitions), e.client.replicas, nil, e.client.topic); err != nil {
		return fmt.Errorf("create topic %s: %w", e.client.topic, err)
	}
	_, err := e.settled(ctx, 3*time.Minute)
	return err
}

// A copier starts to copy the source's topic. After stop, the copy is an ordinary topic.
type copier func(ctx context.Context, e *env, source *kafkaClient) (stop func() error, err error)

// mirrorTopic creates a mirror, and returns once all its partitions have leaders.
func mirrorTopic(ctx context.Context, e *env, source *kafkaClient) (stop func() error, err error) {
	web, err := url.Parse(e.ps.nodes()[0].metrics)
	if err != nil {
		return nil, err
	}
	run := func(verb string, flags ...string) error {
		args := append([]string{"mirror", verb, "bench", "--http", web.Host}, flags...)
		if out, err := exec.CommandContext(ctx, e.cfg.binary("raftsman"), args...).CombinedOutput(); err != nil {
			return fmt.Errorf("raftsman mirror %s: %w: %s", verb, err, out)
		}
		return nil
	}
	if err := run("create", "--from", source.addrs[0], "--topics", source.topic, "--replication-factor", fmt.Sprint(e.client.replicas)); err != nil {
		return nil, err
	}
	_, err = e.settled(ctx, 3*time.Minute)
	return func() error { return errors.Join(run("promote", "--force", "--yes"), run("delete", "--yes")) }, err
}

// copyBacklog copies all records, and measures from 10% of them to 80%: by then all partitions
// have started, and few of the copier's threads have finished.
func copyBacklog(ctx context.Context, e *env, source *kafkaClient, start copier) (figures, error) {
	target, err := newKafkaClient(e.client.addrs, 1, nil) // the old client has cached the previous copy's metadata
	if err != nil {
		return nil, err
	}
	e.client.close()
	target.topic, e.client, e.used = source.topic, target, usage{}
	stop, err := start(ctx, e, source)
	if err != nil {
		return nil, err
	}
	total := int64(e.ledgers[0].acked) * int64(e.partitions)
	from, err := awaitCopied(ctx, e, total/10)
	if err != nil {
		return nil, err
	}
	var to int64
	if err := e.measure(func() (err error) {
		to, err = awaitCopied(ctx, e, total*8/10)
		return err
	}); err != nil {
		return nil, err
	}
	if to == from {
		return nil, errors.New("the copy was too short to measure: raise -read-bytes")
	}
	if copied, err := awaitCopied(ctx, e, total); err != nil || copied != total {
		return nil, errors.Join(err, fmt.Errorf("the copy has %d records, want %d", copied, total))
	}
	n, cpu := float64(to-from), e.used.Roles
	f := e.perMessage(uint64(n))
	f["copy_mib_s"], f["measured"] = f["rate"]*float64(e.cfg.size)/(1<<20), n/float64(total)
	f["source_us"], f["mirrormaker_us"], f["target_us"] = cpu["source"]*1e6/n, cpu[mirrorMaker]*1e6/n, (cpu["node"]+cpu["etcd"])*1e6/n
	return f, stop()
}

// awaitCopied returns the number of committed records in the target, once it is at least want.
func awaitCopied(ctx context.Context, e *env, want int64) (copied int64, err error) {
	err = e.ps.until(ctx, "the copy", backlogTimeout, func(ctx context.Context) error {
		if err := pass(ctx, 50*time.Millisecond); err != nil { // polling takes CPU from the copy
			return err
		}
		ends, err := e.client.adm.ListEndOffsets(ctx, e.client.topic)
		copied = 0
		for _, end := range ends[e.client.topic] {
			copied += end.Offset
		}
		if err = errors.Join(err, ends.Error()); err == nil && copied < want {
			err = fmt.Errorf("%d of %d records", copied, want)
		}
		return err
	})
	return copied, err
}
