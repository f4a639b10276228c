package proxy

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// A node's answer is counted in the server's pool of responses, in the name of the client that it is for.
// A link does not read on before there is room, so the node holds the rest. The server counts what it is
// given without waiting, and from then on its own hold stands for the bytes: see flight.handOver.

const (
	answerStep = 1 << 20  // allocated for an answer before its bytes have arrived
	freeAnswer = 32 << 10 // answers up to it are not counted
	fetchShare = 64       // a fetch asks for this part of the free memory, as a divisor
)

// answers is the memory of nodes' answers.
type answers struct {
	memory  *fair.Pool
	buffers sync.Pool // *[]byte
}

// share is how many bytes a fetch may ask for. Its client may not read them for a
// minute: a few such clients leave most of the memory, and when many have used it up
// the others get what is not counted.
func (a *answers) share() int32 {
	return int32(min(max(a.memory.Free()/fetchShare, freeAnswer/2), fetchMaxBytes))
}

// admit waits until an answer may be decoded, and there is memory for it. The gateway's own links are few, and have no owner.
func (l *link) admit(ctx context.Context, f *flight, size int) error {
	if l.client == nil {
		return nil
	}
	if !f.records {
		l.g.server.PaceLarge(ctx, l.client.Client(), size)
	}
	if size <= freeAnswer {
		return nil
	}
	hold := l.g.answers.memory.Hold(l.client.Client(), f.holder)
	f.hold = &hold
	return hold.Wait(ctx, int64(size))
}

// handOver stops counting an answer, whose bytes stay valid until its release.
func (f *flight) handOver() {
	if f.hold != nil {
		f.hold.Release()
	}
}

// read takes a flight's answer off a connection. release gives its memory back, and may be called more than once.
func (a *answers) read(r io.Reader, f *flight, size int) ([]byte, func(), error) {
	p, _ := a.buffers.Get().(*[]byte)
	if p == nil {
		p = new([]byte)
	}
	release := sync.OnceFunc(func() {
		if cap(*p) <= 4*answerStep {
			a.buffers.Put(p)
		}
		f.handOver()
	})
	buf := (*p)[:0]
	for len(buf) < size {
		if len(buf) == cap(buf) {
			grown := make([]byte, len(buf), min(size, max(2*len(buf), answerStep)))
			copy(grown, buf)
			buf = grown
		}
		n, err := io.ReadFull(r, buf[len(buf):min(size, cap(buf))])
		buf = buf[:len(buf)+n]
		if err != nil {
			release()
			return nil, nil, err
		}
	}
	*p = buf
	return buf, release, nil
}

// Standing implements fair.Holder. Only an answer that waits for the client's next Fetch can give way.
func (st *standing) Standing(now time.Time) fair.Standing {
	st.mu.Lock()
	defer st.mu.Unlock()
	return fair.Standing{Idle: now.Sub(st.landedAt), Working: st.state != landed}
}

// GiveWay implements fair.Holder. The client's next Fetch asks the node again.
func (st *standing) GiveWay(error) { st.abandon() }
