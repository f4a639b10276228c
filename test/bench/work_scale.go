package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	scaleNodes      = 12
	scalePartitions = 48 // of the topic that has the load
	largeTopic      = 1000
	// The cost of a small topic is the mean of smallSamples, each of which the nodes get smallPause to finish.
	smallSamples, smallPause = 8, 2 * time.Second
	scaleLimit               = 10 * time.Minute
	balancerWait             = 65 * time.Second // it starts a minute after the last new topic
)

// scale compares an empty cluster with the same one after e.thousands topics of largeTopic partitions.
// Then it kills, adds, drains and restarts nodes under a light load.
func scale(ctx context.Context, e *env) (figures, error) {
	f := figures{}
	if err := e.restingCosts(ctx, f, ".empty"); err != nil {
		return nil, err
	}
	if err := e.createLarge(ctx, f); err != nil {
		return nil, err
	}
	if err := pass(ctx, balancerWait); err != nil {
		return nil, err
	}
	if err := e.restingCosts(ctx, f, ""); err != nil {
		return nil, err
	}
	l, err := startSteady(ctx, e, loading{clients: 1, rate: 10 * scalePartitions, eager: true})
	if err != nil {
		return nil, err
	}
	defer l.close()
	if err := e.killAndStart(ctx, f, l); err != nil {
		return nil, err
	}
	if e.system.name != released { // no limit refers to its figures
		if err := e.operate(ctx, f); err != nil {
			return nil, err
		}
	}
	return f, l.finish(ctx)
}

