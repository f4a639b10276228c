package main

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// A tally is what the servers have counted by some time.
type tally struct {
	epochs                     map[int32]int32 // by partition
	records, entries, requests float64         // 0 without raftsman's metrics
	uploaded                   int64           // bytes, to tiered storage
	at                         time.Time
	writes, bytes              float64 // the mean of the limited volumes
	counts                     counts
}

func (e *env) tally(ctx context.Context) (t tally, err error) {
	partitions, err := e.client.metadata(ctx)
	if err != nil {
		return t, fmt.Errorf("ask for leader epochs: %w", err)
	}
	t.epochs = make(map[int32]int32, len(partitions))
	for _, p := range partitions {
		t.epochs[p.Partition] = p.LeaderEpoch
	}
	if e.ps.store != nil {
		t.uploaded = e.ps.store.uploaded.Load()
	}
	t.at = time.Now()
	for _, v := range e.ps.volumes {
		writes, bytes, err := v.written()
		if err != nil {
			return t, err
		}
		t.writes += float64(writes) / float64(len(e.ps.volumes))
		t.bytes += float64(bytes) / float64(len(e.ps.volumes))
	}
	t.counts = counts{}
	if err := t.counts.addPeerWrites(ctx, e.ps.peerPorts); err != nil {
		return t, err
	}
	for _, d := range e.ps.disks {
		writes, bytes, err := d.written()
		if err != nil {
			return t, err
		}
		t.counts["device_writes"] += float64(writes) / float64(len(e.ps.disks))
		t.counts["device_mb_s"] += float64(bytes) / 1e6 / float64(len(e.ps.disks))
	}
	for _, p := range e.ps.nodes() {
		if err := t.counts.addProcess(p.PID()); err != nil {
			return t, err
		}
		if p.metrics == "" {
			continue
		}
		m, err := scrape(ctx, p.metrics)
		if err != nil {
			return t, err
		}
		t.counts.addMetrics(m)
		t.records += m["raftsman_committed_records_total"]
		t.entries += m["raftsman_commit_seconds_count"]
		t.requests += m[`raftsman_kafka_requests_total{api="Produce"}`]
	}
	return t, nil
}

// since adds to f what has happened after an earlier tally.
func (t tally) since(before tally, f figures) {
	f["leader_changes"] = 0
	for partition, epoch := range t.epochs {
		if epoch != before.epochs[partition] {
			f["leader_changes"]++
		}
	}
	seconds := t.at.Sub(before.at).Seconds()
	for name, n := range t.counts {
		f[name] = (n - before.counts[name]) / seconds
	}
	if t.writes > 0 {
		f["volume_writes"], f["volume_mb_s"] = (t.writes-before.writes)/seconds, (t.bytes-before.bytes)/1e6/seconds
	}
	if records := t.records - before.records; t.entries > before.entries && t.requests > before.requests {
		f["per_entry"], f["per_request"] = records/(t.entries-before.entries), records/(t.requests-before.requests)
	}
}

// scrape returns a process's metrics by name, with their labels.
func scrape(ctx context.Context, url string) (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", url, resp.Status)
	}
	all := make(map[string]float64)
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		name, text, _ := strings.Cut(lines.Text(), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			all[name] = value
		}
	}
	return all, lines.Err()
}
