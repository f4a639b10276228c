package tlsnet_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

func connected(t *testing.T) (far net.Conn, near *tlsnet.Conn) {
	t.Helper()
	ca := newCA()
	nc, a := serve(t, node(t, ca, 1).Keyring, tlsnet.Port{}).visit(t, client(ca, ""))
	return nc, a.Conn.(*tlsnet.Conn)
}

func TestWriteBuffersGoesOnAfterADeadline(t *testing.T) {
	far, near := connected(t)
	round := make([]byte, 1<<20)
	rand.Read(round)
	var rest net.Buffers
	// Nobody reads, so the socket fills up.
	rounds := 0
	for {
		if len(rest) == 0 {
			rest = net.Buffers{nil, round[:1], round[1:100], {}, round[100 : 100+16<<10], round[100+16<<10:], nil}
			rounds++
		}
		near.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
		sent, err := near.WriteBuffers(&rest)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
		if err != nil && sent == 0 {
			break
		}
	}
	near.SetWriteDeadline(time.Now().Add(patience))
	written := make(chan error, 1)
	go func() {
		_, err := near.WriteBuffers(&rest)
		written <- errors.Join(err, near.CloseWrite())
	}()
	got, err := io.ReadAll(far)
	if err = errors.Join(err, <-written); err != nil || !bytes.Equal(got, bytes.Repeat(round, rounds)) {
		t.Errorf("got %d bytes that differ from the %d MiB written, or %v", len(got), rounds, err)
	}
}

func TestWriteBuffersFinishesWhatItHasConsumed(t *testing.T) {
	far, near := connected(t)
	rest := net.Buffers{[]byte("late")}
	near.SetWriteDeadline(time.Unix(1, 0))
	if sent, err := near.WriteBuffers(&rest); sent != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("sent %d, %v", sent, err)
	}
	near.SetWriteDeadline(time.Time{})
	must(near.WriteBuffers(&rest))
	near.Close()
	if got, err := io.ReadAll(far); string(got) != "late" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestCloseResetsWithoutLinger(t *testing.T) {
	far, near := connected(t)
	if err := errors.Join(near.SetLinger(0), near.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := far.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v", err)
	}
}
