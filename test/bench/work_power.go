package main

import (
	"context"
	"errors"
	"time"
)

// powerCut takes the disk from all of a system's processes in the middle of a pipelined load,
// and starts them again on what is left of it. Whether all that was acknowledged is there, the
// end of each round shows. The figures are of the time before the cut.
func powerCut(ctx context.Context, e *env) (figures, error) {
	l, err := startLoad(ctx, e, loading{window: e.cfg.window, clients: e.cfg.clients})
	if err != nil {
		return nil, err
	}
	defer l.close()
	f, err := e.steady(ctx, l)
	if err != nil {
		return nil, err
	}
	if err := e.disk.powerOff(); err != nil {
		return nil, err
	}
	e.ps.stop()
	if err := errors.Join(e.disk.unmount(), e.disk.mount(ctx)); err != nil {
		return nil, err
	}
	began := time.Now()
	for _, p := range e.ps.all {
		if err := p.Start(); err != nil {
			return nil, err
		}
	}
	if _, err := e.settled(ctx, 5*time.Minute); err != nil {
		return nil, err
	}
	f["restart_s"] = time.Since(began).Seconds()
	return f, l.finish(ctx)
}
