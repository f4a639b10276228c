package enroll

import (
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestStatusHasEveryOpenListener(t *testing.T) {
	f := func(n cluster.Node, want string) {
		t.Helper()
		var got []string
		for _, l := range openListeners(n) {
			got = append(got, l.Name+" "+l.Security)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(cluster.Node{}, "")
	n := cluster.Node{Kafka: "h:1"}
	f(n, "default plaintext")
	n.Security.Expires = time.Now()
	f(n, "")
	n.Listeners = map[string]string{"default": "h:1", "old": "h:2", "other": "h:3"}
	n.OpenListeners = []cluster.OpenListener{{Name: "old", Addr: "h:2", Security: "sasl-plaintext"}}
	f(n, "old sasl-plaintext")
	n.Security.Plaintext = true
	f(n, "old sasl-plaintext, default plaintext, other plaintext")
	n.OpenListeners = append(n.OpenListeners, cluster.OpenListener{Name: "default", Addr: "h:1", Security: "plaintext"})
	f(n, "old sasl-plaintext, default plaintext")
}
