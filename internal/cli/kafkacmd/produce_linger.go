package kafkacmd

import (
	"context"
	"io"
	"time"
)

// While input keeps coming, records wait up to busyLinger for their batch to fill, because each request costs every
// replica an fsync. They are sent as soon as the input pauses for inputPause.
const busyLinger, inputPause = 100 * time.Millisecond, 5 * time.Millisecond

// pausingReader calls onPause while a Read waits. The call's context ends when the Read returns.
type pausingReader struct {
	io.Reader
	onPause func(context.Context)
}

func (r pausingReader) Read(p []byte) (int, error) {
	waiting, stop := context.WithCancel(context.Background())
	defer stop()
	defer time.AfterFunc(inputPause, func() { r.onPause(waiting) }).Stop()
	return r.Reader.Read(p)
}
