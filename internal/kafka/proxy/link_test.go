package proxy

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

// piped is a link to a node that the test plays.
func piped(t *testing.T, wrap func(net.Conn) net.Conn) (*link, net.Conn) {
	t.Helper()
	near, far := net.Pipe()
	clients := fair.NewTable()
	g := &Gateway{answers: &answers{memory: clients.NewPool(fair.GatewayResponses, 1<<20)}}
	member := clients.Join(fair.Identity{ClientID: "test"}, nil)
	client := &kafka.ForwardClient{Client: func() *fair.Client { return member.Client }, Software: func() (_, _ string) { return "", "" }}
	g.ctx, g.cancel = context.WithCancel(t.Context())
	g.opts.Dial = func(context.Context, string) (net.Conn, error) { return wrap(near), nil }
	l := g.dialFor(client, -1, "seed", 0) // which is not asked who it is
	t.Cleanup(func() {
		l.close()
		far.Close()
	})
	return l, far
}

// brokenWrite is a connection that ends just before something is written to it.
type brokenWrite struct{ net.Conn }

func (c brokenWrite) SetWriteDeadline(t time.Time) error {
	c.Close()
	return c.Conn.SetWriteDeadline(t)
}

// A request without an answer is told of the end of its connection, once, wherever
// that comes between its being taken and its being written.
func TestSilentRequestLearnsOfTheEnd(t *testing.T) {
	l, _ := piped(t, func(nc net.Conn) net.Conn { return brokenWrite{nc} })
	var told []error
	f := newFlight(kmsg.NewPtrProduceRequest(), "test")
	f.silent = true
	f.done = func(_ []byte, _ func(), _ bool, err error) { told = append(told, err) }
	if err := l.send(f); err != nil {
		t.Fatal(err)
	}
	<-l.stopped
	if len(told) != 1 || told[0] == nil {
		t.Errorf("told %v", told)
	}
}

// endedWrite is a connection that ends when something was written to it.
type endedWrite struct{ net.Conn }

func (endedWrite) Write(b []byte) (int, error) { return len(b), io.ErrClosedPipe }

// A request on whose writing the connection ended may have reached the node.
func TestWrittenMayHaveArrived(t *testing.T) {
	l, _ := piped(t, func(nc net.Conn) net.Conn { return endedWrite{nc} })
	told := make(chan bool, 1)
	f := newFlight(kmsg.NewPtrProduceRequest(), "test")
	f.done = func(_ []byte, _ func(), sent bool, _ error) { told <- sent }
	if err := l.send(f); err != nil {
		t.Fatal(err)
	}
	if !<-told {
		t.Error("it is said not to have been sent")
	}
}

// An answer may take as long as some of it comes, and as long as there is no memory
// for it. A node that says nothing, or stops in the middle, is noticed.
func TestSlowAnswer(t *testing.T) {
	const pause = answerSlack - time.Second
	for _, c := range []struct {
		name   string
		pieces int           // of 10 that come, one after each pause
		held   time.Duration // that others have the memory
		end    time.Duration
	}{
		{"slow", 10, 0, 10 * pause},
		{"no memory", 10, time.Minute, time.Minute + 8*pause}, // the first piece has come, the second one waits
		{"stops", 5, 0, 5*pause + answerSlack},
		{"silent", 0, 0, answerSlack},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, node := piped(t, func(nc net.Conn) net.Conn { return nc })
				if memory := l.g.answers.memory; c.held > 0 {
					other := memory.Hold(l.client.Client(), nil)
					other.Force(memory.Size())
					time.AfterFunc(c.held, other.Release)
				}
				began := time.Now()
				var size int
				var failed error
				ended := make(chan time.Duration, 1)
				f := newFlight(kmsg.NewPtrFetchRequest(), "test")
				f.deadline = began.Add(answerSlack)
				f.done = func(body []byte, release func(), _ bool, err error) {
					size, failed = len(body), err
					if err == nil {
						release()
					}
					ended <- time.Since(began)
				}
				if err := l.send(f); err != nil {
					t.Fatal(err)
				}
				if _, err := io.ReadFull(node, make([]byte, len(f.frame[0]))); err != nil {
					t.Fatal(err)
				}
				answer := make([]byte, 10*(freeAnswer/2))
				binary.BigEndian.PutUint32(answer, uint32(len(answer)-4))
				binary.BigEndian.PutUint32(answer[4:], 1)
				for i := range c.pieces {
					time.Sleep(pause)
					if _, err := node.Write(answer[i*freeAnswer/2:][:freeAnswer/2]); err != nil {
						t.Fatalf("piece %d: %v", i, err)
					}
				}
				if end := <-ended; end != c.end || (failed == nil) != (c.pieces == 10) || failed == nil && size != len(answer)-8 {
					t.Errorf("%d bytes after %v, %v", size, end, failed)
				}
			})
		})
	}
}

// After it has told a delay, a node reads and answers nothing for that long. The link waits, also with a
// request that has no answer and so was never told.
func TestThrottledLinkIsNotLost(t *testing.T) {
	const delay = 2 * time.Minute
	for _, when := range []string{"before the delay", "during the delay", "without an answer"} {
		t.Run(when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, node := piped(t, func(nc net.Conn) net.Conn { return nc })
				ended := make(chan error, 1)
				f := newFlight(kmsg.NewPtrProduceRequest(), "test")
				f.deadline = time.Now().Add(answerSlack)
				f.silent = when == "without an answer"
				f.done = func(_ []byte, _ func(), _ bool, err error) { ended <- err }
				if when == "during the delay" {
					l.throttle(int32(delay.Milliseconds()))
				}
				if err := l.send(f); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if when == "before the delay" {
					l.throttle(int32(delay.Milliseconds()))
				}
				time.Sleep(delay)
				if _, err := io.ReadFull(node, make([]byte, len(f.frame[0]))); err != nil {
					t.Fatal(err)
				}
				if !f.silent {
					if _, err := node.Write([]byte{0, 0, 0, 4, 0, 0, 0, 1}); err != nil {
						t.Fatal(err)
					}
				}
				if err := <-ended; err != nil {
					t.Error(err)
				}
			})
		})
	}
}