// restingCosts measures an idle node, and a small topic from its creation to its first record.
func (e *env) restingCosts(ctx context.Context, f figures, suffix string) error {
	if err := errors.Join(e.awaitHealth(ctx), pass(ctx, e.cfg.settle)); err != nil {
		return err
	}
	idle, err := e.nodeCost(func() error { return pass(ctx, smallSamples*smallPause) })
	if err != nil {
		return err
	}
	cores := idle.cpu.Seconds() / idle.elapsed.Seconds()
	f["node_cores"+suffix] = cores / scaleNodes
	for _, node := range e.ps.nodes() {
		bytes, err := node.resident()
		if err != nil {
			return err
		}
		f["node_mib"+suffix] += bytes / (1 << 20) / scaleNodes
	}
	producer, err := e.client.dial(kgo.MetadataMinAge(10*time.Millisecond), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	if err != nil {
		return err
	}
	defer producer.Close()
	var took []float64
	busy, err := e.nodeCost(func() (err error) {
		for i := 0; i < smallSamples && err == nil; i++ {
			name, began := fmt.Sprint("small", suffix, "-", i), time.Now()
			if _, err = e.client.adm.CreateTopic(ctx, 3, e.client.replicas, nil, name); err == nil {
				err = producer.ProduceSync(ctx, &kgo.Record{Topic: name}).FirstErr()
			}
			took, err = append(took, millis(time.Since(began))), errors.Join(err, pass(ctx, smallPause))
		}
		return err
	})
	f["topic_ms"+suffix], f["change_ms"+suffix] = median(took), 1000*(busy.cpu.Seconds()-cores*busy.elapsed.Seconds())/smallSamples
	return err
}

// createLarge creates one topic after the other, and times the first and the last fifth of them.
func (e *env) createLarge(ctx context.Context, f figures) error {
	fifth := max(e.thousands/5, 1)
	for i := range e.thousands {
		k, began := *e.client, time.Now()
		k.topic = fmt.Sprint("large-", i)
		err := e.ps.until(ctx, k.topic, scaleLimit, func(ctx context.Context) error {
			if _, err := k.adm.CreateTopic(ctx, largeTopic, k.replicas, nil, k.topic); !errors.Is(err, kerr.TopicAlreadyExists) {
				return err
			}
			return nil
		})
		if err == nil {
			err = e.ps.until(ctx, k.topic, scaleLimit, func(ctx context.Context) error { _, err := k.leaders(ctx); return err })
		}
		if err != nil {
			return err
		}
		if i < fifth {
			f["fifth_s.first"] += time.Since(began).Seconds()
		}
		if i >= e.thousands-fifth {
			f["fifth_s"] += time.Since(began).Seconds()
		}
	}
	return nil
}

// killAndStart kills the leader of partition 0.
func (e *env) killAndStart(ctx context.Context, f figures, l *load) error {
	leaders, err := e.settled(ctx, scaleLimit)
	if err != nil {
		return err
	}
	gap, err := killing{before: time.Second, after: 3 * time.Second}.kill(ctx, e, l)
	if err != nil {
		return err
	}
	began := time.Now()
	err = e.awaitReady(ctx, e.ps.nodes()[leaders[0]])
	f["gap_ms"], f["ready_s"] = millis(gap), time.Since(began).Seconds()
	err = errors.Join(err, e.awaitHealth(ctx))
	f["healthy_s"] = time.Since(began).Seconds()
	return errors.Join(err, pass(ctx, e.cfg.settle)) // the killed process's lease expires
}

// operate adds a node, drains another and restarts a third. Each step ends when the cluster is healthy.
func (e *env) operate(ctx context.Context, f figures) error {
	nodes, began := e.ps.nodes(), time.Now()
	before, err := scrape(ctx, e.ps.etcd+"/metrics")
	timed := func(figure string, step func() error) {
		if start := time.Now(); err == nil {
			err = errors.Join(step(), e.awaitHealth(ctx))
			f[figure] = time.Since(start).Seconds()
		}
	}
	timed("add_s", func() error {
		if err := e.ps.addNode(); err != nil {
			return err
		}
		return e.awaitShare(ctx, e.ps.nodes()[scaleNodes])
	})
	timed("drain_s", func() error {
		node2 := func(verb string) error {
			_, err := output(ctx, nodes[0].Args[0], "node", verb, "2", "--http", strings.TrimPrefix(nodes[0].web(), "http://"))
			return err
		}
		if err := node2("drain"); err != nil {
			return err
		}
		return node2("undrain") // a drained node makes the cluster degraded
	})
	timed("restart_s", func() error {
		if err := nodes[2].Signal(syscall.SIGTERM); err != nil {
			return err
		}
		<-nodes[2].Done()
		return errors.Join(nodes[2].Start(), e.awaitReady(ctx, nodes[2]))
	})
	if err != nil {
		return err
	}
	after, err := scrape(ctx, e.ps.etcd+"/metrics")
	grown := func(metric string) float64 { return after[metric] - before[metric] }
	f["leases_lost"], f["etcd_mib"] = grown("etcd_debugging_server_lease_expired_total"), after["etcd_mvcc_db_total_size_in_use_in_bytes"]/(1<<20)
	f["etcd_puts_s"] = grown("etcd_mvcc_put_total") / time.Since(began).Seconds()
	f["etcd_kib_s"] = grown("etcd_debugging_mvcc_total_put_size_in_bytes") / 1024 / time.Since(began).Seconds()
	return err
}

func (p *process) web() string { return strings.TrimSuffix(p.metrics, "/metrics") }

func (e *env) awaitReady(ctx context.Context, p *process) error {
	return e.ps.until(ctx, p.Name, scaleLimit, func(ctx context.Context) error { return answers(ctx, p.web()+"/readyz") })
}

// awaitShare waits until a new node has nine tenths of its share of the replicas.
func (e *env) awaitShare(ctx context.Context, p *process) error {
	want := 0.9 * float64(int(e.client.replicas)*e.thousands*largeTopic) / (scaleNodes + 1)
	return e.ps.until(ctx, p.Name+"'s share", 2*scaleLimit, func(ctx context.Context) error {
		metrics, err := scrape(ctx, p.metrics)
		if have := metrics["raftsman_replicas"]; err == nil && have < want {
			return errors.Join(fmt.Errorf("it has %.0f replicas", have), pass(ctx, time.Second))
		}
		return err
	})
}

// awaitHealth waits until the first node and the last say that the cluster is healthy.
func (e *env) awaitHealth(ctx context.Context) (err error) {
	nodes := e.ps.nodes()
	for _, p := range slices.Concat(nodes[:1], nodes[len(nodes)-1:]) {
		err = errors.Join(err, e.ps.until(ctx, "good health", scaleLimit, func(ctx context.Context) error { return isHealthy(ctx, p.web()) }))
	}
	return err
}

func isHealthy(ctx context.Context, web string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, web+"/health.json", nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var report struct {
		State    string
		Findings []struct{ What string }
	}
	if err := json.NewDecoder(resp.Body).Decode(&report); err != nil || report.State == "healthy" {
		return err
	}
	return fmt.Errorf("%.500s", fmt.Sprint(report))
}
