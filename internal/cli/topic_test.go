package cli

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/pkg/node"
)

// forgetful passes Kafka connections on to a node. When it is told to, it ends the
// connection of the next request to create or delete a topic instead of the answer.
type forgetful struct {
	ln     net.Listener
	target string
	lose   atomic.Int32
}

// What becomes of an answer. franz-go does not ask again after the orderly end of a new connection.
const (
	passes int32 = iota
	resets
	closes
)

func startForgetful(t *testing.T, target string) *forgetful {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	f := &forgetful{ln: ln, target: target}
	go func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			go f.serve(in)
		}
	}()
	return f
}

func (f *forgetful) serve(in net.Conn) {
	defer in.Close()
	out, err := net.Dial("tcp", f.target)
	if err != nil {
		return
	}
	defer out.Close()
	var lost atomic.Int32
	go func() {
		defer out.Close()
		for {
			frame, err := readFrame(in)
			if err != nil {
				return
			}
			if key := kmsg.Key(binary.BigEndian.Uint16(frame[4:])); key == kmsg.CreateTopics || key == kmsg.CreatePartitions || key == kmsg.DeleteTopics {
				lost.Store(f.lose.Swap(passes))
			}
			if _, err := out.Write(frame); err != nil {
				return
			}
		}
	}()
	for {
		frame, err := readFrame(out)
		if lost.Load() == resets {
			in.(*net.TCPConn).SetLinger(0)
		}
		if err != nil || lost.Load() != passes {
			return
		}
		if _, err := in.Write(frame); err != nil {
			return
		}
	}
}

// readFrame returns a request or an answer with its length.
func readFrame(r io.Reader) ([]byte, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	_, err := io.ReadFull(r, frame[4:])
	return frame, err
}

// TestTopicAnswersLost: when the answer is lost, the command says that what it finds, or
// would find, may be its own doing, unless it can't be.
func TestTopicAnswersLost(t *testing.T) {
	clitest.ClearEnv(t)
	var f *forgetful
	testcluster.Start(t, 1, func(cfg *node.Config) {
		f = startForgetful(t, cfg.Listeners[0].Addr)
		cfg.Listeners[0].Advertise = f.ln.Addr().String()
	})
	for _, tc := range []struct {
		line string
		lose int32
		code int
		says string
	}{
		{"create orders --partitions 2", resets, 1, "this command may have created it"},
		{"create orders --partitions 2", passes, 3, `topic "orders" already exists`},
		{"create orders --partitions 3", resets, 3, `topic "orders" already exists`},
		{"create orders --if-not-exists", resets, 0, "orders already exists"},
		{"alter orders --partitions 4", resets, 1, "this command may have added them"},
		{"delete --yes orders", resets, 1, "this command may have deleted it"},
		{"delete --yes orders", passes, 3, `topic "orders" does not exist; raftsman topic list`},
		{"delete --yes orders --if-exists", resets, 0, "orders does not exist"},
		{"create orders", closes, 1, "the request may have succeeded"},
		{"delete --yes orders", closes, 1, "this command may have deleted it"},
		{"create orders", passes, 0, "created orders"},
		{"delete --yes orders", passes, 0, "deleted orders"},
	} {
		f.lose.Store(tc.lose)
		out, errs, code := typed(t.Context(), "topic "+tc.line+" --brokers "+f.ln.Addr().String())
		if code != tc.code || !strings.Contains(out+errs, tc.says) || f.lose.Load() != passes {
			t.Errorf("%s, answer lost: %d: exit code %d, %s%s", tc.line, tc.lose, code, out, errs)
		}
	}
}
