package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// beside counts a pipelined load by itself, and then while harm goes on, until its context
// ends. The figures are those of the second span; "kept" is its part of the first one's rate.
func beside(ctx context.Context, e *env, harm func(context.Context) error) (figures, error) {
	l, err := startLoad(ctx, e, loading{window: e.cfg.window, clients: e.cfg.clients})
	if err != nil {
		return nil, err
	}
	return besideLoad(ctx, e, l, harm)
}

// besideLoad is beside for a running load, which it ends.
func besideLoad(ctx context.Context, e *env, l *load, harm func(context.Context) error) (figures, error) {
	defer l.close()
	alone, err := e.steady(ctx, l)
	if err != nil {
		return nil, err
	}
	e.used = usage{}
	harming, stop := context.WithCancel(ctx)
	harmed := make(chan error)
	go func() { harmed <- harm(harming) }()
	f, err := e.steady(ctx, l)
	stop()
	if err := errors.Join(err, <-harmed); err != nil {
		return nil, err
	}
	f["kept"], f["p99_ms.alone"] = f["rate"]/alone["rate"], alone["p99_ms"]
	return f, l.finish(ctx)
}

// farBehind has a consumer read partition 0 from the disk, as fast as it can, beside producers.
func farBehind(ctx context.Context, e *env) (figures, error) {
	var read atomic.Uint64
	var reading time.Duration
	f, err := beside(ctx, e, func(ctx context.Context) error {
		defer func(began time.Time) { reading = time.Since(began) }(time.Now())
		for ctx.Err() == nil {
			start, end, err := e.client.offsets(ctx, 0)
			if err == nil {
				err = dropPageCache()
			}
			if err == nil {
				left := (end - start) / 2 // the older half: the newest is in the servers' memory
				err = e.client.consume(ctx, 0, kgo.NewOffset().AtStart(), func(int64, []byte) bool {
					read.Add(1)
					left--
					return left > 0
				})
			}
			if err != nil && ctx.Err() == nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	f["consumed"] = float64(read.Load()) / reading.Seconds()
	return f, nil
}

// A slow follower runs for slowRuns, then stands still for slowStands, which is too short for
// any of the systems to take it for dead.
const slowRuns, slowStands = 20 * time.Millisecond, 80 * time.Millisecond

// slowFollower lets a follower of partition 0 run for a fifth of the time.
func slowFollower(ctx context.Context, e *env) (figures, error) {
	leaders, err := e.settled(ctx, time.Minute)
	if err != nil {
		return nil, err
	}
	nodes := e.ps.nodes()
	slow := nodes[(leaders[0]+1)%len(nodes)]
	return beside(ctx, e, func(ctx context.Context) error {
		for pass(ctx, slowRuns) == nil {
			stopped := slow.Signal(syscall.SIGSTOP)
			_ = pass(ctx, slowStands) // it goes on either way
			if err := errors.Join(stopped, slow.Signal(syscall.SIGCONT)); err != nil {
				return fmt.Errorf("slow %s down: %w", slow.Name, err)
			}
		}
		return nil
	})
}
