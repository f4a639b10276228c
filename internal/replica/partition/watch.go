package partition

// Watcher is notified of a change in a partition. Ring is called with locks held, and must neither
// block nor call the partition.
type Watcher interface{ Ring() }

// Watch calls w.Ring once: as soon as the offsets or the leadership differ from those given, or the
// partition is closed.
func (p *Partition) Watch(w Watcher, seen Offsets, leading bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.offsets != seen || p.leading != leading {
		w.Ring()
		return
	}
	if p.watchers == nil {
		p.watchers = make(map[Watcher]struct{})
	}
	p.watchers[w] = struct{}{}
}

// Unwatch ends a Watch.
func (p *Partition) Unwatch(w Watcher) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.watchers, w)
}

func (p *Partition) wakeLocked() {
	for w := range p.watchers {
		w.Ring()
	}
	clear(p.watchers)
}

// Changed returns a channel that is closed when the high watermark or the leadership next changes. Call
// it before reading the state. It returns nil once the partition is closed.
func (p *Partition) Changed() <-chan struct{} {
	p.mu.Lock()
	offsets, leading, closed := p.offsets, p.leading, p.closed
	p.mu.Unlock()
	if closed {
		return nil
	}
	b := make(closer)
	p.Watch(b, offsets, leading)
	return b
}

// closer is a Watcher that closes a channel.
type closer chan struct{}

func (b closer) Ring() { close(b) }
