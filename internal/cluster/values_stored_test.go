package cluster

import (
	"strings"
	"testing"
)

// TestHandWrittenValuesKeepTheirMeaning has forms that every release must read alike.
func TestHandWrittenValuesKeepTheirMeaning(t *testing.T) {
	f := func(value, incarnation string) {
		t.Helper()
		n, err := decode([]byte(value), func(n *Node) error { return n.check(2) })
		if err != nil || n.Incarnation != incarnation {
			t.Errorf("%q: got %+v, %v", value, n, err)
		}
	}
	const plain = `{"node":2,"incarnation":"a"}`
	inUTF16 := strings.Join(strings.Split(plain, ""), "\x00")
	f("\ufeff"+plain+"\r\n", "a")
	f("\xff\xfe"+inUTF16+"\x00", "a")
	f(inUTF16+"\x00", "a")
	f("\x00"+inUTF16, "a")
	f(`{"Node":2,"INCARNATION":"a","comment":1}`, "a")
	f(`{"node":1,"node":2,"incarnation":"a","incarnation":null}`, "a")
	f("{\"node\":2,\"incarnation\":\"caf\xe9\"}", "caf\ufffd")
}
