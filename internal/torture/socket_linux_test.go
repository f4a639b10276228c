package torture

import (
	"bytes"
	"net"
	"os"
	"testing"
)

// TestCallerUnderTLS: a connection that begins with TLS belongs to the node whose process has dialled.
func TestCallerUnderTLS(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	out, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	in, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	w := &wire{net: newNetwork()}
	caller := func() (int32, error) {
		if _, err := out.Write([]byte{tlsHandshake}); err != nil {
			t.Fatal(err)
		}
		var first bytes.Buffer
		node, err := w.caller(in, &first)
		if !bytes.Equal(first.Bytes(), []byte{tlsHandshake}) {
			t.Errorf("kept % x of the connection", first.Bytes())
		}
		return node, err
	}
	w.net.runsAs(1, os.Getppid())
	if node, err := caller(); err == nil {
		t.Errorf("node %d has not dialled", node)
	}
	w.net.runsAs(2, os.Getpid())
	if node, err := caller(); node != 2 || err != nil {
		t.Errorf("node %d, %v; want node 2", node, err)
	}
}
